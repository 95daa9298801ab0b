package history

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

const (
	// flushInterval is how long a process counts before it tells the nodes. It loses so much when it is killed.
	flushInterval = 10 * time.Second
	// requestTimeout bounds each question to a node.
	requestTimeout = 2 * time.Second
	// flushWaitTimeout bounds how long a question waits for what is being counted.
	flushWaitTimeout = time.Second
	// maxResponseCounters bounds the SKUs and codes that are counted in that time: what is asked for beyond it is missing.
	maxResponseCounters = maxBufferedRows
	// largeCatalogSeries is from how many SKUs on, in that time, the others are counted by minute: a catalogue must not cost more
	// than a sale. Then it is also written less often, up to once a minute.
	largeCatalogSeries = 1000
	// maxBufferedRows is how many rows are counted before they are written, which takes a second, so that a stop need not wait for
	// long. Later events are read when these are on disk. A catalogue of 20,000 SKUs has no more in a minute, on six shards.
	maxBufferedRows = 120_000
	// maxStockReadsPerPoll bounds the SKUs whose stock is read in a second, so that a catalogue costs no more than a sale.
	maxStockReadsPerPoll = 100
)

// Memo is what one process tells others to keep.
type Memo struct {
	Rows  []Series       `json:"rows,omitempty"`
	Notes []Note         `json:"notes,omitempty"`
	Uses  map[string]Use `json:"uses,omitempty"` // by token
}

// Series are rows of one SKU from one source.
type Series struct {
	Key
	Rows []Row `json:"rows"`
}

func (b *Memo) isEmpty() bool { return len(b.Rows)+len(b.Notes)+len(b.Uses) == 0 }

// Config says what a Recorder works with.
type Config struct {
	Self   string                                   // the name of this process
	Shards int                                      // of the cluster
	Nodes  func() map[shardrpc.NodeID]shardrpc.Node // those that keep a history
	Zones  func() map[shardrpc.NodeID]string        // The zone of each node. It may be nil.
	Node   shardrpc.Node                            // this one; nil: it is a router alone
	Store  *Store                                   // of this node
	Log    *slog.Logger
}

// Recorder counts what a process answers, and what changes in the shards that it has a replica of. It is safe for
// concurrent use.
type Recorder struct {
	cfg           Config
	unitRows      map[rowKey]*Row // not kept yet; only Run uses it
	positions     map[string]events.Position
	connected     map[shardrpc.NodeID]bool // the other nodes that were connected the last time
	maxUnitRows   int                      // of units
	flushRequests chan chan struct{}       // see settle
	done          chan struct{}

	mu             sync.Mutex
	responseCounts map[responseKey]*int64
	lastKey        responseKey // was counted last, and its count: in a sale the next is mostly the same
	lastCount      *int64
	auditRecords   []Note
	tokenUses      map[string]Use
}

// rowKey is where a row belongs.
type rowKey struct {
	Key
	at int64
}

// responseKey is what somebody got who asked for a SKU in some second.
type responseKey struct {
	sku, code string
	at        int64
}

// NewRecorder makes a Recorder, which counts from now on. Run it, or nothing is kept.
func NewRecorder(cfg Config) *Recorder {
	r := &Recorder{
		cfg: cfg, responseCounts: make(map[responseKey]*int64), unitRows: make(map[rowKey]*Row), maxUnitRows: maxBufferedRows, positions: make(map[string]events.Position),
		connected: make(map[shardrpc.NodeID]bool), flushRequests: make(chan chan struct{}), done: make(chan struct{}),
	}
	if cfg.Store != nil {
		cfg.Store.recorder.Store(r)
	}
	return r
}

