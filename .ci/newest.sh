#!/usr/bin/env bash
# Tests a copy of each public module with the newest release of each dependency. Those may have
# appeared since go.mod was last raised.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh
into_copy

test_upgraded() {
	go mod tidy
	go list -m -f '{{if not (or .Indirect .Main)}}{{.Path}} {{.Version}}{{end}}' all
	go vet ./...
	list=$(packages -v "$timing")
	test_some "$list" -timeout 30m
}

go get -u -t ./...
test_upgraded

# The upgraded copy of the main module raises the dependencies that they share.
cd guard/etcdstore
go get go.etcd.io/etcd/client/v3@latest
test_upgraded

cd ../zkstore
go get github.com/go-zookeeper/zk@latest
test_upgraded

cd ../../middleware/ginguard
go get github.com/gin-gonic/gin@latest github.com/gin-contrib/gzip@latest
test_upgraded

cd ../echoguard
go get github.com/labstack/echo/v4@latest github.com/labstack/echo/v5@latest
test_upgraded
