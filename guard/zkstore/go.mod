module github.com/holdfast-go/holdfast/guard/zkstore

go 1.27.0

replace github.com/holdfast-go/holdfast => ../..

require (
	// The store takes the user's connection, so it needs the client that programs already have. This is
	// the successor that the author of samuel/go-zookeeper names, and it has no dependencies. Its last
	// release is from 2024. The fork Shopify/zk has later commits, but a connection type of its own.
	github.com/go-zookeeper/zk v1.0.4
	// Users get this version, since replace applies only in this repository. "make pin" moves it.
	github.com/holdfast-go/holdfast v0.0.0-20270110124001-0c226ea46d84
	github.com/stretchr/testify v1.12.1
)

require (
	github.com/cenkalti/backoff/v4 v4.3.0 // indirect
	github.com/robfig/cron/v3 v3.0.1 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/sys v0.51.0 // indirect
)
