package history

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

const (
	// flushInterval is how long a process collects counts before it saves them. A crash loses the unsaved response
	// counts. With a large catalog, the interval grows to one minute.
	flushInterval = 10 * time.Second
	// requestTimeout limits a write to a node, and one poll of the local shards. A query may take five times as
	// long.
	requestTimeout = 2 * time.Second
	// flushWaitTimeout limits how long a query waits for the Recorder to flush.
	flushWaitTimeout = time.Second
	// largeCatalogSeriesThreshold is the number of series above which sales are spread over a large catalog. Further
	// rows then cover a minute instead of a second and are written less often, so that they cost no more than a flash
	// sale of one SKU.
	largeCatalogSeriesThreshold = 1000
	// maxBufferedRows limits the rows in memory. Writing this many takes about a second, so a shutdown stays short.
	// Further events are read after the flush. A catalog of 20,000 SKUs on six shards has at most this many rows
	// per minute.
	maxBufferedRows = 120_000
	// maxStockReadSKUsPerPoll limits the SKUs whose stock levels are read from a shard in each poll, which runs once a
	// second.
	maxStockReadSKUsPerPoll = 100
	// maxCountDelay is how long after its time something is normally counted.
	maxCountDelay = 5 * time.Second
	// A node is busy if its replicas reserve at least busyUnitsPerSecond units.
	busyUnitsPerSecond = 100
)

// Batch contains data that a Store writes together.
type Batch struct {
	Series       []Series            `json:"rows,omitempty"`
	AuditRecords []AuditRecord       `json:"notes,omitempty"`
	TokenUses    map[string]TokenUse `json:"uses,omitempty"` // By token.
	SKUListParts []SKUListPart       `json:"sku_lists,omitempty"`
}

// Series contains the rows of one SKU from one source.
type Series struct {
	Key
	Rows []Row `json:"rows"`
}

func (b *Batch) isEmpty() bool { return b.itemCount()+len(b.TokenUses) == 0 }

// itemCount returns the number of items that can be sent in separate requests.
func (b *Batch) itemCount() int { return len(b.Series) + len(b.SKUListParts) + len(b.AuditRecords) }

// withoutSeries returns a copy of the batch that has everything except the series.
func (b *Batch) withoutSeries() *Batch {
	rest := *b
	rest.Series = nil
	return &rest
}

// Config contains the dependencies of a Recorder.
type Config struct {
	ProcessName string                                   // The name of this process.
	ShardCount  int                                      // The number of shards in the cluster.
	Nodes       func() map[shardrpc.NodeID]shardrpc.Node // Returns the nodes that have a Store.
	Zones       func() map[shardrpc.NodeID]string        // Returns the zone of each node. It may be nil.
	LocalNode   shardrpc.Node                            // It is nil in a standalone router.
	Store       *Store                                   // It is nil in a standalone router.
	Log         *slog.Logger

	// The remaining fields are optional.
	Cluster        func() Cluster // By default, all shards are active, and the format is the newest.
	MaxBytes       int64          // The size limit of the Store. The default is DefaultMaxBytes.
	SpareDiskBytes func() int64   // Returns the free disk space that the node does not need otherwise.
	// DiskBytesForSales returns the disk space into which the write-ahead log can grow while the Store keeps its size.
	DiskBytesForSales func() int64
	// IsCatchingUp reports whether the local replica of a shard is known to lack many log entries.
	IsCatchingUp func(allocator.ShardID) bool
	// ReadStock reads from the leader of a shard. Without it, sellouts are recorded only with one active shard, and
	// without their draws.
	ReadStock func(context.Context, shardrpc.StockRequest) ([]allocator.BucketReport, error)
	// MayHaveDraw returns false if the local replica of a shard shows that a SKU has no draw.
	MayHaveDraw func(context.Context, allocator.ShardID, allocator.SKU) bool
	// LogTime returns the current time of the shards, which can lag behind the clock. The default is time.Now.
	LogTime func() time.Time
	// Now replaces the machine's clock for rows, audit records, default periods and retention, but not for timeouts.
	Now func() time.Time
}

// Cluster contains the parts of the cluster's current configuration that affect the history.
type Cluster struct {
	ActiveShards     int
	AnchorShards     int   // The number of shards for allocator.AnchorShard.
	RestoredBackupAt int64 // The Unix time of the backup that was restored, or 0.

	ActiveShardHosts [][]string                 // The nodes that should have the replicas of each active shard.
	LeavingNodes     []shardrpc.NodeID          // The nodes that are being removed.
	Incarnations     map[shardrpc.NodeID]string // A node that is replaced gets another incarnation.
}

