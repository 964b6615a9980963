package main

import (
	"os"

	"github.com/holdfast-go/holdfast/internal/command/app"
)

func main() { os.Exit(app.Main(os.Args[1:])) }
