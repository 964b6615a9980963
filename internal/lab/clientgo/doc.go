// Package clientgo runs kubestore beside client-go's leader election, and compares their costs.
// client-go takes minutes to build, so only "make clientgo" uses this module.
package clientgo
