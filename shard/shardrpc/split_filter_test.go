package shardrpc

import (
	"bytes"
	"testing"

	"stockade/internal/testutil/simtime"
)

// TestLongSplitFilterArrivesWhole sends a filter that needs several parts.
func TestLongSplitFilterArrivesWhole(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		filter := bytes.Repeat([]byte("filter!"), splitFilterPartLen/3)
		node := &fakeNode{status: leaderStatus("n1", 1, 0), splitFilter: filter}
		got, err := waitConnected(t, startServer(t, node).client(t, "n1")).ReadSplitFilter(t.Context())
		if err != nil || !bytes.Equal(got.Filter, filter) {
			t.Errorf("ReadSplitFilter returned %d bytes and %v, want the node's %d bytes", len(got.Filter), err, len(filter))
		}
	})
}
