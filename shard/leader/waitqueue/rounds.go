package waitqueue

import (
	"slices"
	"time"

	"stockade/allocator"
)

// The scheduler reads the stock of all shards in rounds. A round has the SKUs that were wanted while the previous
// round was running, and each shard has at most one call at a time. Slow reads therefore become larger instead of
// more numerous.
//
// A round does not wait for a shard that has failed or is overdue. Its SKUs then get a partial view, which is enough
// to pull from the other shards. An overdue shard is asked for the SKUs that it has missed as soon as it responds. Its
// reports complete the views, so a slow network or disk delays a rejection but does not prevent it.
//
// A round is linearizable unless it has only the polls of long waits. The views of polls only find units to pull.

const (
	// MaxSKUsPerRead limits the SKUs of one ShardRead. A larger round takes several calls per shard.
	MaxSKUsPerRead = 1024

	// SlowReadTimeout is how long a read of one shard may delay a decision that does not need all shards.
	SlowReadTimeout = 250 * time.Millisecond
	// maxSlowReadTimeout limits that time in a slow cluster. It leaves a request half of the default timeout to get
	// units from the other shards.
	maxSlowReadTimeout = time.Second

	// Rounds start at least roundIntervalPerShard per active shard apart, up to maxRoundInterval. A round costs each
	// shard a barrier, regardless of the number of SKUs.
	roundIntervalPerShard = 2500 * time.Microsecond
	maxRoundInterval      = 25 * time.Millisecond

	// stockRecordTTL is how long the record of a SKU without a wait queue is retained after its last round.
	stockRecordTTL = 2 * MaxViewAgeToReject
)

// ShardRead is an instruction to read the stock of SKUs from one shard. The caller must then call OnShardRead or
// OnShardDown.
type ShardRead struct {
	Shard  allocator.ShardID
	SKUs   []allocator.SKU
	Strong bool // The read must be linearizable.
}

// readRounds is the state of a scheduler's reads.
type readRounds struct {
	records     map[allocator.SKU]*stockRecord
	shards      []shardReader // by shard
	next        round         // collects SKUs and entries until it starts
	current     round         // has no SKUs while no round is running
	startedAt   time.Time     // when the last round started
	nextPruneAt time.Time
	times       readTimes
	// homeView has no stock. It is the time of the latest read which proved that this replica had applied everything that
	// its shard had acknowledged.
	homeView stockView
	cutBuf   allocator.Cut // the memory that reportsSince reuses for its result
}

// round is one read of all shards.
type round struct {
	records []*stockRecord
	entries []*entry // the entries that wait for the round, in the order in which they began to wait
	strong  bool     // The round has a SKU that is not only polled.
	// The round refreshes a view that rejects requests, and therefore also the other such views.
	refreshesViews bool
}

// shardReader is the state of the reads from one shard.
type shardReader struct {
	backlog  []*stockRecord // the SKUs of started rounds that have not been sent yet
	inFlight []*stockRecord // the SKUs of the unanswered call, if there is one
	sentAt   time.Time

	backlogIsStrong  bool
	inFlightIsStrong bool
	foundDown        bool // The last call has ended with OnShardDown.
}

// stockRecord is what the scheduler has read about one SKU.
type stockRecord struct {
	sku      allocator.SKU
	shards   []shardReport // by shard
	view     stockView     // the latest linearizable view that has no missing shards
	readAt   time.Time     // the asOf of the latest view that has no missing shards, which may be from a poll
	lastUsed time.Time
	// refreshCredit is the number of rounds that may read the SKU although no request has asked for that.
	refreshCredit int

	inNextRound    bool
	inCurrentRound bool
}

// shardReport is the latest report of a SKU from one shard.
type shardReport struct {
	report    *allocator.BucketReport // nil if the shard has not responded yet
	asOf      time.Time               // when the call for the report was sent
	isPolled  bool                    // The call was not linearizable.
	inBacklog bool
}

// ReadInNextRound adds a SKU to the next round. The round's result reaches the SKU's queue like a call of OnRead.
func (s *Scheduler) ReadInNextRound(sku allocator.SKU) {
	s.rounds.next.strong = true
	s.addToNextRound(sku)
}

// addToNextRound adds a SKU to the next round without making that round linearizable.
func (s *Scheduler) addToNextRound(sku allocator.SKU) {
	if record := s.recordOf(sku); !record.inNextRound {
		record.inNextRound = true
		s.rounds.next.records = append(s.rounds.next.records, record)
	}
}

