package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"stockade/router/api"
)

// startNodeCommand starts a node that was installed as docs/operations/deployment.md describes.
const startNode = "systemctl start stockade@node"

// SpareVoters returns how many more voters of a shard can fail before it loses its quorum. The result is negative
// if the shard has no quorum.
func Spare(v *api.Cluster, s *api.Shard) int {
	spare := -(len(s.Voters)/2 + 1)
	for i := range v.Nodes {
		if v.Nodes[i].Alive && slices.Contains(s.Voters, v.Nodes[i].ID) {
			spare++
		}
	}
	return spare
}

// ActiveShards returns the active shards, which always come first in the list.
func Selling(v *api.Cluster) []api.Shard {
	idle := slices.IndexFunc(v.Shards, func(s api.Shard) bool { return s.Idle })
	if idle < 0 {
		return v.Shards
	}
	return v.Shards[:idle]
}

// Outage returns one finding that names the nodes that are down, the shards without a leader, and the effect on
// buyers. One finding is enough, because shards that lack a leader at the same time do so for the same reason. It
// returns nil if there is no outage.
func Outage(v *api.Cluster) *api.Trouble {
	down, t := silent(v)
	without := leaderless(v)
	if len(down)+len(without) == 0 {
		return nil
	}
	selling := Selling(v)
	waiting := 0 // The number of active shards without a leader.
	since := api.Time(0)
	for _, s := range without {
		since = earlier(since, s.LeaderSince)
		if !s.Idle {
			waiting++
		}
	}
	// Prefer the loss of a leader, because a node may have been down long before.
	if since != 0 {
		t.Since = since
	}
	switch {
	case waiting > 0 && waiting == len(selling):
		t.Severe, t.What = true, "All sales are unavailable: "
	case waiting > 0:
		t.Severe, t.What = true, fmt.Sprintf("Sales are unavailable on %d of %d active shards: ", waiting, len(selling))
	case len(without) > 0:
		t.What = "Sales continue, but backups are unavailable: "
	default:
		t.What = "Sales continue, but "
	}
	t.What += cause(v, down, without) + "."
	t.Runbook = "StockadeDown"
	if len(without) > 0 {
		t.Runbook = "StockadeShardWithoutLeader"
	}
	advise(t, v, down, without)
	return t
}

// addOutageAdvice fills in the check, the affected nodes, the command and the advice of an outage finding.
func advise(t *api.Trouble, v *api.Cluster, down []string, without []*api.Shard) {
	if empty := emptied(without); empty != nil {
		t.Check = shards
		t.Nodes = empty
		t.Command = "ls /var/lib/stockade"
		t.Do = "Too many replicas have lost their logs to elect a leader that could rebuild them. Stop these nodes, put back the directories that were moved away, and start the nodes. If those directories are lost, restore a backup."
		return
	}
	if len(down) == 0 {
		t.Check = shards
		t.Nodes = without[0].Voters
		t.Command = "journalctl -u stockade@node -n 100"
		t.Do = "A new leader is normally elected within two seconds. If this persists, check the node logs, and check whether fsync takes longer than 0.2 s."
		return
	}
	t.Check = nodes
	t.Nodes = down
	t.Command = startNode
	if slices.ContainsFunc(v.Nodes, func(n api.Node) bool { return !n.Alive && n.Fault != nil && n.Fault.Data }) {
		t.Command = "journalctl -u stockade@node -n 100" // A node with damaged data would exit again after a start.
	}
	switch {
	case slices.ContainsFunc(without, func(s *api.Shard) bool { return Spare(v, s) < 0 }):
		t.Do = "Start the nodes that are down, and replace any node that has lost its disk. If they are already running, the network is partitioned, and the other side may still be serving sales."
		return
	case len(without) > 0:
		t.Do = "The remaining nodes take over within two seconds if they can reach each other."
	case v.FailureTolerance == 0:
		t.Do = "One more node failure will interrupt sales."
	default:
		t.Do = fmt.Sprintf("Additional node failures that can be tolerated: %d.", v.FailureTolerance)
	}
	if t.Command == startNode {
		t.Do += " If a node is reported down but is running, check its network."
	}
}

// nodesBlockingElection finds a shard in which so many replicas have lost their logs that no leader can be elected
// to rebuild them. It returns the nodes of those replicas, or nil.
func emptied(without []*api.Shard) []string {
	for _, s := range without {
		var empty []string
		for _, r := range s.Replicas {
			if r.Rebuilding {
				empty = append(empty, r.Node)
			}
		}
		if len(empty) > 0 && 2*len(empty) >= max(len(s.Voters), len(s.Replicas)) {
			return empty
		}
	}
	return nil
}

// downNodes returns the nodes that do not respond, and a new finding that is dated to the earliest of their
// failures.
func silent(v *api.Cluster) (down []string, t *api.Trouble) {
	t = new(api.Trouble)
	for i := range v.Nodes {
		if n := &v.Nodes[i]; !n.Alive {
			down = append(down, n.ID)
			t.Since = earlier(t.Since, n.Seen)
		}
	}
	return down, t
}

func leaderless(v *api.Cluster) (without []*api.Shard) {
	for i := range v.Shards {
		if v.Shards[i].Leader == nil {
			without = append(without, &v.Shards[i])
		}
	}
	return without
}

// describeOutage names the nodes that are down and the shards without a leader. It omits the shards if nodes are
// down and no shard has a leader.
func cause(v *api.Cluster, down []string, without []*api.Shard) string {
	var words []string
	switch last := len(down) - 1; {
	case last == 0:
		words = append(words, "node "+down[0]+" is down")
	case last > 0:
		words = append(words, "nodes "+strings.Join(down[:last], ", ")+" and "+down[last]+" are down")
	}
	if n := len(without); n > 0 && (len(down) == 0 || n < len(v.Shards)) {
		ids := make([]int, n)
		for i, s := range without {
			ids[i] = s.Shard
		}
		has := " has no leader"
		if n > 1 {
			has = " have no leader"
		}
		words = append(words, api.ShardList(ids)+has)
	}
	return strings.Join(words, ", and ")
}

// earlierKnownTime returns the earlier of two times. It ignores a time of 0, which means unknown.
func earlier(a, b api.Time) api.Time {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
