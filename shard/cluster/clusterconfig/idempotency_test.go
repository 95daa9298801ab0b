package clusterconfig

import (
	"errors"
	"strconv"
	"testing"

	"stockade/raftfsm/format"
	"stockade/shard/cluster/placement"
)

func threeNodeCluster() *Cluster {
	return &Cluster{
		Format: format.Newest, Shards: 1, Replicas: 3, Hosts: placement.Table{{"a", "b", "c"}},
		Members: []Member{newMember("a"), newMember("b"), newMember("c")},
	}
}

func mustChange(t *testing.T, c *Cluster, changes ...Change) *Cluster {
	t.Helper()
	for _, change := range changes {
		next, err := c.ApplyChange(change)
		if err != nil {
			t.Fatalf("expected %+v to succeed, got %v", change, err)
		}
		c = next
	}
	return c
}

// TestDelayedChangeIsRejected applies some changes, and then one that was sent before the last of them.
func TestDelayedChangeIsRejected(t *testing.T) {
	stop := Change{Op: StopOrResumeSales, StopSales: true}
	resume := Change{Op: StopOrResumeSales}
	keyed := func(change Change) Change {
		change.IdempotencyKey = "key"
		return change
	}
	ifVersion := func(change Change, version uint64) Change {
		change.IfSalesVersion = version
		return change
	}
	drain := keyed(Change{Op: Drain, Node: "a"})
	token := Token{Name: "shop", Role: RoleSell, Hash: make([]byte, 32)}
	putToken := keyed(Change{Op: SetToken, Token: token})
	returns := keyed(Change{Op: SetReturnWindow, ReturnWindow: 1000})
	cases := map[string]struct {
		applied      []Change
		delayed      Change
		wantOutdated bool
	}{
		"resume after a stop":          {[]Change{stop, keyed(resume), stop}, keyed(resume), false},
		"stop after a resume":          {[]Change{keyed(stop), resume}, keyed(stop), false},
		"resume that had no effect":    {[]Change{keyed(resume), stop}, keyed(resume), false},
		"drain after an undrain":       {[]Change{drain, {Op: Undrain, Node: "a"}}, drain, false},
		"token after its revocation":   {[]Change{putToken, {Op: RevokeToken, Token: token}}, putToken, false},
		"earlier return window":        {[]Change{returns, {Op: SetReturnWindow, ReturnWindow: 2000}}, returns, false},
		"resume of an earlier stop":    {[]Change{stop, resume, stop}, ifVersion(resume, 2), true},
		"resume after a repeated stop": {[]Change{stop, stop}, ifVersion(resume, 2), true},
		"stop of an earlier state":     {[]Change{stop, resume}, ifVersion(stop, 1), true},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := mustChange(t, threeNodeCluster(), c.applied...).ApplyChange(c.delayed)
			if rejection, ok := errors.AsType[*RejectedError](err); !ok || rejection.SalesVersionMismatch != c.wantOutdated {
				t.Errorf("expected a rejection with Outdated %t, got %#v", c.wantOutdated, err)
			}
		})
	}
}

func TestRetryChangesNothing(t *testing.T) {
	for _, change := range []Change{{Op: StopOrResumeSales, StopSales: true, IfSalesVersion: 1, IdempotencyKey: "key"}, {Op: SetPreferredLeader, IdempotencyKey: "key"}} {
		once := mustChange(t, threeNodeCluster(), change)
		if twice := mustChange(t, once, change); twice != once {
			t.Errorf("expected a retry of %s to change nothing, got %s", change.Op, twice.Encode())
		}
	}
}

func TestKeyOfDifferentChangeIsIndependent(t *testing.T) {
	resume := Change{Op: StopOrResumeSales, IdempotencyKey: "key"}
	stop := Change{Op: StopOrResumeSales, StopSales: true, IdempotencyKey: "key"}
	if c := mustChange(t, threeNodeCluster(), resume, stop); !c.Sales.Generation.Stopped() {
		t.Error("expected sales to be stopped, but they are running")
	}
}

func TestRetainedRequestsAreBounded(t *testing.T) {
	c := threeNodeCluster()
	request := func(i int) *Change { return &Change{Op: StopOrResumeSales, IdempotencyKey: strconv.Itoa(i)} }
	for i := range MaxRequestIDs + 1 {
		c = mustChange(t, c, *request(i))
	}
	if len(c.RecentChangeRequestIDs) != MaxRequestIDs || c.RecentChangeRequestIDs[0] != request(1).requestID() {
		t.Errorf("expected the latest %d requests, got %d that start with %s", MaxRequestIDs, len(c.RecentChangeRequestIDs), c.RecentChangeRequestIDs[0])
	}
}
