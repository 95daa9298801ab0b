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

// TestEventsSurviveFailovers follows the events of a cluster that sells while leaders are killed, cut off and stopped,
// and nodes lose their power. Readers go on where they were, at any other node. All get the same events of each
// shard, in the same order, each once; and tables that are kept by the events alone equal what the
// cluster answers.
func TestEventsSurviveFailovers(t *testing.T) {
	seed := uintFromEnv(t, seedEnv, rand.Uint64())
	t.Logf("again: %s=%d go test -count=1 -run '^TestEvents$' ./tests/clustersim", seedEnv, seed)
	simulate(t, seed, func(*simulation) {}, func(sim *simulation, rng *rand.Rand) {
		readers := []*eventReader{{sim: sim, cursor: "0"}, {sim: sim, cursor: "0"}, {sim: sim}}
		ctx, stop := context.WithCancel(context.Background())
		defer stop()
		var reading sync.WaitGroup
		for i, e := range readers {
			draws := rand.New(rand.NewPCG(seed, uint64(i)))
			reading.Go(func() { e.follow(ctx, draws) })
		}
		for i := range 6 {
			sim.injectLeaderFault(rng, i)
			sim.restartStoppedNodes()
			sim.waitForProgress()
		}
		sim.stopping.Store(true)
		sim.clientsRunning.Wait()
		<-time.After(10 * time.Second) // what is held for a short time expires, and readers hear of it
		stop()
		reading.Wait()
		checkEventReaders(sim, readers)
	})
}

// injectLeaderFault does something to the leader of a shard.
func (sim *simulation) injectLeaderFault(rng *rand.Rand, kind int) {
	sim.waitUntilHealthy()
	h := sim.waitForLeader(rng.IntN(defaultShards))
	switch kind % 4 {
	case 0:
		sim.logf("%s is killed", h.name)
		if err := h.kill(); err != nil {
			sim.t.Error(err)
		}
	case 1:
		sim.logf("%s is cut off", h.name)
		sim.net.Isolate(h.name, true)
		<-time.After(3 * time.Second)
		sim.net.Isolate(h.name, false)
	case 2:
		sim.logf("%s is stopped", h.name)
		h.stop(sim.t)
	case 3:
		sim.logf("%s loses its power", h.name)
		if err := h.losePower(h.disk.Draw()); err != nil {
			sim.t.Error(err)
		}
	}
	<-time.After(time.Duration(rng.Int64N(int64(2 * time.Second))))
}

// eventReader reads from one host after the other, and keeps tables. It is an http.ResponseWriter.
type eventReader struct {
	sim    *simulation
	cursor string

	header          http.Header
	status          int
	partialLine     []byte // of a line
	eventIDsByShard map[string][]string
	reservations    map[string]api.Reservation
	onHand          map[string]int64
}

// follow reads until ctx ends. It leaves a host now and then.
func (e *eventReader) follow(ctx context.Context, rng *rand.Rand) {
	e.eventIDsByShard, e.reservations, e.onHand = map[string][]string{}, map[string]api.Reservation{}, map[string]int64{}
	for ctx.Err() == nil {
		h := e.sim.hosts[rng.IntN(len(e.sim.hosts))]
		h.mu.Lock()
		handler, down := h.dataHandler, h.down
		h.mu.Unlock()
		if handler == nil {
			<-time.After(50 * time.Millisecond)
			continue
		}
		readCtx, disconnect := context.WithTimeout(ctx, time.Second+time.Duration(rng.Int64N(int64(5*time.Second))))
		go func() {
			select {
			case <-down:
				disconnect()
			case <-readCtx.Done():
			}
		}()
		e.header, e.status, e.partialLine = http.Header{}, 0, nil
		request := httptest.NewRequestWithContext(readCtx, http.MethodGet, "http://"+h.name+"/v1/events?after="+url.QueryEscape(e.cursor), nil)
		handler.ServeHTTP(e, request)
		disconnect()
		if e.status == http.StatusGone {
			e.sim.t.Errorf("%s: %s", h.name, e.partialLine)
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
	e.partialLine = append(e.partialLine, b...)
	for e.status == http.StatusOK {
		line, rest, complete := bytes.Cut(e.partialLine, []byte("\n"))
		if !complete {
			break
		}
		e.partialLine = rest
		var event api.Event
		if err := json.Unmarshal(line, &event); err != nil {
			e.sim.t.Errorf("%v: %s", err, line)
			return 0, errors.New("no event")
		}
		e.applyEvent(&event)
	}
	return len(b), nil
}

func (e *eventReader) applyEvent(event *api.Event) {
	e.cursor = event.Cursor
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
		e.eventIDsByShard[name] = append(e.eventIDsByShard[name], event.ID)
	}
}

// checkEventReaders compares what the readers got.
func checkEventReaders(sim *simulation, readers []*eventReader) {
	reference := readers[0] // began before there was anything
	for _, e := range readers {
		if len(e.eventIDsByShard) != defaultShards {
			sim.t.Errorf("a reader has events of %d shards", len(e.eventIDsByShard))
		}
		for shard, ids := range e.eventIDsByShard {
			seen := map[string]bool{}
			for _, id := range ids {
				if seen[id] {
					sim.t.Errorf("event %s came twice", id)
				}
				seen[id] = true
			}
			n := min(len(ids), len(reference.eventIDsByShard[shard]))
			if a, b := ids[len(ids)-n:], reference.eventIDsByShard[shard][len(reference.eventIDsByShard[shard])-n:]; fmt.Sprint(a) != fmt.Sprint(b) {
				sim.t.Errorf("shard %s: two readers got\n%v\n%v", shard, a, b)
			}
		}
	}
	if !maps.Equal(readers[0].onHand, readers[1].onHand) || len(readers[0].onHand) != len(sim.skus)+1 { // with pairBundleSKU
		sim.t.Errorf("stock: %v and %v", readers[0].onHand, readers[1].onHand)
	}
	for id, fromEvents := range reference.reservations {
		sim.eventually("reservation "+id+" is read", recoveryTimeout, func() error {
			a, err := sim.hosts[0].call(false, http.MethodGet, "/v1/reservations/"+id, "", nil)
			if err != nil || a.status != http.StatusOK {
				return fmt.Errorf("%d, %w", a.status, err)
			}
			var fromAPI api.Reservation
			if err := json.Unmarshal(a.body, &fromAPI); err != nil {
				return err
			}
			fromAPI.Backordered, fromEvents.Backordered = nil, nil // only the last unit that comes has an event
			if fmt.Sprint(fromAPI) != fmt.Sprint(fromEvents) {
				sim.t.Errorf("heard %+v\n it is %+v", fromEvents, fromAPI)
			}
			return nil
		})
	}
	sim.logf("%d reservations", len(reference.reservations))
	if len(reference.reservations) == 0 {
		sim.t.Error("nothing was sold")
	}
}
