package diagnose

import (
	"fmt"
	"time"

	"stockade/router/api"
)

// shardTimeFindings reports the shards whose time is behind the nodes' clocks, and those whose time is ahead.
func shardTimeFindings(cluster *api.Cluster) (findings []finding) {
	if shards, lag := shardsWithTimeOffset(cluster, 1); len(shards) > 0 {
		findings = append(findings, finding{
			Check: checkNameShardTime, Command: "stockade cluster advance-time --dry-run", Runbook: "StockadeShardTimeLags",
			Link:      linkNone,
			Condition: fmt.Sprintf("sales open and end late: the time of %s is up to %v behind the nodes' clocks", api.ShardList(shards), lag),
			Do:        "Check that the clocks are correct. Then preview the effects of advancing shard time, and advance it.",
		})
	}
	if shards, lead := shardsWithTimeOffset(cluster, -1); len(shards) > 0 {
		findings = append(findings, finding{
			Check: checkNameShardTime, Command: "timedatectl",
			Link:      linkNone,
			Condition: fmt.Sprintf("sales may open and end early: the time of %s is up to %v ahead of the nodes' clocks", api.ShardList(shards), lead),
			Do:        "Check time synchronization on the nodes. Shard time never moves back, so if the clocks are correct, allow for the difference when you schedule a sale.",
		})
	}
	return findings
}

// shardsWithTimeOffset returns the shards whose time differs from the nodes' clocks by more than MaxShardTimeLag, and the
// largest difference. sign is 1 for the shards that are behind, and -1 for those that are ahead.
func shardsWithTimeOffset(cluster *api.Cluster, sign float64) (shards []int, largest time.Duration) {
	for _, s := range cluster.Shards {
		if s.TimeLagSeconds == nil {
			continue
		}
		if offset := time.Duration(sign * *s.TimeLagSeconds * float64(time.Second)); offset > MaxShardTimeLag {
			shards = append(shards, s.Shard)
			largest = max(largest, offset)
		}
	}
	return shards, largest.Round(time.Second)
}
