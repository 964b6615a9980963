package kubestore_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
)

func TestListingJobsTransfersOnlyJobsAndAdoptedLeases(t *testing.T) {
	c := parallel(t)
	s := c.store()
	ofJob, ofOncePer := listtest.Records(t)
	listtest.Save(t, s, "unwanted-response", `"ok"`)
	listtest.Save(t, s, "unwanted-once", ofOncePer)
	c.writeAsClientGo("adopted", "", 1)
	want := []string{"adopted"}
	for i := range 70 { // A page has 64.
		want = append(want, fmt.Sprint("job", i))
	}
	for _, name := range want {
		listtest.Save(t, s, name, ofJob)
	}

	var sent bytes.Buffer
	reader := c.storeBehind(func(r *http.Request) (*http.Response, error) {
		res, err := c.forward(r)
		if err == nil {
			res.Body = struct {
				io.Reader
				io.Closer
			}{io.TeeReader(res.Body, &sent), res.Body}
		}
		return res, err
	})
	var got []string
	require.NoError(t, reader.ListJobs(t.Context(), func(name string, _ guard.Saved) bool { got = append(got, name); return true }))
	assert.ElementsMatch(t, want, got)
	assert.Positive(t, bytes.Count(sent.Bytes(), []byte("adopted")))
	assert.Zero(t, bytes.Count(sent.Bytes(), []byte("unwanted")))
}