// Answered counts an answer to a request for a SKU. Each sale waits for it.
func (r *Recorder) Answered(sku, code string, at time.Time) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	k := responseKey{sku, code, rowTime(at.Unix(), len(r.responseCounts)/int(flushInterval/time.Second))}
	if k != r.lastKey || r.lastCount == nil {
		k.sku = strings.Clone(sku) // it may be a part of the request's buffer
		n := r.responseCounts[k]
		if n == nil {
			if len(r.responseCounts) >= maxResponseCounters {
				return
			}
			n = new(int64)
			r.responseCounts[k] = n
		}
		r.lastKey, r.lastCount = k, n
	}
	*r.lastCount++
}

// rowTime is the time of a row when there are so many series already.
func rowTime(at int64, series int) int64 {
	if series > largeCatalogSeries {
		return at - at%60
	}
	return at
}

// Note keeps what somebody has done.
func (r *Recorder) Note(n Note) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.auditRecords = append(r.auditRecords, n)
}

// Run counts and tells until stop is closed, and then once more.
func (r *Recorder) Run(stop <-chan struct{}) {
	defer close(r.done)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	lastFlush := time.Now()
	for running := true; running; {
		var flushed chan struct{}
		select {
		case <-tick.C:
		case flushed = <-r.flushRequests:
		case <-stop:
			running = false
		}
		if r.cfg.Store != nil {
			r.countShardEvents()
			r.recordNodeChanges()
		}
		interval := flushInterval * time.Duration(min(6, 1+len(r.unitRows)/largeCatalogSeries))
		if now := time.Now(); !running || flushed != nil || now.Sub(lastFlush) >= interval || len(r.unitRows) >= r.maxUnitRows || r.hasAuditRecords() {
			lastFlush = now
			r.saveUnitRows(now)
			r.sendBatch(r.takeBatch())
		}
		if flushed != nil {
			close(flushed)
		}
	}
}

// flushAndWait has Run keep and tell what is counted so far, and waits for that: who looks at a sale wants to see the last
// seconds too.
func (r *Recorder) flushAndWait(ctx context.Context) {
	if r == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, flushWaitTimeout)
	defer cancel()
	flushed := make(chan struct{})
	select {
	case r.flushRequests <- flushed:
	case <-r.done:
		return
	case <-ctx.Done():
		return
	}
	select {
	case <-flushed:
	case <-ctx.Done():
	}
}

// Wait waits until Run has ended.
func (r *Recorder) Wait() { <-r.done }

// hasAuditRecords reports whether somebody has done something: that must not be lost.
func (r *Recorder) hasAuditRecords() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.auditRecords) > 0
}

// takeBatch gives what was answered and noted since the last time.
func (r *Recorder) takeBatch() *Memo {
	r.mu.Lock()
	answers, notes, uses := r.responseCounts, r.auditRecords, r.tokenUses
	r.responseCounts, r.auditRecords, r.tokenUses, r.lastCount = make(map[responseKey]*int64), nil, nil, nil
	r.mu.Unlock()
	series := make([]Series, 0, len(answers))
	for a, n := range answers {
		series = append(series, Series{Key{a.sku, r.cfg.Self}, []Row{{At: a.at, Answers: newResponseCounts(a.code, *n)}}})
	}
	series = coalesceSeries(series)
	for i := range series {
		series[i].Rows = sumByStep(series[i].Rows, time.Second) // a row has all codes of its second
	}
	return &Memo{Rows: series, Notes: notes, Uses: uses}
}

// getOrCreateRow gives the row of a place, a new one if there is none.
func getOrCreateRow(rows map[rowKey]*Row, key rowKey) *Row {
	row := rows[key]
	if row == nil {
		row = new(Row)
		rows[key] = row
	}
	return row
}

// groupIntoSeries gives rows by what they are about.
func groupIntoSeries(rows map[rowKey]*Row) []Series {
	series := make([]Series, 0, len(rows))
	for key, row := range rows {
		row.At = key.at
		series = append(series, Series{key.Key, []Row{*row}})
	}
	return coalesceSeries(series)
}

