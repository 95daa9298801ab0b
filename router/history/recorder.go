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
	// tellEvery is how long a process counts before it tells the nodes. It loses so much when it is killed.
	tellEvery = 10 * time.Second
	// askTime bounds each question to a node.
	askTime = 2 * time.Second
	// settleTime bounds how long a question waits for what is being counted.
	settleTime = time.Second
	// maxAnswers bounds the SKUs and codes that are counted in that time: what is asked for beyond it is missing.
	maxAnswers = maxRows
	// manySeries is from how many SKUs on, in that time, the others are counted by minute: a catalogue must not cost more
	// than a sale. Then it is also written less often, up to once a minute.
	manySeries = 1000
	// maxRows is how many rows are counted before they are written, which takes a second, so that a stop need not wait for
	// long. Later events are read when these are on disk. A catalogue of 20,000 SKUs has no more in a minute, on six shards.
	maxRows = 120_000
	// maxStocks bounds the SKUs whose stock is read in a second, so that a catalogue costs no more than a sale.
	maxStocks = 100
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

func (m *Memo) empty() bool { return len(m.Rows)+len(m.Notes)+len(m.Uses) == 0 }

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
	cfg    Config
	units  map[place]*Row // not kept yet; only Run uses it
	places map[string]events.Position
	there  map[shardrpc.NodeID]bool // the other nodes that were connected the last time
	most   int                      // of units
	asked  chan chan struct{}       // see settle
	ended  chan struct{}

	mu      sync.Mutex
	answers map[answer]*int64
	last    answer // was counted last, and its count: in a sale the next is mostly the same
	count   *int64
	notes   []Note
	uses    map[string]Use
}

// place is where a row belongs.
type place struct {
	Key
	at int64
}

// answer is what somebody got who asked for a SKU in some second.
type answer struct {
	sku, code string
	at        int64
}

// NewRecorder makes a Recorder, which counts from now on. Run it, or nothing is kept.
func NewRecorder(cfg Config) *Recorder {
	r := &Recorder{
		cfg: cfg, answers: make(map[answer]*int64), units: make(map[place]*Row), most: maxRows, places: make(map[string]events.Position),
		there: make(map[shardrpc.NodeID]bool), asked: make(chan chan struct{}), ended: make(chan struct{}),
	}
	if cfg.Store != nil {
		cfg.Store.counts.Store(r)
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
	k := answer{sku, code, second(at.Unix(), len(r.answers)/int(tellEvery/time.Second))}
	if k != r.last || r.count == nil {
		k.sku = strings.Clone(sku) // it may be a part of the request's buffer
		n := r.answers[k]
		if n == nil {
			if len(r.answers) >= maxAnswers {
				return
			}
			n = new(int64)
			r.answers[k] = n
		}
		r.last, r.count = k, n
	}
	*r.count++
}

// second is the time of a row when there are so many series already.
func second(at int64, series int) int64 {
	if series > manySeries {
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
	r.notes = append(r.notes, n)
}

// Run counts and tells until stop is closed, and then once more.
func (r *Recorder) Run(stop <-chan struct{}) {
	defer close(r.ended)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	told := time.Now()
	for going := true; going; {
		var settled chan struct{}
		select {
		case <-tick.C:
		case settled = <-r.asked:
		case <-stop:
			going = false
		}
		if r.cfg.Store != nil {
			r.follow()
			r.watch()
		}
		due := tellEvery * time.Duration(min(6, 1+len(r.units)/manySeries))
		if now := time.Now(); !going || settled != nil || now.Sub(told) >= due || len(r.units) >= r.most || r.noted() {
			told = now
			r.keep(now)
			r.tell(r.take())
		}
		if settled != nil {
			close(settled)
		}
	}
}

// settle has Run keep and tell what is counted so far, and waits for that: who looks at a sale wants to see the last
// seconds too.
func (r *Recorder) settle(ctx context.Context) {
	if r == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	settled := make(chan struct{})
	select {
	case r.asked <- settled:
	case <-r.ended:
		return
	case <-ctx.Done():
		return
	}
	select {
	case <-settled:
	case <-ctx.Done():
	}
}

// Wait waits until Run has ended.
func (r *Recorder) Wait() { <-r.ended }

// noted reports whether somebody has done something: that must not be lost.
func (r *Recorder) noted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.notes) > 0
}

