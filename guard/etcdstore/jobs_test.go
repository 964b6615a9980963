package etcdstore_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
)

const savedPrefix = "holdfast/saved/"

func TestListingJobsTransfersNoOtherValues(t *testing.T) {
	t.Parallel()
	node := etcdtest.Start(t, 1)[0]
	admin := etcdtest.Client(t, node)
	stored := map[string]string{} // Each value is saved through the store once, and then copied.
	var puts []clientv3.Op
	for name, value := range listtest.Values(t, 3000, 300) {
		if stored[value] == "" {
			listtest.Save(t, etcdstore.New(admin), name, value)
			res, err := admin.Get(t.Context(), savedPrefix+name)
			require.NoError(t, err)
			stored[value] = string(res.Kvs[0].GetValue())
		}
		puts = append(puts, clientv3.OpPut(savedPrefix+name, stored[value]))
	}
	for batch := range slices.Chunk(puts, 100) {
		_, err := admin.Txn(t.Context()).Then(batch...).Commit()
		require.NoError(t, err)
	}
	var m listtest.Meter
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Proxy(t, node.URL)}})
	require.NoError(t, err)
	defer client.Close()
	m.Check(t, etcdstore.New(client), 750_000) // The responses alone have 2.7 MB.
}

// releasedHeader is the first line of a saved value as 721cc7e writes and reads it.
type releasedHeader struct {
	guard.Version
	Until, LeaseEnds time.Time
}

func TestJobsAreListedBesideAnOlderRelease(t *testing.T) {
	t.Parallel()
	_, as := withUsers(t)
	client := as("app")
	s := etcdstore.New(client)
	ofJob, ofOncePer := listtest.Records(t)
	header, err := json.Marshal(releasedHeader{Token: 1, Count: 1, Until: time.Now().Add(time.Hour)})
	require.NoError(t, err)
	for name, value := range map[string]string{"old job": ofJob, "old once": ofOncePer} {
		_, err := client.Put(t.Context(), savedPrefix+name, fmt.Sprintf("%s\n%s", header, value))
		require.NoError(t, err)
	}
	listtest.Save(t, s, "new once", ofOncePer)
	listtest.Save(t, s, "new job", ofOncePer)
	listtest.Save(t, s, "new job", ofJob)

	jobs, err := job.List(t.Context(), s)
	require.NoError(t, err)
	require.Len(t, jobs, 2)
	assert.Equal(t, []string{"new job", "old job"}, []string{jobs[0].Name, jobs[1].Name})

	res, err := client.Get(t.Context(), savedPrefix+"new once")
	require.NoError(t, err)
	line, _, _ := strings.Cut(string(res.Kvs[0].GetValue()), "\n")
	var read releasedHeader
	require.NoError(t, json.Unmarshal([]byte(line), &read))
	assert.EqualValues(t, 1, read.Count)
}
