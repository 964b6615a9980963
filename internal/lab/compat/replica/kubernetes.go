package main

import (
	"net/http"

	"github.com/holdfast-go/holdfast/guard/kubestore"
)

// openKubernetes takes the URL of a proxy that logs in.
func (r *replica) openKubernetes(proxy string) (err error) {
	r.store, err = kubestore.New(http.DefaultClient, proxy, "default")
	return err
}
