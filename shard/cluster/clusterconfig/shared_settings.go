package clusterconfig

import (
	"fmt"
	"slices"
	"strings"

	"stockade/raftfsm/format"
)

// sharedSettings are the settings that must be equal on all initial nodes.
type sharedSettings struct {
	NewestFormat format.Version `json:"Newest"`
	Shards       int            `json:"Shards"`
	ActiveShards int            `json:"InUse"`
	Replicas     int            `json:"Replicas"`
	RetentionMS  int64          `json:"RetentionMS"`
	InitialPeers []Peer         `json:"Initial"` // Sorted by ID.
}

func (c Config) sharedSettings() sharedSettings {
	byID := func(a, b Peer) int { return strings.Compare(string(a.ID), string(b.ID)) }
	sorted := slices.SortedFunc(slices.Values(c.InitialPeers), byID)
	return sharedSettings{c.NewestFormat, c.Shards, c.InUse, c.replicas(), c.Retention.Milliseconds(), sorted}
}

// describeDifferences lists the differences between the settings of two nodes. It returns "" if there are none.
func describeDifferences(ours, theirs sharedSettings) string {
	var all []string
	differ := func(what string, a, b any) {
		if a != b {
			all = append(all, fmt.Sprintf("%s: %v and %v", what, a, b))
		}
	}
	differ("newest supported format", ours.NewestFormat, theirs.NewestFormat)
	differ("--shards", ours.Shards, theirs.Shards)
	differ("--in-use", ours.ActiveShards, theirs.ActiveShards)
	differ("--replicas", ours.Replicas, theirs.Replicas)
	differ("retention period in ms", ours.RetentionMS, theirs.RetentionMS)
	differ("--initial-cluster", formatInitialCluster(ours.InitialPeers), formatInitialCluster(theirs.InitialPeers))
	return strings.Join(all, "; ")
}

func formatInitialCluster(peers []Peer) string {
	all := make([]string, len(peers))
	for i, p := range peers {
		all[i] = p.String()
	}
	return strings.Join(all, ",")
}
