package client_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	"stockade/router/api"
)

// fakeServer implements a small part of the API, for the examples.
type fakeServer struct {
	*httptest.Server
	mu           sync.Mutex
	stock        map[string]int64
	reservations map[string]*api.Reservation // by idempotency key and by ID
}

func newFakeServer(stock map[string]int64) *fakeServer {
	s := &fakeServer{stock: stock, reservations: make(map[string]*api.Reservation)}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/reservations", func(w http.ResponseWriter, r *http.Request) {
		var q api.ReserveRequest
		if json.NewDecoder(r.Body).Decode(&q) == nil {
			a := s.reserve(r.Header.Get("Idempotency-Key"), &q)
			writeResult(w, a.Status, a)
		}
	})
	mux.HandleFunc("POST /v1/reservations/batch", func(w http.ResponseWriter, r *http.Request) {
		var q api.ReserveBatchRequest
		var a api.BatchAnswer
		if json.NewDecoder(r.Body).Decode(&q) == nil {
			for i := range q.Reservations {
				a.Results = append(a.Results, s.reserve(q.Reservations[i].IdempotencyKey, &q.Reservations[i].ReserveRequest))
			}
			writeResult(w, http.StatusOK, api.BatchResult{}, a)
		}
	})
	mux.HandleFunc("POST /v1/reservations/{id}/confirm", func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		reservation := s.reservations[r.PathValue("id")]
		reservation.Status = api.StatusConfirmed
		writeResult(w, http.StatusOK, api.BatchResult{Reservation: reservation})
	})
	mux.HandleFunc("GET /v1/nodes", func(w http.ResponseWriter, r *http.Request) {
		writeResult(w, http.StatusOK, api.BatchResult{}, api.NodeList{ClusterID: "shop", Nodes: []api.NodeAddress{
			{ID: "n1", HTTP: strings.TrimPrefix(s.URL, "http://"), Alive: true},
		}})
	})
	s.Server = httptest.NewServer(mux)
	return s
}

func (s *fakeServer) reserve(key string, q *api.ReserveRequest) api.BatchResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r, isRetry := s.reservations[key]; isRetry {
		return api.BatchResult{Status: http.StatusCreated, Reservation: r}
	}
	if left := s.stock[q.SKU]; left < q.Quantity {
		return api.BatchResult{Status: http.StatusConflict, Problem: &api.Problem{
			Status: http.StatusConflict, Code: "insufficient-stock", SKU: q.SKU, Available: &left,
		}}
	}
	s.stock[q.SKU] -= q.Quantity
	id := fmt.Sprintf("r-%d", len(s.reservations)/2+1)
	r := &api.Reservation{ID: id, Status: api.StatusReserved, Lines: []api.Line{{SKU: q.SKU, Quantity: q.Quantity}}}
	s.reservations[key], s.reservations[id] = r, r
	return api.BatchResult{Status: http.StatusCreated, Reservation: r}
}

// writeResult writes the reservation or the problem of a result. If another document is given, it writes that
// instead.
func writeResult(w http.ResponseWriter, status int, r api.BatchResult, other ...any) {
	var document any = r.Reservation
	if r.Problem != nil {
		document = r.Problem
	}
	if len(other) > 0 {
		document = other[0]
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(document) // The client may have disconnected.
}
