package shardrpc

import "time"

// spareCPURefreshAge replaces logTimeRefreshAge while the leader reports spare CPU time. It limits how long clients keep
// preferring the leader after a sale has made it busy.
const spareCPURefreshAge = 250 * time.Millisecond

// LeaderWithSpareCPU returns the data address of the leader of shard 0, and the number of nodes. The address is empty if
// the leader is unknown, failing or busy. The method does not block, and refreshes the leader's status in the background.
func (d *Directory) LeaderWithSpareCPU() (dataAddress string, nodes int) {
	d.pollLogTime()
	d.mu.RLock()
	defer d.mu.RUnlock()
	route := &d.routes[0]
	if leader, ok := d.members[route.leader]; ok && leader.status.HasSpareCPU && route.failingSince.IsZero() {
		dataAddress = leader.status.DataAddress
	}
	return dataAddress, len(d.members)
}