// recordOf returns the record of a SKU, and creates it if necessary.
func (s *Scheduler) recordOf(sku allocator.SKU) *stockRecord {
	record := s.rounds.records[sku]
	if record == nil {
		record = &stockRecord{sku: sku.Clone()} // The record must not retain a request's command.
		s.rounds.records[record.sku] = record
	}
	return record
}

// StartReads returns the reads that are due. The caller calls it after executing the actions of each Step, so that a
// round includes the SKUs of those actions. next is the time at which the reads need another Step, or zero.
func (s *Scheduler) StartReads(now time.Time) (reads []ShardRead, next time.Time) {
	r := &s.rounds
	if len(r.current.records) == 0 && len(r.next.records) > 0 {
		next = r.startedAt.Add(min(time.Duration(len(r.shards))*roundIntervalPerShard, maxRoundInterval))
		if !next.After(now) {
			s.startRound(now)
		}
	}
	for i := range r.shards {
		if shard := &r.shards[i]; len(shard.inFlight) == 0 && len(shard.backlog) > 0 {
			reads = append(reads, shard.send(allocator.ShardID(i), now))
		}
	}
	if len(r.current.records) > 0 {
		next = r.awaitedUntil(now)
	}
	return reads, next
}

// startRound makes the next round the current one, and adds its SKUs to the backlog of every active shard.
func (s *Scheduler) startRound(now time.Time) {
	r := &s.rounds
	if r.next.refreshesViews {
		s.addRecentlyRejectedSKUsToNextRound()
	}
	r.current, r.next = r.next, round{}
	r.startedAt = now
	activeShards := s.local.ActiveShards()
	r.shards = extendTo(r.shards, activeShards)
	r.times.byShard = extendTo(r.times.byShard, activeShards)
	if r.current.strong {
		for i := range r.shards {
			r.shards[i].backlogIsStrong = true
		}
	}
	for _, record := range r.current.records {
		record.inNextRound = false
		record.inCurrentRound = true
		record.shards = extendTo(record.shards, activeShards)
		for i := range record.shards {
			if !record.shards[i].inBacklog {
				record.shards[i].inBacklog = true
				r.shards[i].backlog = append(r.shards[i].backlog, record)
			}
		}
	}
}

// extendTo appends zero values to a list that is shorter than length.
func extendTo[T any](list []T, length int) []T {
	return append(list, make([]T, max(0, length-len(list)))...)
}

// send starts a call for the front of the backlog.
func (r *shardReader) send(shard allocator.ShardID, now time.Time) ShardRead {
	count := min(len(r.backlog), MaxSKUsPerRead)
	r.inFlight = slices.Clone(r.backlog[:count])
	r.backlog = slices.Delete(r.backlog, 0, count)
	r.sentAt = now
	r.foundDown = false
	r.inFlightIsStrong = r.backlogIsStrong
	r.backlogIsStrong = r.backlogIsStrong && len(r.backlog) > 0
	read := ShardRead{Shard: shard, SKUs: make([]allocator.SKU, count), Strong: r.inFlightIsStrong}
	for i, record := range r.inFlight {
		record.shards[shard].inBacklog = false
		read.SKUs[i] = record.sku
	}
	return read
}

// awaitedUntil returns the time at which the current round ends unless another shard responds first.
func (r *readRounds) awaitedUntil(now time.Time) time.Time {
	until := now
	timeout := min(r.times.stretchTimeout(SlowReadTimeout, now), maxSlowReadTimeout)
	for i := range r.shards {
		shard := &r.shards[i]
		if len(shard.inFlight) == 0 && len(shard.backlog) > 0 { // The next call is about to be sent.
			return now.Add(timeout)
		}
		if overdueAt := shard.sentAt.Add(timeout); len(shard.inFlight) > 0 && overdueAt.After(until) {
			until = overdueAt
		}
	}
	return until
}

