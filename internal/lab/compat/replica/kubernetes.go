//go:build !cf3c786 && !a32893e

package main

import (
	"net/http"

	"github.com/holdfast-go/holdfast/guard/kubestore"
)

func init() { newerStores["kubernetes"] = (*replica).openKubernetes } //nolint:gochecknoinits // The build constraint decides whether the store exists.

// openKubernetes takes the URL of a proxy that logs in.
func (r *replica) openKubernetes(proxy string) (err error) {
	r.store, err = kubestore.New(http.DefaultClient, proxy, "default")
	return err
}
