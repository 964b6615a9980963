package link_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

func TestAStalledConnectionHoldsUpNoOtherAndIsDeliveredOrLost(t *testing.T) {
	for name, tc := range map[string]struct {
		end  func(*link.Stalled)
		want string
	}{
		"passed": {(*link.Stalled).Pass, "late"},
		"reset":  {(*link.Stalled).Reset, ""},
	} {
		for _, d := range []link.Direction{link.ToServer, link.ToClient} {
			server := listen(t, "tcp", "127.0.0.1:0")
			l := link.Start(t, server.Addr().String())
			client := dial(t, l)
			behind, err := server.Accept()
			require.NoError(t, err)
			t.Cleanup(func() { _ = behind.Close() })
			require.NoError(t, behind.SetDeadline(time.Now().Add(time.Minute)))
			way := map[link.Direction][2]net.Conn{link.ToServer: {client, behind}, link.ToClient: {behind, client}}[d]

			stalled := link.StallNext(d, l)
			_, err = io.WriteString(way[0], "late")
			require.NoError(t, err)
			require.NoError(t, way[0].Close())
			<-stalled.Caught()
			roundTrip(t, l, server, "on time")

			tc.end(stalled)
			got, _ := io.ReadAll(way[1]) // A reset is an error.
			assert.Equal(t, tc.want, string(got), "%s, in direction %d", name, d)
		}
	}
}

func TestAStalledRequestArrivesAfterItsClientWasHungUpOn(t *testing.T) {
	server := listen(t, "tcp", "127.0.0.1:0")
	l := link.Start(t, server.Addr().String())
	client := dial(t, l)
	behind, err := server.Accept()
	require.NoError(t, err)
	defer behind.Close()
	require.NoError(t, behind.SetDeadline(time.Now().Add(time.Minute)))

	stalled := link.StallNext(link.ToServer, l)
	_, err = io.WriteString(client, "late")
	require.NoError(t, err)
	<-stalled.Caught()
	stalled.HangUp()
	_, err = client.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, client.Close())

	stalled.Pass()
	got, err := io.ReadAll(behind)
	require.NoError(t, err)
	assert.Equal(t, "late", string(got))
}
