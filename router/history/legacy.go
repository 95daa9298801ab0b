package history

import (
	"go.etcd.io/bbolt"

	"stockade/raftfsm/events"
)

// legacyMaxBytes is the fixed size limit of the releases before format 8. After a rollback, they would delete the oldest
// rows of a larger file.
const legacyMaxBytes = 256 << 20

// adoptLegacyRows continues from a log index that a release before format 8 has saved. Such a release does not record
// what it has deleted or missed. The node is assumed to cover the hours from its oldest row to its newest.
func (p *shardProgress) adoptLegacyRows(tx *bbolt.Tx, index uint64) {
	p.Next = events.Position{Index: index}
	hours := listRowBuckets(tx, Period{To: endOfTime})
	if len(hours) == 0 {
		return
	}
	p.cover(hourStart(hours[len(hours)-1]).Unix())
	for i := range p.Covered {
		p.Covered[i].From = max(p.Covered[i].From, hourStart(hours[0]).Unix())
	}
}

// isFromLegacyNode reports whether the response to a query for rows is from a release before format 8.
func isFromLegacyNode(r response) bool { return r.Status == nil }
