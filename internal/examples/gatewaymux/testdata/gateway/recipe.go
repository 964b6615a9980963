package main

import "github.com/holdfast-go/holdfast/internal/examples/gatewaymux"

var newMux = gatewaymux.New
