package bench

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
)

// fakeCluster serves the data and admin APIs of a cluster, with one bucket per SKU. It can simulate each fault that
// the stock verification must detect.
type fakeCluster struct {
	*httptest.Server
	fault string // "oversell", "forget", "duplicate", "strand", "unbalanced" or ""

	mu               sync.Mutex
	skus             map[string]*api.Audit
	keys             map[string]*api.Reservation
	byID             map[string]*api.Reservation
	reservationCount int
	minTimeout       time.Duration // The shortest timeout of any request so far, or 0.
	stall            chan struct{} // If set, single reserve requests block until it is closed.
}

func newFakeCluster(t *testing.T, fault string) *fakeCluster {
	f := &fakeCluster{fault: fault, skus: make(map[string]*api.Audit), keys: make(map[string]*api.Reservation), byID: make(map[string]*api.Reservation)}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/cluster", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, api.Cluster{ClusterID: "fake", Nodes: []api.Node{
			{ID: "n1", HTTP: strings.TrimPrefix(f.URL, "http://"), Alive: true, Version: "test"}, {ID: "n2", HTTP: "127.0.0.1:1"},
		}, Shards: make([]api.Shard, 2)})
	})
	mux.HandleFunc("POST /v1/skus/import", func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		rows, _ := csv.NewReader(r.Body).ReadAll()
		for i, row := range rows[1:] {
			sku := row[0]
			units, _ := strconv.ParseInt(row[1], 10, 64)
			f.skus[sku] = &api.Audit{SKU: sku, Balanced: fault != "unbalanced", Sums: api.Sums{OnHand: units, Available: units}}
			_ = json.NewEncoder(w).Encode(api.ImportResult{Line: i + 2, SKU: sku, Status: http.StatusCreated})
		}
	})
	mux.HandleFunc("POST /v1/skus/{sku}/restock", func(w http.ResponseWriter, r *http.Request) {
		var q api.RestockRequest
		if json.NewDecoder(r.Body).Decode(&q) == nil {
			f.mu.Lock()
			defer f.mu.Unlock()
			sku := f.skus[r.PathValue("sku")]
			sku.OnHand += q.Quantity
			sku.Available += q.Quantity
			writeJSON(w, http.StatusOK, struct{}{})
		}
	})
	mux.HandleFunc("GET /v1/skus/{sku}/audit", func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		writeJSON(w, http.StatusOK, f.skus[r.PathValue("sku")])
	})
	f.handleReservations(mux)
	f.Server = httptest.NewServer(mux)
	t.Cleanup(f.Close)
	return f
}

func (f *fakeCluster) handleReservations(mux *http.ServeMux) {
	mux.HandleFunc("POST /v1/reservations", func(w http.ResponseWriter, r *http.Request) {
		var q api.ReserveRequest
		if json.NewDecoder(r.Body).Decode(&q) == nil {
			f.recordTimeout(r.Header.Get("X-Timeout-Ms"))
			f.waitWhileStalled()
			a := f.reserve(r.Header.Get("Idempotency-Key"), &q)
			if a.Problem != nil {
				writeJSON(w, a.Status, a.Problem)
				return
			}
			w.Header().Set("Location", "/v1/reservations/"+a.Reservation.ID)
			writeJSON(w, a.Status, a.Reservation)
		}
	})
	mux.HandleFunc("POST /v1/reservations/batch", func(w http.ResponseWriter, r *http.Request) {
		var q api.ReserveBatchRequest
		if json.NewDecoder(r.Body).Decode(&q) == nil {
			var a api.BatchAnswer
			for i := range q.Reservations {
				a.Results = append(a.Results, f.reserve(q.Reservations[i].IdempotencyKey, &q.Reservations[i].ReserveRequest))
			}
			writeJSON(w, http.StatusOK, a)
		}
	})
	mux.HandleFunc("POST /v1/reservations/{id}/{verb}", func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		reservation := f.byID[r.PathValue("id")]
		for _, l := range reservation.Lines {
			sku := f.skus[l.SKU]
			sku.Reserved -= l.Quantity
			if r.PathValue("verb") == "confirm" {
				sku.Committed += l.Quantity
			} else {
				sku.Available += l.Quantity
			}
		}
		writeJSON(w, http.StatusOK, reservation)
	})
}

// recordTimeout updates minTimeout from the timeout header of a request.
func (f *fakeCluster) recordTimeout(timeout string) {
	ms, err := strconv.Atoi(timeout)
	f.mu.Lock()
	defer f.mu.Unlock()
	if d := time.Duration(ms) * time.Millisecond; err == nil && (f.minTimeout == 0 || d < f.minTimeout) {
		f.minTimeout = d
	}
}

func (f *fakeCluster) shortestTimeout() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.minTimeout
}

func (f *fakeCluster) waitWhileStalled() {
	f.mu.Lock()
	stall := f.stall
	f.mu.Unlock()
	if stall != nil {
		<-stall
	}
}

// reserve creates a reservation, and simulates the configured fault.
func (f *fakeCluster) reserve(key string, q *api.ReserveRequest) api.BatchResult {
	f.mu.Lock()
	defer f.mu.Unlock()
	if reservation := f.keys[key]; reservation != nil && f.fault != "duplicate" {
		return api.BatchResult{Status: http.StatusCreated, Reservation: reservation, Replayed: true}
	}
	lines := q.Lines
	if q.SKU != "" {
		lines = []api.Line{{SKU: q.SKU, Quantity: q.Quantity}}
	}
	for _, l := range lines {
		sku := f.skus[l.SKU]
		if sku == nil {
			return api.BatchResult{Status: http.StatusNotFound, Problem: &api.Problem{Type: "/problems/x", Status: http.StatusNotFound, Code: "sku-not-found"}}
		}
		if timeout := sku.Available; timeout < l.Quantity && f.fault != "oversell" || f.fault == "strand" && timeout <= 3 {
			return api.BatchResult{Status: http.StatusConflict, Problem: &api.Problem{Type: "/problems/x", Status: http.StatusConflict, Code: "insufficient-stock"}}
		}
	}
	f.reservationCount++
	for _, l := range lines {
		if sku := f.skus[l.SKU]; f.fault != "forget" || f.reservationCount%10 != 0 {
			sku.Available -= l.Quantity
			sku.Reserved += l.Quantity
		}
	}
	reservation := &api.Reservation{ID: fmt.Sprintf("r-%d", f.reservationCount), Status: api.StatusReserved, Lines: lines}
	f.keys[key], f.byID[reservation.ID] = reservation, reservation
	if q.TTLSeconds <= int64(abandonedReservationTTL/time.Second) {
		time.AfterFunc(time.Duration(q.TTLSeconds)*time.Second, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			for _, l := range lines {
				f.skus[l.SKU].Reserved -= l.Quantity
				f.skus[l.SKU].Available += l.Quantity
			}
		})
	}
	return api.BatchResult{Status: http.StatusCreated, Reservation: reservation}
}

func writeJSON(w http.ResponseWriter, status int, document any) {
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(document) // The client may have disconnected.
}

// config returns the configuration of a short run against the fake cluster.
func (f *fakeCluster) config(workload string) Config {
	c := DefaultConfig()
	c.AdminURL = f.URL
	c.Workload = workload
	c.Connections = 4
	c.Warmup = 0
	c.Duration = 300 * time.Millisecond
	c.Timeout = 30 * time.Second // This is the longest valid timeout.
	c.RetryFraction = 0.2
	c.Seed = 7
	return c
}