func (cfg Config) withDefaults() Config {
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, DefaultMaxBytes)
	if cfg.Cluster == nil {
		cfg.Cluster = func() Cluster {
			return Cluster{ActiveShards: cfg.ShardCount, AnchorShards: cfg.ShardCount}
		}
	}
	if cfg.SpareDiskBytes == nil {
		cfg.SpareDiskBytes = func() int64 { return math.MaxInt64 }
	}
	if cfg.DiskBytesForSales == nil {
		cfg.DiskBytesForSales = func() int64 { return math.MaxInt64 }
	}
	if cfg.IsCatchingUp == nil {
		cfg.IsCatchingUp = func(allocator.ShardID) bool { return false }
	}
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	if cfg.LogTime == nil {
		cfg.LogTime = time.Now
	}
	return cfg
}

// Recorder counts the responses of a process, and the unit changes in the shards that have a replica on its node.
// It also collects token uses, sends audit records, and queries the stores of all nodes. It is safe for concurrent
// use.
type Recorder struct {
	cfg           Config
	flushRequests chan chan struct{} // Run closes each channel that it receives, after a flush.
	done          chan struct{}      // It is closed when Run returns.
	lastFlush     atomic.Pointer[flushState]
	summary       chan cachedSummary // It holds one value, except while QuerySummary has taken it.

	// Only Run uses these fields.
	unsavedUnitRows     map[rowKey]*Row             // The unit counts that are not saved yet.
	maxUnitRows         int                         // At this size of unsavedUnitRows, no more events are read until a flush.
	progress            map[string]*shardProgress   // By source. It includes unsavedUnitRows.
	hasUnsavedProgress  bool                        // A position has advanced since the last flush, even if no units changed.
	hasActiveReplica    bool                        // The node had a replica of an active shard at the last poll.
	isBuildingTotals    bool                        // The store may lack totals.
	reservedUnits       int64                       // The units that were reserved since the last tick.
	isBusy              bool                        // See busyUnitsPerSecond.
	wasNodeConnected    map[shardrpc.NodeID]bool    // Whether each other node was connected at the last check.
	sellOutCandidates   map[string]sellOutCandidate // By SKU.
	sellOutsPausedUntil time.Time

	responses        responseCounters
	sourceGeneration sourceGeneration

	audit   *auditSender
	changes changeGate

	mu        sync.Mutex
	tokenUses map[string]TokenUse
}

// rowKey identifies a row by its series and its start in Unix seconds.
type rowKey struct {
	Key
	at int64
}

// NewRecorder returns a Recorder that counts immediately. The caller must call Run to save the counts.
func NewRecorder(cfg Config) *Recorder {
	r := &Recorder{
		cfg:               cfg.withDefaults(),
		summary:           make(chan cachedSummary, 1),
		flushRequests:     make(chan chan struct{}),
		done:              make(chan struct{}),
		unsavedUnitRows:   make(map[rowKey]*Row),
		maxUnitRows:       maxBufferedRows,
		progress:          make(map[string]*shardProgress),
		wasNodeConnected:  make(map[shardrpc.NodeID]bool),
		sellOutCandidates: make(map[string]sellOutCandidate),
	}
	r.audit = newAuditSender(&r.cfg)
	r.summary <- cachedSummary{}
	if cfg.Store != nil {
		for shard := range cfg.ShardCount {
			source := strconv.Itoa(shard)
			r.progress[source] = cfg.Store.readProgress(source)
		}
		r.publishFlush(time.Time{})
		cfg.Store.recorder.Store(r)
	}
	return r
}

// Now returns the current time of the history. A nil Recorder returns the machine's time.
func (r *Recorder) Now() time.Time { return r.TimeAt(time.Now()) }

// TimeAt converts a recent time of the machine's clock to the time of the history. See Config.Now.
func (r *Recorder) TimeAt(machineTime time.Time) time.Time {
	if r == nil || r.cfg.Now == nil {
		return machineTime
	}
	age := time.Since(machineTime)
	return r.cfg.Now().Add(-age)
}

// rowTime returns the start of the row that counts something at the Unix time at. Once there are more than
// largeCatalogSeriesThreshold series, it rounds down to the minute.
func rowTime(at int64, series int) int64 {
	if series > largeCatalogSeriesThreshold {
		return at - at%60
	}
	return at
}

