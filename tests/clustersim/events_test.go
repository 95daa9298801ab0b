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

	"stockade/internal/testutil/testseed"
	"stockade/router/api"
)

// TestEventsSurviveFailovers reads the events of a cluster under load while leaders are killed, partitioned or
// stopped, or lose power. Readers resume from their cursor on random nodes. All readers must receive the events of
// each shard exactly once and in the same order. Tables that are built from the events alone must match the
// cluster.
func TestEventsSurviveFailovers(t *testing.T) {
	seed := testseed.Seed(t)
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
		<-time.After(10 * time.Second) // Short reservations expire, and the readers receive those events.
		stop()
		reading.Wait()
		checkEventReaders(sim, readers)
	})
}

// injectLeaderFault kills, partitions, stops or powers off the leader of a random shard, depending on kind.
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
		sim.logf("%s is partitioned", h.name)
		sim.net.Isolate(h.name, true)
		<-time.After(3 * time.Second)
		sim.net.Isolate(h.name, false)
	case 2:
		sim.logf("%s is stopped", h.name)
		h.stop(sim.t)
	case 3:
		sim.logf("%s loses power", h.name)
		if err := h.losePower(h.disk.RandomCrashMode()); err != nil {
			sim.t.Error(err)
		}
	}
	<-time.After(time.Duration(rng.Int64N(int64(2 * time.Second))))
}

// eventReader reads the event stream from random hosts, and builds tables from the events. It implements
// http.ResponseWriter, so that the handler writes directly to it.
type eventReader struct {
	sim    *simulation
	cursor string
	full   bool // whether the reader asks for large events in full

	header          http.Header
	status          int
	partialLine     []byte
	mu              sync.Mutex // guards eventIDsByShard and reservations while the reader runs
	eventIDsByShard map[string][]string
	buyerIDs        []string // of all reservation events
	reservations    map[string]api.Reservation
	onHand          map[string]int64
	truncated       int // the number of truncated events
	longestLine     int
}

func (e *eventReader) resetTables() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.eventIDsByShard = map[string][]string{}
	e.reservations = map[string]api.Reservation{}
	e.onHand = map[string]int64{}
}

// receivedIDs returns the IDs of the events so far, by shard. It may be called while the reader runs.
func (e *eventReader) receivedIDs() map[string][]string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.eventIDsByShard)
}

// reservation returns a reservation as the events so far describe it. It may be called while the reader runs.
func (e *eventReader) reservation(id string) api.Reservation {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.reservations[id]
}

// follow reads events until ctx ends. It switches to a random host every few seconds, and when its host goes down.
func (e *eventReader) follow(ctx context.Context, rng *rand.Rand) {
	e.resetTables()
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
		e.header = http.Header{}
		e.status = 0
		e.partialLine = nil
		target := "http://" + h.name + "/v1/events?after=" + url.QueryEscape(e.cursor)
		if e.full {
			target += "&full=true"
		}
		request := httptest.NewRequestWithContext(readCtx, http.MethodGet, target, nil)
		handler.ServeHTTP(e, request)
		disconnect()
		if e.status == http.StatusGone {
			e.sim.t.Errorf("%s returned 410, want the stream to resume at the cursor: %s", h.name, e.partialLine)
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
		e.longestLine = max(e.longestLine, len(line))
		var event api.Event
		if err := json.Unmarshal(line, &event); err != nil {
			e.sim.t.Errorf("decoding an event failed: %v; the line is %s", err, line)
			return 0, errors.New("invalid event")
		}
		e.applyEvent(&event)
	}
	return len(b), nil
}

func (e *eventReader) applyEvent(event *api.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cursor = event.Cursor
	if r := event.Data.Reservation; r != nil && r.BuyerID != "" {
		e.buyerIDs = append(e.buyerIDs, r.BuyerID)
	}
	if event.Truncated {
		e.truncated++
	}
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

// checkEventReaders checks that the readers received the same events, and that their tables match the cluster.
func checkEventReaders(sim *simulation, readers []*eventReader) {
	reference := readers[0] // This reader started at the first event.
	for _, e := range readers {
		if len(e.eventIDsByShard) != defaultShards {
			sim.t.Errorf("a reader received events from %d shards, want all shards", len(e.eventIDsByShard))
		}
		for shard, ids := range e.eventIDsByShard {
			seen := map[string]bool{}
			for _, id := range ids {
				if seen[id] {
					sim.t.Errorf("event %s was received twice, want once", id)
				}
				seen[id] = true
			}
			n := min(len(ids), len(reference.eventIDsByShard[shard]))
			if a, b := ids[len(ids)-n:], reference.eventIDsByShard[shard][len(reference.eventIDsByShard[shard])-n:]; fmt.Sprint(a) != fmt.Sprint(b) {
				sim.t.Errorf("shard %s: two readers received different events, want the same:\n%v\n%v", shard, a, b)
			}
		}
	}
	// The extra SKU is pairBundleSKU.
	if !maps.Equal(readers[0].onHand, readers[1].onHand) || len(readers[0].onHand) != len(sim.skus)+1 {
		sim.t.Errorf("the readers have the stock tables %v and %v, want equal tables with all SKUs", readers[0].onHand, readers[1].onHand)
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
			fromAPI.Backordered, fromEvents.Backordered = nil, nil // Only the arrival of the last unit emits an event.
			fromAPI.NeverOffered = false                           // Only a read has this field.
			if fmt.Sprint(fromAPI) != fmt.Sprint(fromEvents) {
				sim.t.Errorf("the events describe the reservation as\n%+v\nbut the API returns\n%+v", fromEvents, fromAPI)
			}
			return nil
		})
	}
	sim.logf("%d reservations", len(reference.reservations))
	if len(reference.reservations) == 0 {
		sim.t.Error("the reader saw no reservations, want at least one")
	}
}
