//go:build !cf3c786 && !a32893e && !721cc7e

package main

import "github.com/holdfast-go/holdfast/guard/mysqlstore"

func init() { mysqlSchema = mysqlstore.Migration } //nolint:gochecknoinits // The build constraint decides whether it exists.