// Run polls the local shards every second and flushes the counts periodically. When stop is closed, it polls and
// flushes once more, and returns. Run also pulls the history that the node lacks, and hands over the store if the node
// is being removed.
func (r *Recorder) Run(stop <-chan struct{}) {
	defer close(r.done)
	var transfers sync.WaitGroup
	defer transfers.Wait()
	transferCtx, stopTransfers := context.WithCancel(context.Background())
	defer stopTransfers()
	if r.cfg.Store != nil {
		transfers.Go(func() { r.pullFromPeers(transferCtx) })
	}
	hasStartedHandover := false
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	lastFlush := r.Now()
	for running := true; running; {
		var flushed chan struct{}
		select {
		case <-tick.C:
			r.isBusy = r.reservedUnits >= busyUnitsPerSecond
			r.reservedUnits = 0
			r.yieldDiskSpace()
			r.continueBuildingTotals()
		case flushed = <-r.flushRequests:
		case <-stop:
			running = false
			// The last poll must check the remaining candidates, because they are not saved.
			r.sellOutsPausedUntil = time.Time{}
			r.hasUnsavedProgress = true // The covered periods grow without events too.
		}
		if r.cfg.Store != nil {
			r.countShardEvents()
			r.auditNodeConnectionChanges()
		}
		interval := flushInterval * time.Duration(min(6, 1+len(r.unsavedUnitRows)/largeCatalogSeriesThreshold))
		now := r.Now()
		isDue := now.Sub(lastFlush) >= interval || len(r.unsavedUnitRows) >= r.maxUnitRows
		isHandoverDue := r.isHandoverDue() // The node can then lose its connections at any time.
		if !running || flushed != nil || isDue || isHandoverDue {
			lastFlush = now
			r.saveUnitRows(now)
			r.sendBatch(r.takeBatch())
		}
		if isHandoverDue && !hasStartedHandover {
			hasStartedHandover = true
			transfers.Go(func() { r.handOver(transferCtx) })
		}
		if flushed != nil {
			close(flushed)
		}
	}
}

// flushAndWait asks Run to flush, and waits up to flushWaitTimeout for the result. A query calls it so that a
// report includes the last seconds of a sale in progress.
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

// flushThrough calls flushAndWait, unless everything before a Unix time has been flushed.
func (r *Recorder) flushThrough(ctx context.Context, to int64) {
	if r != nil && r.lastFlush.Load().at.Add(-maxCountDelay).Unix() < to {
		r.flushAndWait(ctx)
	}
}

// Wait blocks until Run has returned.
func (r *Recorder) Wait() { <-r.done }

// SendRemaining sends what was recorded after the last flush of Run.
func (r *Recorder) SendRemaining() { r.sendBatch(r.takeBatch()) }

// takeBatch removes and returns the response counts and token uses that were collected since the last call.
func (r *Recorder) takeBatch() *Batch {
	r.mu.Lock()
	uses := r.tokenUses
	r.tokenUses = nil
	r.mu.Unlock()
	return &Batch{Series: r.takeResponseSeries(), TokenUses: uses}
}

func getOrCreateRow(rows map[rowKey]*Row, key rowKey) *Row {
	row := rows[key]
	if row == nil {
		row = new(Row)
		rows[key] = row
	}
	return row
}

// groupIntoSeries converts rows to one series per SKU and source, sorted by key.
func groupIntoSeries(rows map[rowKey]*Row) []Series {
	series := make([]Series, 0, len(rows))
	for key, row := range rows {
		row.At = key.at
		series = append(series, Series{key.Key, []Row{*row}})
	}
	return coalesceSeries(series)
}

