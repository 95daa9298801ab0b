package router

import (
	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// HasFailingShard reports whether the last request to some active shard has failed. A request that its caller
// abandons is no such failure.
func (r *core) HasFailingShard() bool {
	directory := r.dispatcher.Directory()
	for shard := range allocator.ShardID(directory.ActiveShards()) {
		if reason, _ := directory.Outage(shard); reason != shardrpc.ReasonNone {
			return true
		}
	}
	return false
}
