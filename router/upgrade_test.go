package router

import (
	"reflect"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// While a SKU prevents the automatic upgrade, the status must name that SKU instead of a deadline.
func TestStatusOfWaitingUpgrade(t *testing.T) {
	now := time.Date(2027, 1, 5, 12, 0, 40, 0, time.UTC)
	inAnHour := api.TimeOf(now.Add(time.Hour).Round(time.Minute))
	const hour, previous = allocator.Millis(3_600_000), format.RequiredBuyers - 1
	limits := []shardrpc.ShardStatus{{Shard: 0}, {Shard: 1, GuestLimitCount: 2, GuestLimitSKU: "hat"}, {Shard: 2, GuestLimitCount: 1, GuestLimitSKU: "cap"}}
	for name, tt := range map[string]struct {
		format     format.Version
		windowLeft allocator.Millis
		reports    []shardrpc.ShardStatus
		want       api.Cluster
	}{
		"without limits":    {previous, hour, limits[:1], api.Cluster{WayBackUntil: inAnHour}},
		"within the window": {previous, hour, limits, api.Cluster{UpgradeWait: &api.UpgradeWait{SKUCount: 3, SKU: "hat", NotBefore: inAnHour}}},
		"after the window":  {previous, 1, limits, api.Cluster{UpgradeWait: &api.UpgradeWait{SKUCount: 3, SKU: "hat"}}},
		"after the upgrade": {format.RequiredBuyers, 0, limits, api.Cluster{}},
	} {
		statuses := []shardrpc.MemberStatus{{Status: shardrpc.Status{RollbackWindowLeft: tt.windowLeft, Shards: tt.reports}}}
		var got api.Cluster
		describeAutomaticUpgrade(&got, &clusterconfig.Cluster{Format: tt.format, Shards: 3}, statuses, now)
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: the deadline is %v and the wait is %+v, want %v and %+v", name, got.WayBackUntil, got.UpgradeWait, tt.want.WayBackUntil, tt.want.UpgradeWait)
		}
	}
}
