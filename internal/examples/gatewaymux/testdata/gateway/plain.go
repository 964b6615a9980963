//go:build ignore

package main

import "github.com/grpc-ecosystem/grpc-gateway/v2/runtime"

var newMux = runtime.NewServeMux
