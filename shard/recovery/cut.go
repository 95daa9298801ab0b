package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"stockade/allocator"
	"stockade/shard/backup"
)

var errNoCut = errors.New("the shards end at different times, and their logs do not reach back to a state on which they agree")

// cutPoint is a state to which a shard can be rewound.
type cutPoint struct {
	replica *replica // It is nil for an inactive shard without a usable replica.
	base    base
	index   uint64 // The index of the last included entry.
	vector  allocator.TransferVector
}

// rewindToCut makes the newest consistent cut the backup. It changes nothing if it returns an error.
func (r *Recovery) rewindToCut() error {
	states := make([]shardState, len(r.Shards))
	points := make([][]cutPoint, len(r.Shards))
	for i, s := range r.Shards {
		switch {
		case s.newest != nil:
			states[i], points[i] = s.newest.state(), s.newest.points
		case i < r.Cluster.ActiveShards():
			return fmt.Errorf("none of these directories contains a usable replica of shard %d", i)
		default:
			header, empty, err := backup.EmptyShard(r.Cluster, allocator.ShardID(i))
			if err != nil {
				return err
			}
			states[i] = shardState{header, empty}
			points[i] = []cutPoint{{vector: empty.TransferVector()}}
		}
	}
	cut, ok := newestCut(points)
	if !ok { // Loading the older snapshots takes long, and is rarely needed.
		for i := range r.Shards {
			points[i] = slices.Concat(r.olderPoints(&r.Shards[i]), points[i])
		}
		cut, ok = newestCut(points)
	}
	if !ok {
		return errNoCut
	}
	for i, point := range cut {
		if point.index == points[i][len(points[i])-1].index {
			continue
		}
		rewound, err := point.replica.replay(r.Cluster, point.base, point.index)
		if err != nil {
			return err
		}
		states[i] = rewound.state()
	}
	for i, state := range states {
		r.Shards[i].inBackup = state
	}
	r.Header = r.describeCut()
	return nil
}

// newestCut chooses one of the points of each shard, which are ordered by age. It returns false if no choice is consistent.
func newestCut(points [][]cutPoint) (cut []cutPoint, ok bool) {
	vectors := make([][]allocator.TransferVector, len(points))
	for shard := range points {
		for _, point := range points[shard] {
			vectors[shard] = append(vectors[shard], point.vector)
		}
	}
	chosen, ok := allocator.NewestConsistentStates(vectors)
	for shard, i := range chosen {
		cut = append(cut, points[shard][i])
	}
	return cut, ok
}

// olderPoints returns the points that any replica has before the base of the shard's newest state, oldest first.
func (r *Recovery) olderPoints(s *Shard) (points []cutPoint) {
	// Each base is replayed once, with the replica that has the most committed entries after it.
	type olderReplay struct {
		replica   *replica
		lastIndex uint64
	}
	var bases []base
	best := make(map[base]olderReplay)
	for _, stored := range s.replicas {
		lastIndex := stored.lastCommittedUpTo(s.newest.base)
		for _, b := range stored.bases {
			isUseful := b.Index > 0 || lastIndex > 0 // The empty state alone is no backup.
			if !isUseful || b.Index >= s.newest.base.Index || !stored.canStartAt(b) {
				continue
			}
			known, ok := best[b]
			if !ok {
				bases = append(bases, b)
			}
			if !ok || lastIndex > known.lastIndex {
				best[b] = olderReplay{stored, lastIndex}
			}
		}
	}
	for _, b := range bases {
		// An older base that is corrupt only offers no points.
		if older, err := best[b].replica.replay(r.Cluster, b, best[b].lastIndex); err == nil {
			points = append(points, older.points...)
		}
	}
	slices.SortStableFunc(points, func(a, b cutPoint) int { return cmp.Compare(a.index, b.index) })
	return points
}

// lastCommittedUpTo returns the index up to which the replica's entries are known to be committed, but at most that of a
// snapshot. The entries after a lagging replica's last snapshot may never have been committed.
func (r *replica) lastCommittedUpTo(limit base) (index uint64) {
	for _, b := range r.bases {
		if r.canStartAt(b) {
			index = max(index, b.Index)
		}
	}
	return min(index, limit.Index)
}
