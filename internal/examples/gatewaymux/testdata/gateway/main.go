// This program is a gateway that does not import grpcguard. It forwards one request, as generated code does, and
// prints the answer. Its arguments are the address of the server and the header Fencing-Token.
package main

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

func main() {
	conn, err := grpc.NewClient("passthrough:///"+os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	mux, w, r := newMux(), httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
	r.Header.Set("Tenant", "42")
	r.Header.Set("Fencing-Token", os.Args[2])
	ctx, err := runtime.AnnotateContext(r.Context(), mux, r, healthpb.Health_Check_FullMethodName)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}); err != nil {
		_, marshaler := runtime.MarshalerForRequest(mux, r)
		runtime.HTTPError(ctx, mux, marshaler, w, r, err)
	}
	fmt.Print(w.Code, " ", w.Body)
}
