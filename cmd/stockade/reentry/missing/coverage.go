package missing

import (
	"cmp"
	"fmt"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/router"
	"stockade/router/api"
)

// This file proves that the sources are complete. Event positions have natural holes, so the events alone cannot. Instead,
// each line of the exporter names the cursor of the previous line. The two cursors give a range of positions in each
// shard, of which the file has all events. The ranges of all sources must then cover each shard from the backup on.
// Repeated and overlapping lines do no harm.

// chain is a part of a source that has no gap: consecutive lines of an event file, or the lists of "cluster recover".
type chain struct {
	spans       []span // By shard.
	first, last Origin
	firstAt     api.Time
	isLists     bool

	// startsLinked is true if the first line names the line before it, or says that there is none. hasLink is true if any
	// line does. Files from earlier releases link no line, or only the first line of each write.
	startsLinked, hasLink bool
	// firstLink and firstCursor are the cursors before and after the first line. firstLink can be empty.
	firstLink, firstCursor, lastCursor string
	hasMissingEvents                   bool // The backup lacks some of the events.
}

// span is the range of a shard's positions that a chain covers.
type span struct {
	isKnown         bool
	from, to        events.Position
	firstAt, lastAt api.Time // The times of the shard's events in the chain, or zero.
}

// include extends the span to the positions from one up to another.
func (s *span) include(from, to events.Position) {
	if !s.isKnown || from.Before(s.from) {
		s.from = from
	}
	if !s.isKnown || s.to.Before(to) {
		s.to = to
	}
	s.isKnown = true
}

// extendChain adds an event of the backup's cluster to the file's current chain, or starts another one. link is the
// line's previous_cursor, or nil.
func (f *eventFile) extendChain(origin Origin, id EventID, e *api.Event, link *string) {
	if f.chain == nil || link != nil && *link != f.chain.lastCursor {
		f.chain = &chain{spans: make([]span, len(f.backup.ledgers)), first: origin, firstAt: e.Timestamp, firstCursor: e.Cursor}
		if link != nil {
			f.chain.startsLinked = true
			f.chain.firstLink = *link
		}
		f.chains = append(f.chains, f.chain)
	}
	c := f.chain
	c.hasLink = c.hasLink || link != nil
	c.last = origin
	c.lastCursor = e.Cursor
	if !f.backup.contains(id) {
		c.hasMissingEvents = true
		if link == nil {
			f.noteUnchecked(origin.File)
		}
	}
	s := &c.spans[id.Shard]
	s.include(id.Position, events.Position{Index: id.Position.Index, NumberInEntry: id.Position.NumberInEntry + 1})
	s.firstAt = cmp.Or(s.firstAt, e.Timestamp)
	s.lastAt = max(s.lastAt, e.Timestamp)
}

// noteUnchecked records a file whose completeness cannot be proved.
func (c *collector) noteUnchecked(file string) {
	if !slices.Contains(c.result.Unchecked, file) {
		c.result.Unchecked = append(c.result.Unchecked, file)
	}
}

// includeCursors extends the spans of an event file's chain to its first and last cursor, which also have the positions of
// the quiet shards. lastCursors has the last cursor of every chain.
func (c *collector) includeCursors(of *chain, lastCursors map[string]bool) {
	include := func(cursor *router.EventCursor, includesZero bool) {
		if cursor == nil {
			return
		}
		for shard, position := range cursor.Positions() {
			if shard < len(of.spans) && (includesZero || position != events.Position{}) {
				of.spans[shard].include(position, position)
			}
		}
	}
	include(router.DecodeEventCursor(of.firstCursor), true)
	include(router.DecodeEventCursor(of.lastCursor), true)
	// After a restore, the link is a cursor of the previous cluster.
	if link := router.DecodeEventCursor(of.firstLink); link != nil && link.ClusterChecksum == c.backup.cluster {
		// The position is zero during a shard's first snapshot. Only the lines of that snapshot say what it covers.
		hasLinkedLine := lastCursors[of.firstLink]
		include(link, hasLinkedLine)
	}
}

// gap is a period between two chains, or between the backup and a chain.
type gap struct {
	before       *chain // It is nil for the backup.
	since, until api.Time
}

