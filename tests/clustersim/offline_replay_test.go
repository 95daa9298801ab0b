package clustersim

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/recovery"
)

// commitTime is long enough for a healthy cluster to apply every entry that is in a log.
const commitTime = time.Second

// appliedState identifies the state of a shard.
type appliedState struct{ commands, hash uint64 }

// checkOfflineReplay recovers the cluster from copies of its disks. Each shard must reach the state hash that it has in the
// running nodes, and the backup must be valid and complete.
func (c *cluster) checkOfflineReplay() {
	dirs, live := c.copyDisksWhenQuiet()
	if c.t.Failed() {
		return
	}
	found, err := recovery.Recover(dirs, "")
	if errors.Is(err, format.ErrUnknown) && c.hosts[0].newestFormat > format.Newest {
		return // The test has upgraded the cluster to an invented format.
	}
	if err != nil {
		c.t.Errorf("the offline recovery failed: %v", err)
		return
	}
	if found.CutProblem != nil || len(found.Damage) > 0 {
		c.t.Errorf("the recovery of intact disks reports the problem %v and the damage %v", found.CutProblem, found.Damage)
		return
	}
	for i, s := range found.Shards {
		offline, want := appliedState{s.Newest.AppliedCommands, s.Newest.StateHash}, live[allocator.ShardID(i)]
		if offline != want || s.OmittedEntries() > 0 {
			c.t.Errorf("the recovery of shard %d reached %+v and omitted %d entries, want %+v and none", i, offline, s.OmittedEntries(), want)
		}
	}
	var backup bytes.Buffer
	if err = found.WriteBackup(&backup, "test"); err == nil {
		_, _, err = raftfsm.VerifyBackup(&backup, nil)
	}
	if err != nil {
		c.t.Errorf("the recovered backup is invalid: %v", err)
	}
}

// copyDisksWhenQuiet copies the data directories of the running nodes at a moment at which no command is in flight. It
// also returns the states of the shards at that moment.
func (c *cluster) copyDisksWhenQuiet() (dirs []string, live map[allocator.ShardID]appliedState) {
	for deadline := time.Now().Add(startTimeout); time.Now().Before(deadline); {
		<-time.After(commitTime)
		synctest.Wait() // No goroutine is in the middle of a system call.
		live, dirs = c.newestAppliedStates(), nil
		for _, h := range c.members() {
			if h.runningNode() != nil {
				dirs = append(dirs, h.copyDisk(c.t.TempDir()))
			}
		}
		<-time.After(commitTime)
		if maps.Equal(live, c.newestAppliedStates()) {
			return dirs, live
		}
	}
	c.t.Errorf("the cluster still applies commands %v after the end of the test", startTimeout)
	return nil, nil
}

// copyDisk copies the data directory to a new directory in parent.
func (h *host) copyDisk(parent string) (dir string) {
	dir = filepath.Join(parent, h.name)
	if err := os.CopyFS(dir, os.DirFS(h.dir())); err != nil {
		h.cluster.t.Error(err)
	}
	return dir
}

// newestAppliedStates returns the state of each shard's most advanced running replica.
func (c *cluster) newestAppliedStates() map[allocator.ShardID]appliedState {
	newest := make(map[allocator.ShardID]appliedState)
	for _, h := range c.members() {
		status, _ := h.status() // A node that is not running has no shards.
		for _, s := range status.Shards {
			if s.AppliedCommands >= newest[s.Shard].commands {
				newest[s.Shard] = appliedState{s.AppliedCommands, s.StateHash}
			}
		}
	}
	return newest
}
