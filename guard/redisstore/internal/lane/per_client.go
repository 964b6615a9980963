package lane

import (
	"runtime"
	"sync"
	"weak"
)

// perClient holds a value for each client of go-redis, which all stores on that client share. A hook cannot be removed, so
// each client must get it only once. The value must not refer to its client, or neither would ever be collected.
type perClient[Client, Value any] struct{ values sync.Map }

// loadOrStore returns the value that c has, or else gives it fresh.
func (p *perClient[Client, Value]) loadOrStore(c *Client, fresh Value) (value Value, isNew bool) {
	key := weak.Make(c)
	stored, known := p.values.LoadOrStore(key, fresh)
	if !known {
		runtime.AddCleanup(c, func(key weak.Pointer[Client]) { p.values.Delete(key) }, key)
	}
	return stored.(Value), !known
}