// OnShardRead reports the result of a ShardRead, with one report per SKU. reports is nil if the read has failed.
func (s *Scheduler) OnShardRead(now time.Time, shard allocator.ShardID, reports []allocator.BucketReport) {
	if int(shard) >= len(s.rounds.shards) { // The scheduler has been closed.
		return
	}
	reader := &s.rounds.shards[shard]
	answered := reader.inFlight
	reader.inFlight = nil
	if reports == nil {
		for _, record := range reader.backlog {
			record.shards[shard].inBacklog = false
		}
		reader.backlog = nil
		return
	}
	if reader.inFlightIsStrong { // A poll includes no commit, so it says little about the duration of a pull.
		s.rounds.times.record(int(shard), now.Sub(reader.sentAt), now)
	}
	applied := s.local.BriefBucketReport(answered[0].sku).AppliedCommands
	if reader.inFlightIsStrong && isCaughtUp(reports[:1], s.home, applied) {
		s.rounds.homeView = stockView{asOf: reader.sentAt, missesNoUnits: true, canJustifyRejection: true}
		s.appliedCommandsInViews = max(s.appliedCommandsInViews, reports[0].AppliedCommands)
	}
	for i, record := range answered {
		record.shards[shard].report = &reports[i]
		record.shards[shard].asOf = reader.sentAt
		record.shards[shard].isPolled = !reader.inFlightIsStrong
		asOf := record.oldestReportTime()
		if !asOf.After(record.readAt) {
			continue
		}
		record.readAt = asOf
		cut, _ := s.rounds.reportsSince(record, asOf)
		if !record.hasPolledReport() {
			s.publishView(record, s.newStockView(cut, nil, asOf, isCaughtUp(cut, s.home, applied)))
		} else if q := s.queues[record.sku]; q != nil {
			q.setView(s.newStockView(cut, nil, asOf, false))
		}
	}
}

// hasPolledReport reports whether the latest report of any shard is not linearizable.
func (r *stockRecord) hasPolledReport() bool {
	return slices.ContainsFunc(r.shards, func(shard shardReport) bool { return shard.isPolled })
}

// oldestReportTime returns the time as of which the reports of all shards are complete. It returns the zero time if a
// shard has not responded yet.
func (r *stockRecord) oldestReportTime() time.Time {
	oldest := r.shards[0].asOf
	for i := range r.shards {
		if r.shards[i].asOf.Before(oldest) {
			oldest = r.shards[i].asOf
		}
	}
	return oldest
}

// reportsSince returns the reports of a SKU that were requested at or after a time, and the shards that have no such
// report. The next call overwrites the cut.
func (r *readRounds) reportsSince(record *stockRecord, since time.Time) (cut allocator.Cut, missing []allocator.ShardID) {
	r.cutBuf = slices.Grow(r.cutBuf, len(record.shards))
	cut = r.cutBuf
	for i := range record.shards {
		if record.shards[i].asOf.Before(since) {
			missing = append(missing, allocator.ShardID(i))
		} else {
			cut = append(cut, *record.shards[i].report)
		}
	}
	return cut, missing
}

// isCaughtUp reports whether the home replica has applied at least as many commands as its shard's report in cut
// includes. If not, another node now leads the shard and may have served a key that looks unused here. The replica
// must then not reject requests.
func isCaughtUp(cut allocator.Cut, home allocator.ShardID, applied uint64) bool {
	own := cut.ReportOf(home)
	return own != nil && own.AppliedCommands <= applied
}

// finishRoundIfDue ends the current round if every shard has responded, has failed or is overdue. It decides the
// round's entries, and gives the queues a partial view of each SKU that has no complete one.
func (s *Scheduler) finishRoundIfDue(now time.Time) {
	r := &s.rounds
	if len(r.current.records) == 0 || r.awaitedUntil(now).After(now) {
		return
	}
	finished := r.current
	r.current = round{}
	s.actions = slices.Grow(s.actions, len(finished.entries)) // Most entries are rejected.
	for _, e := range finished.entries {
		s.screenAfterRead(e, now)
	}
	for _, record := range finished.records {
		record.inCurrentRound = false
		record.lastUsed = now
		q := s.queues[record.sku]
		if q == nil {
			continue
		}
		if record.readAt.Before(r.startedAt) {
			cut, missing := r.reportsSince(record, r.startedAt)
			applied := s.local.BriefBucketReport(record.sku).AppliedCommands
			canReject := !record.hasPolledReport() && isCaughtUp(cut, s.home, applied)
			q.setView(s.newStockView(cut, missing, r.startedAt, canReject))
		}
		if q.reads.inProgress && !record.inNextRound {
			q.finishRead()
		}
	}
}

// pruneStockRecords drops the records that no queue or round needs, and that are too old to decide a new request.
func (s *Scheduler) pruneStockRecords(now time.Time) {
	r := &s.rounds
	if now.Before(r.nextPruneAt) {
		return
	}
	r.nextPruneAt = now.Add(stockRecordTTL)
	for sku, record := range r.records {
		inUse := record.inNextRound || record.inCurrentRound || s.queues[sku] != nil
		if !inUse && now.Sub(record.lastUsed) > stockRecordTTL && !record.isInBacklog() {
			delete(r.records, sku)
		}
	}
}

// isInBacklog reports whether an overdue shard has yet to be asked for the SKU.
func (r *stockRecord) isInBacklog() bool {
	return slices.ContainsFunc(r.shards, func(shard shardReport) bool { return shard.inBacklog })
}
