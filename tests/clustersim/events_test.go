package clustersim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
)

// TestEvents follows the events of a cluster that sells while leaders are killed, cut off and stopped,
// and nodes lose their power. Readers go on where they were, at any other node. All get the same events of each
// shard, in the same order, each once; and tables that are kept by the events alone equal what the
// cluster answers.
func TestEvents(t *testing.T) {
	seed := number(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestEvents$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(*run) {}, func(r *run, d *rand.Rand) {
		readers := []*eventReader{{r: r, after: "0"}, {r: r, after: "0"}, {r: r}}
		ctx, stop := context.WithCancel(context.Background())
		defer stop()
		var reading sync.WaitGroup
		for i, e := range readers {
			draws := rand.New(rand.NewPCG(seed, uint64(i)))
			reading.Go(func() { e.follow(ctx, draws) })
		}
		for i := range 6 {
			r.disturbLeader(d, i)
			r.revive()
			r.progress()
		}
		r.over.Store(true)
		r.busy.Wait()
		<-time.After(10 * time.Second) // what is held for a short time expires, and readers hear of it
		stop()
		reading.Wait()
		judgeEvents(r, readers)
	})
}

// disturbLeader does something to the leader of a shard.
func (r *run) disturbLeader(d *rand.Rand, what int) {
	r.whole()
	h := r.leads(d.IntN(shards))
	switch what % 4 {
	case 0:
		r.note("%s is killed", h.name)
		if err := h.kill(); err != nil {
			r.t.Error(err)
		}
	case 1:
		r.note("%s is cut off", h.name)
		r.net.Isolate(h.name, true)
		<-time.After(3 * time.Second)
		r.net.Isolate(h.name, false)
	case 2:
		r.note("%s is stopped", h.name)
		h.stop(r.t)
	case 3:
		r.note("%s loses its power", h.name)
		if err := h.crash(h.disk.Draw()); err != nil {
			r.t.Error(err)
		}
	}
	<-time.After(time.Duration(d.Int64N(int64(2 * time.Second))))
}

// eventReader reads from one host after the other, and keeps tables. It is an http.ResponseWriter.
type eventReader struct {
	r     *run
	after string

	header       http.Header
	status       int
	part         []byte // of a line
	order        map[string][]string
	reservations map[string]api.Reservation
	onHand       map[string]int64
}

// follow reads until ctx ends. It leaves a host now and then.
func (e *eventReader) follow(ctx context.Context, d *rand.Rand) {
	e.order, e.reservations, e.onHand = map[string][]string{}, map[string]api.Reservation{}, map[string]int64{}
	for ctx.Err() == nil {
		h := e.r.hosts[d.IntN(len(e.r.hosts))]
		h.mu.Lock()
		handler, down := h.data, h.down
		h.mu.Unlock()
		if handler == nil {
			<-time.After(50 * time.Millisecond)
			continue
		}
		reading, leave := context.WithTimeout(ctx, time.Second+time.Duration(d.Int64N(int64(5*time.Second))))
		go func() {
			select {
			case <-down:
				leave()
			case <-reading.Done():
			}
		}()
		e.header, e.status, e.part = http.Header{}, 0, nil
		request := httptest.NewRequestWithContext(reading, http.MethodGet, "http://"+h.name+"/v1/events?after="+url.QueryEscape(e.after), nil)
		handler.ServeHTTP(e, request)
		leave()
		if e.status == http.StatusGone {
			e.r.t.Errorf("%s: %s", h.name, e.part)
			return
		}
	}
}

// Header implements http.ResponseWriter.
func (e *eventReader) Header() http.Header { return e.header }

// WriteHeader implements http.ResponseWriter.
func (e *eventReader) WriteHeader(status int) { e.status = status }

// Flush implements http.Flusher.
func (e *eventReader) Flush() {}

// Write implements http.ResponseWriter.
func (e *eventReader) Write(b []byte) (int, error) {
	e.part = append(e.part, b...)
	for e.status == http.StatusOK {
		line, rest, whole := bytes.Cut(e.part, []byte("\n"))
		if !whole {
			break
		}
		e.part = rest
		var event api.Event
		if err := json.Unmarshal(line, &event); err != nil {
			e.r.t.Errorf("%v: %s", err, line)
			return 0, errors.New("no event")
		}
		e.hear(&event)
	}
	return len(b), nil
}

func (e *eventReader) hear(event *api.Event) {
	e.after = event.Cursor
	if sku := event.Data.SKU; sku != nil {
		e.onHand[sku.SKU] = sku.OnHand
	}
	if r := event.Data.Reservation; r != nil && r.CreatedAt != 0 {
		e.reservations[r.ID] = *r
	}
	if event.Type == api.EventReady {
		if r, known := e.reservations[event.Data.Receipt.ID]; known {
			r.ReadyAt = event.Data.Receipt.ReadyAt
			e.reservations[r.ID] = r
		}
	}
	var cluster, shard, index, number int
	if _, err := fmt.Sscanf(event.ID, "%x-%d-%d-%d", &cluster, &shard, &index, &number); err == nil {
		name := fmt.Sprint(shard)
		e.order[name] = append(e.order[name], event.ID)
	}
}

// judgeEvents compares what the readers got.
func judgeEvents(r *run, readers []*eventReader) {
	whole := readers[0] // began before there was anything
	for _, e := range readers {
		if len(e.order) != shards {
			r.t.Errorf("a reader has events of %d shards", len(e.order))
		}
		for shard, ids := range e.order {
			seen := map[string]bool{}
			for _, id := range ids {
				if seen[id] {
					r.t.Errorf("event %s came twice", id)
				}
				seen[id] = true
			}
			n := min(len(ids), len(whole.order[shard]))
			if a, b := ids[len(ids)-n:], whole.order[shard][len(whole.order[shard])-n:]; fmt.Sprint(a) != fmt.Sprint(b) {
				r.t.Errorf("shard %s: two readers got\n%v\n%v", shard, a, b)
			}
		}
	}
	if !maps.Equal(readers[0].onHand, readers[1].onHand) || len(readers[0].onHand) != len(r.skus)+1 { // with pairOfA
		r.t.Errorf("stock: %v and %v", readers[0].onHand, readers[1].onHand)
	}
	for id, heard := range whole.reservations {
		r.eventually("reservation "+id+" is read", recovery, func() error {
			a, err := r.hosts[0].call(false, http.MethodGet, "/v1/reservations/"+id, "", nil)
			if err != nil || a.status != http.StatusOK {
				return fmt.Errorf("%d, %w", a.status, err)
			}
			var is api.Reservation
			if err := json.Unmarshal(a.body, &is); err != nil {
				return err
			}
			is.Backordered, heard.Backordered = nil, nil // only the last unit that comes has an event
			if fmt.Sprint(is) != fmt.Sprint(heard) {
				r.t.Errorf("heard %+v\n it is %+v", heard, is)
			}
			return nil
		})
	}
	r.note("%d reservations", len(whole.reservations))
	if len(whole.reservations) == 0 {
		r.t.Error("nothing was sold")
	}
}
