package casstore

import (
	"bytes"
	"context"
	"fmt"
	"time"
)

// refusal is a version that Put has refused. A key should then have another one for good.
type refusal struct {
	version string
	reads   int // that began later and still returned it
}

const (
	maxContradictions = 4
	rememberRefusal   = time.Minute
)

// get counts the reads that contradict a refusal.
func (t *table) get(ctx context.Context, key string) (Item, error) {
	last, refused := t.refusals.Get(key)
	item, err := t.backend.Get(ctx, key)
	switch {
	case !refused || err != nil:
	case item.Version == last.version:
		t.refusals.Put(key, refusal{last.version, last.reads + 1}, rememberRefusal)
	default:
		t.refusals.Delete(key)
	}
	return item, err
}

// put looks into two kinds of conflict. One that never ends becomes an outage, since the request would repeat
// without a pause. And a write that frees a name may have met its own first copy, if the client library has
// sent it twice. The next attempt would then report a loss.
func (t *table) put(ctx context.Context, item Item, frees bool) (string, error) {
	version, err := t.backend.Put(ctx, item)
	if err != nil || version != "" {
		t.refusals.Delete(item.Key)
		return version, err
	}
	if frees {
		if stored, err := t.backend.Get(ctx, item.Key); err != nil || bytes.Equal(stored.Data, item.Data) {
			return stored.Version, err
		}
	}
	switch last, refused := t.refusals.Get(item.Key); {
	case !refused || last.version != item.Version:
		t.refusals.Put(item.Key, refusal{version: item.Version}, rememberRefusal)
	case last.reads >= maxContradictions:
		return "", fmt.Errorf("the server keeps refusing to replace the version that it returns for the key %s; "+
			"somebody has changed that item, or the backend is wrong", item.Key)
	}
	return "", nil
}