// countShardEvents adds the new events of each local replica to the unit counts, reads the stock levels of the SKUs
// that changed, and records sellouts.
func (r *Recorder) countShardEvents() {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	activeShards := r.cfg.Cluster().ActiveShards
	hasOneShard := activeShards == 1
	r.hasActiveReplica = false
	for shard := range r.cfg.ShardCount {
		source := strconv.Itoa(shard)
		progress := r.progress[source]
		touched := make(map[string]rowKey) // The newest row of each SKU that changed.
		// Consecutive changes mostly belong to the same row, so they are summed before the row is looked up.
		var last rowKey
		var sum Row
		startRow := func(to rowKey) {
			if last.SKU != "" {
				getOrCreateRow(r.unsavedUnitRows, last).add(&sum)
				if _, known := touched[last.SKU]; known || len(touched) < maxStockReadSKUsPerPoll {
					touched[last.SKU] = last
				}
			}
			last = to
			sum = Row{}
		}
		hasReplica := true
		isCaughtUp := false
		for len(r.unsavedUnitRows) < r.maxUnitRows {
			query := shardrpc.EventsRequest{Shard: allocator.ShardID(shard), From: progress.Next}
			page, err := r.cfg.LocalNode.ReadEvents(ctx, query, func(entries []byte) error {
				for m := range events.UnitChanges(entries) {
					if at := rowTime(int64(m.At/1000), len(r.unsavedUnitRows)); last.at != at || last.SKU != string(m.SKU) {
						startRow(rowKey{Key{string(m.SKU), source}, at})
					}
					sum.addUnitChange(&m)
					if m.Marks&allocator.MarkEmptied != 0 {
						if hasOneShard {
							sum.SoldOutAt = earliest(sum.SoldOutAt, int64(m.At/1000))
						}
						r.noteSellOutCandidate(last, m.At)
					}
					progress.noteUnitChange(int64(m.At / 1000))
					r.reservedUnits += int64(m.Reserved)
				}
				return nil
			})
			if err != nil || page.Reason != shardrpc.ReasonNone {
				hasReplica = page.Reason != shardrpc.ReasonNoReplica
				progress.noteUnreadable(hasReplica)
				break
			}
			if page.IsBackfilling { // Skipping the events would leave each replica of a moved shard with a part of a minute.
				progress.noteBehind()
				break
			}
			if page.Next == progress.Next {
				isCaughtUp = true
				progress.noteCaughtUp(r.Now())
				break
			}
			if page.NotRetained {
				progress.skipTo(page.Next)
			} else {
				progress.Next = page.Next
			}
			r.hasUnsavedProgress = true
		}
		if r.cfg.IsCatchingUp(allocator.ShardID(shard)) {
			progress.noteBehind()
		}
		startRow(rowKey{})
		if hasReplica && shard < activeShards {
			r.hasActiveReplica = true
		}
		if isCaughtUp { // The current levels would be wrong for older rows.
			r.addStockLevelsToRows(ctx, allocator.ShardID(shard), touched)
		}
	}
	r.confirmSellOutsIfDue()
}

// auditNodeConnectionChanges adds an audit record for each node that has connected or disconnected. To avoid
// duplicates, only the connected node with the lowest ID does so.
func (r *Recorder) auditNodeConnectionChanges() {
	isReporter := true
	var changes []AuditRecord
	for id, node := range r.cfg.Nodes() {
		other, ok := node.(interface{ DisconnectedSince() time.Time })
		if !ok {
			continue // This is the local node.
		}
		down := other.DisconnectedSince()
		wasConnected, known := r.wasNodeConnected[id]
		r.wasNodeConnected[id] = down.IsZero()
		isReporter = isReporter && (!down.IsZero() || r.cfg.ProcessName < string(id))
		n := AuditRecord{Op: opNodeUp, At: r.Now().UnixMilli(), Target: map[string]string{"node": string(id)}}
		if !down.IsZero() {
			n.Op = opNodeDown
			n.At = r.TimeAt(down).UnixMilli()
		}
		n.ID = n.Op + " " + string(id)
		if known && wasConnected != r.wasNodeConnected[id] {
			changes = append(changes, n)
		}
	}
	for _, n := range changes {
		if isReporter {
			r.AddAuditRecord(n)
		}
	}
}

// addStockLevelsToRows stores a shard's current stock levels in the newest row of each touched SKU, if this node leads
// the shard.
func (r *Recorder) addStockLevelsToRows(ctx context.Context, shard allocator.ShardID, touched map[string]rowKey) {
	if len(touched) == 0 {
		return
	}
	var skus []allocator.SKU
	for sku := range touched {
		skus = append(skus, allocator.SKU(sku))
	}
	query := shardrpc.BucketsRequest{SKU: skus[0], ExtraSKUs: skus[1:], Shards: []allocator.ShardID{shard}}
	responses, err := r.cfg.LocalNode.ReadBuckets(ctx, query)
	if err != nil || len(responses) != 1 || responses[0].Report == nil {
		return // Another node leads the shard.
	}
	for i, b := range append([]allocator.BucketReport{*responses[0].Report}, responses[0].ExtraSKUReports...) {
		row := touched[string(skus[i])]
		if !b.HasBucket || int64(b.Created/1000) > row.at { // The SKU may have been deleted since the row's last change.
			continue
		}
		now := &ShardStock{Reserved: int64(b.Reserved), Committed: int64(b.Committed)}
		if b.IsAnchor {
			now.OnHand = int64(b.NetInflow() - b.ShippedElsewhere - b.NotInWarehouse)
		}
		r.unsavedUnitRows[row].Stock = now
	}
}