// countShardEvents counts what has happened in the shards since the last time.
func (r *Recorder) countShardEvents() {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	for shard := range r.cfg.Shards {
		source := strconv.Itoa(shard)
		at, known := r.positions[source]
		if !known {
			at = r.cfg.Store.Place(source)
		}
		touched := make(map[string]rowKey)
		var last rowKey // of the last events: in a sale the next is mostly of the same
		var sum Row
		startRow := func(to rowKey) {
			if last.SKU != "" {
				getOrCreateRow(r.unitRows, last).add(&sum)
				if _, known := touched[last.SKU]; known || len(touched) < maxStockReadsPerPoll {
					touched[last.SKU] = last
				}
			}
			last, sum = to, Row{}
		}
		for len(r.unitRows) < r.maxUnitRows {
			page, err := r.cfg.Node.Events(ctx, shardrpc.EventsRequest{Shard: allocator.ShardID(shard), From: at}, func(entries []byte) error {
				for m := range events.UnitChanges(entries) {
					if at := rowTime(int64(m.At/1000), len(r.unitRows)); last.at != at || last.SKU != string(m.SKU) {
						startRow(rowKey{Key{string(m.SKU), source}, at})
					}
					sum.addUnitChange(&m)
				}
				return nil
			})
			if err != nil || page.Reason != shardrpc.ReasonNone || page.Next == at {
				break
			}
			at = page.Next // If events are gone, this is the oldest position that is retained.
			r.positions[source] = at
		}
		startRow(rowKey{})
		r.readStockLevels(ctx, allocator.ShardID(shard), touched)
	}
}

// recordNodeChanges notes which nodes go and come. The first of those that are there does so for all.
func (r *Recorder) recordNodeChanges() {
	isReporter := true
	var changes []Note
	for id, node := range r.cfg.Nodes() {
		other, ok := node.(interface{ Down() time.Time })
		if !ok {
			continue // it is this one
		}
		down := other.Down()
		wasConnected, known := r.connected[id]
		r.connected[id] = down.IsZero()
		isReporter = isReporter && (!down.IsZero() || r.cfg.Self < string(id))
		n := Note{Op: "node_up", At: time.Now().UnixMilli(), Target: map[string]string{"node": string(id)}}
		if !down.IsZero() {
			n.Op, n.At = "node_down", down.UnixMilli()
		}
		if n.ID = n.Op + " " + string(id); known && wasConnected != r.connected[id] {
			changes = append(changes, n)
		}
	}
	for _, n := range changes {
		if isReporter {
			r.Note(n)
		}
	}
}

// readStockLevels reads what a shard has of the SKUs that have changed, if it is led here.
func (r *Recorder) readStockLevels(ctx context.Context, shard allocator.ShardID, touched map[string]rowKey) {
	if len(touched) == 0 {
		return
	}
	var skus []allocator.SKU
	for sku := range touched {
		skus = append(skus, allocator.SKU(sku))
	}
	responses, err := r.cfg.Node.Buckets(ctx, shardrpc.BucketsRequest{SKU: skus[0], More: skus[1:], Shards: []allocator.ShardID{shard}})
	if err != nil || len(responses) != 1 || responses[0].Report == nil {
		return // another node leads it
	}
	for i, b := range append([]allocator.BucketReport{*responses[0].Report}, responses[0].Levels...) {
		now := &Stock{Held: int64(b.Reserved), Sold: int64(b.Committed)}
		if b.Anchor {
			now.OnHand = int64(b.Stocked() - b.Elsewhere - b.Short)
		}
		r.unitRows[touched[string(skus[i])]].Stock = now
	}
}

// saveUnitRows writes what was counted here to the disk.
func (r *Recorder) saveUnitRows(now time.Time) {
	if r.cfg.Store == nil {
		return
	}
	err := r.cfg.Store.Keep(&Memo{Rows: groupIntoSeries(r.unitRows)}, r.positions)
	if err == nil {
		err = r.cfg.Store.Tidy(now)
	}
	if err != nil {
		r.cfg.Log.Warn("failed to save recent sales history", "error", err)
	}
	clear(r.unitRows)
}