// listGaps lists the positions after the backup that no source covers, although a source continues after them.
func (c *collector) listGaps() {
	lastCursors := make(map[string]bool, len(c.chains))
	for _, each := range c.chains {
		lastCursors[each.lastCursor] = true
	}
	for _, each := range c.chains {
		if !each.isLists {
			c.includeCursors(each, lastCursors)
		}
	}
	gaps := make(map[*chain]*gap) // By the chain that follows.
	for shard := range c.backup.ledgers {
		c.findGaps(allocator.ShardID(shard), gaps)
	}
	for after, g := range gaps {
		listed := Listed{Origin: after.first, Kind: KindGap, At: g.until, Since: g.since}
		period := fmt.Sprintf("changes from %s to %s may be missing", g.since, g.until)
		switch {
		case after.isLists:
			listed.Description = period + ", because the recovered disks lack some events: also pass an exporter's files, if you have them"
		case g.before == nil:
			listed.Description = period + ", between the backup and this line: also pass the exporter's previous file"
		default:
			listed.After = &g.before.last
			listed.Description = fmt.Sprintf("%s, between %s and this line: also pass the file in between, or a complete copy of %s",
				period, g.before.last, g.before.last.File)
		}
		c.list(listed)
	}
}

// findGaps adds the gaps of one shard.
func (c *collector) findGaps(shard allocator.ShardID, gaps map[*chain]*gap) {
	chains := slices.DeleteFunc(slices.Clone(c.chains), func(each *chain) bool { return !each.spans[shard].isKnown })
	slices.SortStableFunc(chains, func(a, b *chain) int { return comparePositions(a.spans[shard].from, b.spans[shard].from) })
	covered, coveredAt := c.backup.endPosition(shard), c.backup.logTime(shard)
	var furthest, furthestFile *chain // The chains that reach furthest so far: any one, and one of an event file.
	// An inactive shard has no events, and its position in the backup can be far older than in the files.
	mayHaveEvents := int(shard) < c.backup.activeShards() || c.recovered.endOf(shard).CompleteFrom > 0
	for _, next := range chains {
		s := &next.spans[shard]
		if mayHaveEvents && covered.Before(s.from) && !mayContinue(furthestFile, next) {
			g := cmp.Or(gaps[next], &gap{before: furthest, since: coveredAt})
			g.since = min(g.since, coveredAt)
			g.until = max(g.until, cmp.Or(s.firstAt, next.firstAt))
			gaps[next] = g
		}
		mayHaveEvents = mayHaveEvents || next.hasMissingEvents
		// A quiet shard ends at the same position in several chains. The newest of them is next to the gap.
		endsEquallyButLater := covered == s.to && furthest != nil && furthest.firstAt <= next.firstAt
		if covered.Before(s.to) || endsEquallyButLater {
			covered = s.to
			furthest = next
		}
		coveredAt = max(coveredAt, s.lastAt)
		if !next.isLists && (furthestFile == nil || furthestFile.spans[shard].to.Before(s.to)) {
			furthestFile = next
		}
	}
}

// mayContinue reports whether next may have been written directly after previous, in files without links. previous can be
// nil. If both chains have links, next has lost its first lines instead.
func mayContinue(previous, next *chain) bool {
	return previous != nil && !next.startsLinked && (!previous.hasLink || !next.hasLink)
}

func comparePositions(a, b events.Position) int {
	return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.NumberInEntry, b.NumberInEntry))
}

// canShowGap computes Changes.CanShowGap.
func (c *collector) canShowGap() bool {
	return c.recovered.ends != nil || slices.ContainsFunc(c.chains, func(each *chain) bool { return each.hasMissingEvents })
}

// reachesPastBackup computes Changes.ReachesPastBackup. An erasure in a list does not count, because the backup may have it.
func (c *collector) reachesPastBackup() bool {
	hasListedChange := slices.ContainsFunc(c.result.Listed, func(l Listed) bool { return len(l.SKUs) > 0 })
	return c.canShowGap() || hasListedChange || len(c.result.Orders)+len(c.result.StockChanges) > 0
}

// noteTime records that the sources have all changes of a shard before a time. An item of a shop's list proves no such
// time, because the list can omit earlier orders.
func (c *collector) noteTime(shard allocator.ShardID, at api.Time) {
	c.shardEnds[shard] = max(c.shardEnds[shard], at)
}

// finishEnd sets the end of the sources, which is that of the shard that ends first. The time of an idle shard stands
// still, so the result is only a lower bound.
func (c *collector) finishEnd() {
	activeShards := c.backup.activeShards()
	for shard := range c.shardEnds {
		activeShards = max(activeShards, int(shard)+1)
	}
	for shard := range allocator.ShardID(activeShards) {
		c.noteTime(shard, 0)
	}
	c.result.MayLackNewShards = activeShards < len(c.backup.ledgers) && c.recovered.ends == nil && len(c.chains) > 0
	c.result.EndsAt = api.Time(allocator.MaxLogTime)
	for shard, at := range c.shardEnds {
		c.result.EndsAt = min(c.result.EndsAt, max(at, c.backup.logTime(shard)))
	}
}
