package zkstore_test

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

// Debian's ZooKeeper can log a transaction again while it rejoins. Unless the member then gets a snapshot, it
// serves an outdated node for good, and a fault test would blame the store for a name that stays taken.
func TestTheTestEnsembleRepairsAMemberThatRepeatsATransaction(t *testing.T) {
	const label, lastNode = "the repeated grant", "/written-last"
	members, _ := useEnsemble(t)
	member := aFollower(t, members)
	conn := connect(t, member.Addr())
	root := newRoot(t, conn, open)
	store := newStore(t, conn, root, open)
	require.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("report"), nothing)) // Repeating a creation has no effect.
	labelled := newGuard(t, store, guard.Label(label), guard.TTL(2*time.Second))
	require.NoError(t, guard.Do(t.Context(), labelled.Name("report"), nothing))
	_, err := conn.Create(lastNode, nil, zk.FlagPersistent, open)
	require.NoError(t, err)
	require.EventuallyWithT(t, func(c *assert.CollectT) { // A majority can commit before this member has logged.
		_, content := transactionLog(c, member)
		assert.True(c, bytes.Contains(content, []byte(lastNode)))
	}, time.Minute, 10*time.Millisecond)

	member.Kill()
	repeatTransaction(t, member, label)
	require.NoError(t, member.Restart())
	_, err = members.Leader()
	require.NoError(t, err)

	require.Contains(t, member.Log(), "First digest mismatch")
	fresh := newGuard(t, newStore(t, connect(t, member.Addr()), root, open))
	assert.NoError(t, guard.Do(t.Context(), fresh.Name("report").Wait(20*time.Second), nothing))
}

// This is the manual's repair of a member that has outdated nodes.
func TestALockOutlastsErasingAMemberOfTheEnsemble(t *testing.T) {
	members, _ := useEnsemble(t)
	member := aFollower(t, members)
	leader, err := members.Leader()
	require.NoError(t, err)
	conn := connect(t, leader.Addr())
	root := newRoot(t, conn, open)
	locks := newGuard(t, newStore(t, conn, root, open), guard.TTL(2*time.Minute))
	lock, err := guard.Acquire(t.Context(), locks.Name("report"))
	require.NoError(t, err)

	member.Kill()
	require.NoError(t, os.RemoveAll(filepath.Join(member.Dir, "version-2")))
	require.NoError(t, member.Restart())
	_, err = members.Leader()
	require.NoError(t, err)

	rival := newStore(t, connect(t, member.Addr()), root, open)
	_, err = rival.Acquire(t.Context(), request("report", time.Hour))
	require.ErrorIs(t, err, guard.ErrHeld)
	require.NoError(t, lock.Release())
	_, err = rival.Acquire(t.Context(), request("report", time.Hour))
	assert.NoError(t, err)
}

func aFollower(t *testing.T, members zookeeper.Ensemble) *proc.Server {
	leader, err := members.Leader()
	require.NoError(t, err)
	return members[(slices.Index(members, leader)+1)%len(members)]
}

// transactionLog returns the only log of a member that has never been restarted.
func transactionLog(t require.TestingT, member *proc.Server) (file string, content []byte) {
	files, err := filepath.Glob(filepath.Join(member.Dir, "version-2", "log.*"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	content, err = os.ReadFile(files[0])
	require.NoError(t, err)
	return files[0], content
}

// repeatTransaction appends a copy of the first transaction that contains text to the log of a stopped member.
// After a header, each record has a checksum, a length, the transaction and a closing byte. Zeros follow the last.
//
// The class comment of FileTxnLog.java describes this format.
func repeatTransaction(t *testing.T, member *proc.Server, text string) {
	const headerSize, checksumSize, lengthSize, closingSize = 16, 8, 4, 1
	file, content := transactionLog(t, member)
	var repeated []byte
	end := headerSize
	for {
		length := int(binary.BigEndian.Uint32(content[end+checksumSize:]))
		if length == 0 {
			break
		}
		record := content[end:][:checksumSize+lengthSize+length+closingSize]
		if repeated == nil && bytes.Contains(record, []byte(text)) {
			repeated = record
		}
		end += len(record)
	}
	require.NotNil(t, repeated)
	copy(content[end:], repeated)
	require.NoError(t, os.WriteFile(file, content, 0o600))
}
