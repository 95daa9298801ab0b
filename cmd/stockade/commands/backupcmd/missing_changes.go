package backupcmd

import (
	"fmt"
	"time"

	"stockade/cmd/stockade/cli"
	"stockade/raftfsm"
	"stockade/router/api"
)

// DescribeMissingChanges says from which time a backup lacks changes. It gives stock changes their own time if the shards
// end at different times, because a repeated restock would count twice.
func DescribeMissingChanges(h *raftfsm.BackupHeader) string {
	backupTime := api.TimeOf(h.TakenAt)
	stockTime := latestLogTime(h.Shards[:h.AnchorShards()], backupTime) // Only anchor shards apply stock changes.
	spread := time.Duration(latestLogTime(h.Shards, backupTime)-backupTime) * time.Millisecond
	since, after := cli.FormatExactLocalTime(backupTime), cli.FormatExactLocalTime(stockTime)
	switch {
	case spread < time.Second:
		return fmt.Sprintf("MISSING: all changes since %s.", after)
	case h.AnchorShards() == 1:
		return fmt.Sprintf("MISSING: some orders since %s, and all stock changes after %s.", since, after)
	}
	return fmt.Sprintf("MISSING: some orders and stock changes since %s, and all of them after %s.", since, after)
}

// latestLogTime returns the latest log time of the shards, but no time before earliest.
func latestLogTime(shards []raftfsm.ShardBackupInfo, earliest api.Time) api.Time {
	latest := earliest
	for _, s := range shards {
		latest = max(latest, api.Time(s.LogTime))
	}
	return latest
}