// take gives what was answered and noted since the last time.
func (r *Recorder) take() *Memo {
	r.mu.Lock()
	answers, notes, uses := r.answers, r.notes, r.uses
	r.answers, r.notes, r.uses, r.count = make(map[answer]*int64), nil, nil, nil
	r.mu.Unlock()
	series := make([]Series, 0, len(answers))
	for a, n := range answers {
		series = append(series, Series{Key{a.sku, r.cfg.Self}, []Row{{At: a.at, Answers: answersOf(a.code, *n)}}})
	}
	series = joined(series)
	for i := range series {
		series[i].Rows = reduce(series[i].Rows, time.Second) // a row has all codes of its second
	}
	return &Memo{Rows: series, Notes: notes, Uses: uses}
}

// rowAt gives the row of a place, a new one if there is none.
func rowAt(rows map[place]*Row, at place) *Row {
	row := rows[at]
	if row == nil {
		row = new(Row)
		rows[at] = row
	}
	return row
}

// seriesOf gives rows by what they are about.
func seriesOf(rows map[place]*Row) []Series {
	series := make([]Series, 0, len(rows))
	for at, row := range rows {
		row.At = at.at
		series = append(series, Series{at.Key, []Row{*row}})
	}
	return joined(series)
}

// follow counts what has happened in the shards since the last time.
func (r *Recorder) follow() {
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	for shard := range r.cfg.Shards {
		source := strconv.Itoa(shard)
		at, known := r.places[source]
		if !known {
			at = r.cfg.Store.Place(source)
		}
		touched := make(map[string]place)
		var last place // of the last events: in a sale the next is mostly of the same
		var sum Row
		next := func(to place) {
			if last.SKU != "" {
				rowAt(r.units, last).add(&sum)
				if _, known := touched[last.SKU]; known || len(touched) < maxStocks {
					touched[last.SKU] = last
				}
			}
			last, sum = to, Row{}
		}
		for len(r.units) < r.most {
			answer, err := r.cfg.Node.Events(ctx, shardrpc.EventsRequest{Shard: allocator.ShardID(shard), From: at}, func(entries []byte) error {
				for m := range events.UnitChanges(entries) {
					if at := second(int64(m.At/1000), len(r.units)); last.at != at || last.SKU != string(m.SKU) {
						next(place{Key{string(m.SKU), source}, at})
					}
					sum.count(&m)
				}
				return nil
			})
			if err != nil || answer.Reason != shardrpc.ReasonNone || answer.Next == at {
				break
			}
			at = answer.Next // If events are gone, this is the oldest position that is retained.
			r.places[source] = at
		}
		next(place{})
		r.look(ctx, allocator.ShardID(shard), touched)
	}
}

// watch notes which nodes go and come. The first of those that are there does so for all.
func (r *Recorder) watch() {
	first := true
	var news []Note
	for id, node := range r.cfg.Nodes() {
		other, ok := node.(interface{ Down() time.Time })
		if !ok {
			continue // it is this one
		}
		down := other.Down()
		was, known := r.there[id]
		r.there[id] = down.IsZero()
		first = first && (!down.IsZero() || r.cfg.Self < string(id))
		n := Note{Op: "node_up", At: time.Now().UnixMilli(), Target: map[string]string{"node": string(id)}}
		if !down.IsZero() {
			n.Op, n.At = "node_down", down.UnixMilli()
		}
		if n.ID = n.Op + " " + string(id); known && was != r.there[id] {
			news = append(news, n)
		}
	}
	for _, n := range news {
		if first {
			r.Note(n)
		}
	}
}

// look reads what a shard has of the SKUs that have changed, if it is led here.
func (r *Recorder) look(ctx context.Context, shard allocator.ShardID, touched map[string]place) {
	if len(touched) == 0 {
		return
	}
	var skus []allocator.SKU
	for sku := range touched {
		skus = append(skus, allocator.SKU(sku))
	}
	answers, err := r.cfg.Node.Buckets(ctx, shardrpc.BucketsRequest{SKU: skus[0], More: skus[1:], Shards: []allocator.ShardID{shard}})
	if err != nil || len(answers) != 1 || answers[0].Report == nil {
		return // another node leads it
	}
	for i, b := range append([]allocator.BucketReport{*answers[0].Report}, answers[0].Levels...) {
		now := &Stock{Held: int64(b.Reserved), Sold: int64(b.Committed)}
		if b.Anchor {
			now.OnHand = int64(b.Stocked() - b.Elsewhere - b.Short)
		}
		r.units[touched[string(skus[i])]].Stock = now
	}
}

// keep writes what was counted here to the disk.
func (r *Recorder) keep(now time.Time) {
	if r.cfg.Store == nil {
		return
	}
	err := r.cfg.Store.Keep(&Memo{Rows: seriesOf(r.units)}, r.places)
	if err == nil {
		err = r.cfg.Store.Tidy(now)
	}
	if err != nil {
		r.cfg.Log.Warn("failed to save recent sales history", "error", err)
	}
	clear(r.units)
}
