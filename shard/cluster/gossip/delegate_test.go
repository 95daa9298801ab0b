package gossip

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

// TestInvalidClaimsAreDropped checks that out-of-bounds claims are counted and dropped. Otherwise, this member's
// own messages could grow until other members reject them.
func TestInvalidClaimsAreDropped(t *testing.T) {
	long := strings.Repeat("n", maxClaimNodeIDLen)
	for name, tt := range map[string]struct {
		message []byte
		want    int // The number of claims that are kept.
	}{
		"good":             {[]byte(`[{"s":1023,"t":1,"n":"` + long + `"}]`), 1},
		"no such shard":    {[]byte(`[{"s":1,"t":1,"n":"a"},{"s":1024,"t":1,"n":"a"}]`), 0},
		"no such node":     {[]byte(`[{"s":1,"t":1,"n":"` + long + `n"}]`), 0},
		"too many":         {[]byte(`[` + strings.Repeat(`{},`, maxLeaderClaims) + `{}]`), 0},
		"too long to read": {[]byte(`[` + strings.Repeat(" ", maxLeaderClaims*maxClaimLen) + `]`), 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := newOfflineMember()
			(*delegate)(m).MergeRemoteState(tt.message, false)
			refused := int(testutil.ToFloat64(m.metrics.rejected.WithLabelValues(rejectedClaims)))
			if got := len(m.View().Leaders); got != tt.want || refused == tt.want {
				t.Errorf("%d claims were kept, want %d; %d messages were rejected", got, tt.want, refused)
			}
		})
	}
	// The largest set of claims must fit the receiver's limit.
	all := make([]LeaderClaim, maxLeaderClaims)
	for i := range all {
		all[i] = LeaderClaim{Shard: uint16(i), Term: 1<<64 - 1, Node: strings.Repeat("<", maxClaimNodeIDLen)}
	}
	if b, err := json.Marshal(all); err != nil || len(b) > maxLeaderClaims*maxClaimLen {
		t.Errorf("the largest set of claims has %d bytes (error %v), want at most %d", len(b), err, maxLeaderClaims*maxClaimLen)
	}
}
