package zkstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard/casstore"
)

const (
	clockNode = "clock"
	pageSize  = 32
	keySize   = 40

	// A page ends beyond that many bytes. Renewals share the connection, and wait for all that is on its way.
	pageBytes = 64 << 10

	// Every so many writes replace the child, because the numbers wrap around and -1 matches any.
	writesPerChild = 1024
)

var isKey = regexp.MustCompile(`^[0-9a-f]{40}$`)

// backend is the [casstore.Backend], [casstore.Peeker] and [casstore.Watcher].
//
// ZooKeeper's own versions start again after a deletion. So each write also checks the node's only child,
// whose random name is the first line of the node's data. A version is that name and ZooKeeper's number.
type backend struct {
	session
	root string
	acl  []zk.ACL
}

func (b *backend) path(key string) string { return b.root + "/" + key }

// Get reads after a write, because only that proves that the server is up to date. A deposed leader
// would still answer a sync.
func (b *backend) Get(ctx context.Context, key string) (casstore.Item, error) {
	now, err := b.Now(ctx)
	if err != nil {
		return casstore.Item{}, err
	}
	item, err := b.read(key)
	item.Now = now
	return item, err
}

func (b *backend) Peek(_ context.Context, key string) (casstore.Item, error) {
	if err := b.awaitSession(); err != nil {
		return casstore.Item{}, err
	}
	return b.read(key)
}

func (b *backend) read(key string) (casstore.Item, error) {
	data, stat, err := b.conn.Get(b.path(key))
	return toItem(key, data, stat), b.explain(except(err, zk.ErrNoNode), key)
}

func toItem(key string, data []byte, stat *zk.Stat) casstore.Item {
	if stat == nil || stat.Czxid == 0 {
		return casstore.Item{}
	}
	child, record, _ := bytes.Cut(data, []byte("\n"))
	record = append([]byte{}, record...) // The Store refuses an empty record, but would take nil for a new one.
	return casstore.Item{Key: key, Version: fmt.Sprintf("%d %s", stat.Version, child), Data: record, Written: time.UnixMilli(stat.Mtime)}
}

func parse(version string) (number int32, child string) {
	_, _ = fmt.Sscan(version, &number, &child) // No node has the child of a version that is malformed.
	return number, cmp.Or(child, "?")
}

func (b *backend) Put(_ context.Context, item casstore.Item) (string, error) {
	number, child := parse(item.Version)
	node, conflicts := b.path(item.Key), []error{zk.ErrNoNode, zk.ErrBadVersion}
	ops := []any{&zk.CheckVersionRequest{Path: node + "/" + child, Version: -1}}
	if item.Version == "" || (number+1)%writesPerChild == 0 {
		old := &zk.DeleteRequest{Path: node + "/" + child, Version: -1}
		child = rand.Text()
		ops = []any{old, &zk.CreateRequest{Path: node + "/" + child, Acl: b.acl}}
	}
	if data := slices.Concat([]byte(child+"\n"), item.Data); item.Version == "" {
		ops[0], conflicts = &zk.CreateRequest{Path: node, Data: data, Acl: b.acl}, []error{zk.ErrNodeExists}
	} else {
		ops = append(ops, &zk.SetDataRequest{Path: node, Data: data, Version: number})
	}
	results, err := b.conn.Multi(ops...)
	if err != nil {
		return "", b.explain(except(err, conflicts...), item.Key)
	}
	return fmt.Sprintf("%d %s", cmp.Or(results[len(results)-1].Stat, &zk.Stat{}).Version, child), nil
}

func (b *backend) Delete(_ context.Context, item casstore.Item) error {
	number, child := parse(item.Version)
	_, err := b.conn.Multi(&zk.DeleteRequest{Path: b.path(item.Key + "/" + child), Version: -1}, &zk.DeleteRequest{Path: b.path(item.Key), Version: number})
	return b.explain(except(err, zk.ErrNoNode, zk.ErrBadVersion), item.Key)
}

// List has ZooKeeper name all keys at the first page, since it cannot name only some. The cursor has the rest.
func (b *backend) List(ctx context.Context, cursor string) (items []casstore.Item, next string, err error) {
	if cursor == "" {
		if _, err := b.Now(ctx); err != nil { // See Get.
			return nil, "", err
		}
		keys, _, err := b.conn.Children(b.root)
		if errors.Is(err, zk.ErrConnectionClosed) { // The client only logs that an answer was too large.
			err = fmt.Errorf("%w during a list; if the client has zk.WithMaxBufferSize, that must allow 44 bytes for each name", err)
		}
		if err != nil {
			return nil, "", b.explain(err, "")
		}
		cursor = strings.Join(slices.DeleteFunc(keys, func(key string) bool { return !isKey.MatchString(key) }), "")
	}
	n := min(len(cursor)/keySize, pageSize)
	items, errs, postponed := make([]casstore.Item, n), make([]error, n), make([]string, n)
	var reads sync.WaitGroup
	var total atomic.Int32
	for i := range n {
		reads.Go(func() {
			key := cursor[i*keySize:][:keySize]
			if _, stat, err := b.conn.Exists(b.path(key)); err == nil && total.Add(stat.DataLength)-stat.DataLength > pageBytes {
				postponed[i] = key
			} else if items[i], errs[i] = b.read(key); errors.Is(errs[i], zk.ErrNoAuth) {
				items[i], errs[i] = casstore.Item{Key: key, Version: "?", Data: []byte{}}, nil // It is listed as foreign.
			}
		})
	}
	reads.Wait()
	next = strings.Join(postponed, "") + cursor[n*keySize:]
	return slices.DeleteFunc(items, func(item casstore.Item) bool { return item.Version == "" }), next, cmp.Or(errs...)
}

// Now is a write, because ZooKeeper tells the time only as that of a change.
func (b *backend) Now(_ context.Context) (time.Time, error) {
	if err := b.awaitSession(); err != nil {
		return time.Time{}, err
	}
	stat, err := b.conn.Set(b.path(clockNode), nil, -1)
	if errors.Is(err, zk.ErrNoNode) {
		if _, err = b.conn.Create(b.path(clockNode), nil, zk.FlagPersistent, b.acl); except(err, zk.ErrNodeExists) == nil {
			stat, err = b.conn.Set(b.path(clockNode), nil, -1)
		}
	}
	if err != nil {
		return time.Time{}, b.explain(err, clockNode)
	}
	return time.UnixMilli(stat.Mtime), nil
}

// Watch returns at an absent node, since the caller then takes the name or finds another holder.
func (b *backend) Watch(ctx context.Context, key string, each func(casstore.Item)) error {
	for ctx.Err() == nil {
		data, stat, changed, err := b.conn.GetW(b.path(key))
		if err == nil || errors.Is(err, zk.ErrNoNode) {
			each(toItem(key, data, stat))
		}
		if err != nil {
			return b.explain(err, key)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

func (b *backend) Address() string { return b.conn.Server() + b.root }
