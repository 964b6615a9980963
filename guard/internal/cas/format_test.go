package cas_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// format1 has every field. Later releases have to open it whole, so never change it.
const format1 = `{"format":1,"name":"x","highest":946684800000000,"last_id":128,
	"holders":[{"owner":"h","label":"holder","trace":"t","permits":2,"until":"2000-01-01T00:01:00Z","token":7,"previous":6,"id":128,"since":"2000-01-01T00:00:00Z"}],
	"queue":[{"owner":"w","label":"waiter","until":"2000-01-01T00:02:00Z","slack":10000000,"called":true}],
	"cool_down":{"owner":"c","until":"2000-01-01T00:03:00Z","token":5,"since":"2000-01-01T00:00:00Z"},"value":"NDI=",
	"retired":{"r":{"until":"2000-01-01T00:04:00Z","forced":true}},
	"saved":{"value":"Iv8i","token":5,"count":2,"until":"2000-01-01T00:05:00Z","version_until":"2000-01-01T00:06:00Z"},
	"updated":"2000-01-01T00:00:00Z"}`

func TestFormat1SurvivesARewrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.rows["x"] = storedRow{data: []byte(strings.Replace(format1, "00:01:00", "00:00:30", 1)), version: "1"}
		store := s.client(t, 0)
		l, err := store.Renew(t.Context(), guard.Lease{Name: "x", Owner: "h", TTL: time.Minute})
		require.NoError(t, err)
		assert.JSONEq(t, format1, string(s.rows["x"].data))
		v, err := store.Load(t.Context(), l)
		require.NoError(t, err)
		assert.Equal(t, "\"\xff\"", v.Value)
	})
}

func TestAnUnknownRecordIsListedAndNeverOverwritten(t *testing.T) {
	for _, text := range []string{`{"format":2}`, `{"format":1,"holders":[null]}`, `null`, `{`, ``} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			s.rows["x"] = storedRow{data: []byte(text), version: "1"}
			store, foreign := s.client(t, 0), false
			_, err := store.Acquire(t.Context(), request("x"))
			require.ErrorIs(t, err, guard.ErrUnsupported, text)
			require.NoError(t, store.List(t.Context(), func(h guard.State) bool { foreign = h.Foreign; return true }))
			assert.True(t, foreign)
			assert.Zero(t, s.writes)
		})
	}
}

// inbox1 has every verb and field, and lines that are skipped. Other releases read it, so never change it.
const inbox1 = `{"from":"P","seq":1,"until":"2000-01-01T00:00:10Z"}
{"from":"P","seq":1,"until":"2000-01-01T00:00:01Z","calls":[{"verb":"acquire","owner":"has a receipt","ttl":60000000000}]}
{"from":"Q","seq":1,"until":"2000-01-01T00:00:00Z","calls":[{"verb":"acquire","owner":"has expired","ttl":60000000000}]}
{"from":"Q","seq":2,"until":"2000-01-01T00:00:01Z","calls":[{"verb":"of a later release"},null]}
{"from":"damaged

{"from":"P","seq":2,"until":"2000-01-01T00:00:01Z","calls":[{"verb":"acquire","owner":"b","ttl":1000000000},{"verb":"break","token":946684800000000}]}
{"from":"P","seq":3,"until":"2000-01-01T00:00:01Z","calls":[{"verb":"acquire","owner":"h","label":"l","trace":"t","ttl":1000000000,"token":946684800001000}]}
{"from":"P","seq":4,"until":"2000-01-01T00:00:01Z","calls":[{"verb":"renew","owner":"h","ttl":60000000000,"token":946684800002000}]}
{"from":"P","seq":5,"until":"2000-01-01T00:00:01Z","calls":[{"verb":"save","ttl":60000000000,"value":"Iv8i","version":{"Token":5,"Count":2},"grace":true}]}
{"from":"Q","seq":3,"read":"1999-12-31T23:59:00Z","until":"2000-01-01T00:00:00Z","calls":[{"verb":"release","owner":"h","ttl":240000000000,"token":946684800002000}]}
{"from":"Q","seq":4,"until":"2000-01-01T00:00:01Z","calls":[{"verb":"acquire","owner":"w","permits":2,"queue":true,"slack":10000000,"refused":240000000000,"ttl":1000000000}]}
{"from":"Q","seq":5,"until":"2000-01-01T00:00:01Z","calls":[{"verb":"renew","owner":"b","ttl":1000000000,"token":7}]}
`

func TestInboxFormat1IsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.rows["x"] = storedRow{data: []byte(`{"format":1}`), inbox: []byte(inbox1), version: "1"}
		_, err := s.client(t, 0).Acquire(t.Context(), request("x"))
		require.ErrorIs(t, err, guard.ErrHeld)
		assert.JSONEq(t, `{"format":1,"name":"x","highest":946684800002000,"updated":"2000-01-01T00:00:00Z",
			"cool_down":{"owner":"h","label":"l","trace":"t","until":"2000-01-01T00:03:00Z","token":946684800002000,"previous":946684800000000,"since":"2000-01-01T00:00:00Z"},
			"queue":[{"owner":"w","permits":2,"until":"2000-01-01T00:04:02.01Z","slack":10000000}],
			"retired":{"b":{"until":"2000-01-01T00:01:00Z","forced":true}},
			"saved":{"value":"Iv8i","token":5,"count":2,"until":"2000-01-01T00:01:00Z","version_until":"`+
			time.Now().Add(time.Minute+guard.VersionTTL).UTC().Format(time.RFC3339)+`"}}`, string(s.rows["x"].data))
		receipts := strings.Fields(string(s.rows["x"].inbox))
		assert.Len(t, receipts, 4)
		assert.Subset(t, receipts, []string{
			`{"from":"P","seq":5,"until":"2000-01-01T00:00:10Z"}`, `{"from":"Q","seq":5,"until":"2000-01-01T00:00:10Z"}`,
			`{"from":"Q/5/renew/b/7","seq":0,"until":"2000-01-01T00:00:10Z","lost":"forced"}`,
		})

		time.Sleep(10 * time.Second)
		require.NoError(t, s.client(t, 0).Release(t.Context(), guard.Lease{Request: request("x")}))
		assert.Len(t, strings.Fields(string(s.rows["x"].inbox)), 1, "receipts expire")
	})
}
