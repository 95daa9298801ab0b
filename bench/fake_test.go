package bench

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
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
	fault string // "oversell", "forget", "duplicate", "strand", "unbalanced", "no drop" or ""

	mu               sync.Mutex
	skus             map[string]*api.Audit
	keys             map[string]*api.Reservation
	byID             map[string]*api.Reservation
	reservationCount int
	minTimeout       time.Duration // The shortest timeout of any request so far, or 0.
	longestTTL       time.Duration // The longest TTL of any reservation so far.
	followUps        []time.Time   // The arrivals of single confirmations and cancellations.
	stall            chan struct{} // If set, single reserve requests block until it is closed.
}

func newFakeCluster(t *testing.T, fault string) *fakeCluster {
	f := &fakeCluster{fault: fault, skus: make(map[string]*api.Audit), keys: make(map[string]*api.Reservation), byID: make(map[string]*api.Reservation)}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/cluster", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, api.Cluster{ClusterID: "fake", Nodes: []api.Node{
			{ID: "n1", HTTP: strings.TrimPrefix(f.URL, "http://"), Alive: true, Version: "test"}, {ID: "n2", HTTP: "127.0.0.1:1"},
		}, Shards: []api.Shard{{Shard: 0}, {Shard: 1, Idle: true}}})
	})
	mux.HandleFunc("POST /v1/skus/import", func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		rows, _ := csv.NewReader(r.Body).ReadAll()
		if fault == "no drop" && slices.Contains(rows[0], "max_per_buyer") {
			writeJSON(w, http.StatusServiceUnavailable, api.Problem{Code: "memory-full"})
			return
		}
		for i, row := range rows[1:] {
			sku := row[0]
			units, _ := strconv.ParseInt(row[1], 10, 64)
			switch query := r.URL.Query(); {
			case query.Get("existing") == "count":
				units -= f.skus[sku].OnHand
			case !query.Has("delivery"):
				f.skus[sku] = &api.Audit{SKU: sku, Balanced: fault != "unbalanced"}
			}
			f.skus[sku].OnHand += units
			f.skus[sku].Available += units
			_ = json.NewEncoder(w).Encode(api.ImportResult{Line: i + 2, SKU: sku, Status: http.StatusCreated})
		}
	})
	mux.HandleFunc("POST /v1/stock", func(w http.ResponseWriter, r *http.Request) {
		var list api.SKUList
		for _, sku := range f.requestedSKUs(r) {
			list.Data = append(list.Data, api.SKU{SKU: sku.SKU, Sums: sku.Sums})
		}
		writeJSON(w, http.StatusOK, list)
	})
	mux.HandleFunc("POST /v1/stock/audit", func(w http.ResponseWriter, r *http.Request) {
		var summary api.AuditSummary
		for _, sku := range f.requestedSKUs(r) {
			if sku.Balanced {
				summary.Balanced++
			} else {
				summary.Unbalanced = append(summary.Unbalanced, sku)
			}
		}
		writeJSON(w, http.StatusOK, summary)
	})
	f.handleReservations(mux)
	f.handleCleanup(mux)
	f.Server = httptest.NewServer(mux)
	t.Cleanup(f.Close)
	return f
}

// requestedSKUs returns copies of the existing SKUs that the body of a request names.
func (f *fakeCluster) requestedSKUs(r *http.Request) (found []api.Audit) {
	var q api.AvailabilityRequest
	_ = json.NewDecoder(r.Body).Decode(&q)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range q.SKUs {
		if sku := f.skus[name]; sku != nil {
			found = append(found, *sku)
		}
	}
	return found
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
		f.followUps = append(f.followUps, time.Now())
		reservation := f.byID[r.PathValue("id")]
		f.act(reservation, api.ActionOp(r.PathValue("verb")))
		writeJSON(w, http.StatusOK, reservation)
	})
}

// act confirms, cancels or returns a reservation. It returns false if the reservation is in the wrong state.
func (f *fakeCluster) act(reservation *api.Reservation, op api.ActionOp) bool {
	if reservation.Status == api.StatusCanceled || (op == api.ActionReturn) != (reservation.Status == api.StatusConfirmed) {
		return false
	}
	for _, l := range reservation.Lines {
		sku := f.skus[l.SKU]
		switch op {
		case api.ActionConfirm:
			reservation.Status = api.StatusConfirmed
			sku.Reserved -= l.Quantity
			sku.Committed += l.Quantity
		case api.ActionCancel:
			reservation.Status = api.StatusCanceled
			sku.Reserved -= l.Quantity
			sku.Available += l.Quantity
		default:
			sku.Committed -= l.Quantity
			sku.Available += l.Quantity
		}
	}
	return true
}

// handleCleanup serves the requests with which a rehearsal removes its data.
func (f *fakeCluster) handleCleanup(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/skus/{sku}/reservations", func(w http.ResponseWriter, r *http.Request) {
		const pageSize = 3
		f.mu.Lock()
		defer f.mu.Unlock()
		var page api.ReservationPage
		for _, id := range slices.Sorted(maps.Keys(f.byID)) {
			reservation := f.byID[id]
			if id <= r.FormValue("cursor") || reservation.Status != api.StatusReserved || reservation.Lines[0].SKU != r.PathValue("sku") {
				continue
			}
			page.Data = append(page.Data, *reservation)
			if len(page.Data) == pageSize {
				page.NextCursor = &id
				break
			}
		}
		writeJSON(w, http.StatusOK, page)
	})
	mux.HandleFunc("POST /v1/actions/batch", func(w http.ResponseWriter, r *http.Request) {
		var q api.ActionsRequest
		_ = json.NewDecoder(r.Body).Decode(&q)
		f.mu.Lock()
		defer f.mu.Unlock()
		var response api.BatchAnswer
		for _, action := range q.Actions {
			status := http.StatusConflict
			if f.act(f.byID[action.ID], action.Op) {
				status = http.StatusOK
			}
			response.Results = append(response.Results, api.BatchResult{Status: status})
		}
		writeJSON(w, http.StatusOK, response)
	})
	mux.HandleFunc("POST /v1/bulk", func(w http.ResponseWriter, r *http.Request) {
		var q api.BulkRequest
		_ = json.NewDecoder(r.Body).Decode(&q)
		f.mu.Lock()
		defer f.mu.Unlock()
		var result api.BulkResult
		for _, sku := range q.SKUs {
			if q.Delete && f.skus[sku].Reserved > 0 {
				result.Reasons = append(result.Reasons, api.BulkReason{SKU: sku, Code: "below-reserved"})
			} else if q.Delete {
				delete(f.skus, sku)
			}
		}
		writeJSON(w, http.StatusOK, result)
	})
}

func (f *fakeCluster) skuNames() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.skus))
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
	f.longestTTL = max(f.longestTTL, time.Duration(q.TTLSeconds)*time.Second)
	for _, l := range lines {
		if sku := f.skus[l.SKU]; f.fault != "forget" || f.reservationCount%10 != 0 {
			sku.Available -= l.Quantity
			sku.Reserved += l.Quantity
		}
	}
	reservation := &api.Reservation{ID: fmt.Sprintf("r-%d", f.reservationCount), Status: api.StatusReserved, Lines: lines, BuyerID: q.BuyerID}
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
