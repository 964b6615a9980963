// Package kubestore tests guard/kubestore on a real API server.
package kubestore
