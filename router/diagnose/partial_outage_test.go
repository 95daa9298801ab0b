package diagnose

import (
	"strings"
	"testing"

	"stockade/router/api"
)

func TestPartialOutageWarnsOfLaterOrders(t *testing.T) {
	for _, isActive := range []bool{true, false} {
		cluster := api.Cluster{Shards: []api.Shard{{Shard: 0}, {Shard: 1, Leader: new("d"), Idle: !isActive}}}
		if advice := OutageFinding(&cluster).Do; strings.Contains(advice, "turn off checkout") != isActive {
			t.Errorf("the advice is %q, want a warning only if shard 1 is active (%t)", advice, isActive)
		}
	}
}
