package drivers_test

import (
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/optional"
)

// These stores are modules of their own. If they imported package optional, a release would freeze its names.
var (
	_ optional.CommandTargeter = (*etcdstore.Store)(nil)
	_ optional.AgeTolerator    = (*zkstore.Store)(nil)
)
