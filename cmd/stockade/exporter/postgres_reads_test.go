package exporter

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/router/api"
	"stockade/router/client"
)

// startReadServer returns a cluster with one node, which calls resultOf for each read, and the number of its batches.
func startReadServer(t *testing.T, resultOf func(batch int32, read api.ReadItem) api.ReadResult) (*APICluster, *atomic.Int32) {
	var batches atomic.Int32
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/reads/batch", func(w http.ResponseWriter, r *http.Request) {
		batch := batches.Add(1)
		var request api.ReadsRequest
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			t.Error(err)
		}
		var response api.ReadsAnswer
		for _, read := range request.Reads {
			response.Results = append(response.Results, resultOf(batch, read))
		}
		_ = json.NewEncoder(w).Encode(response) // The client reports a broken response.
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	c, err := client.New(client.Config{Nodes: []string{server.URL}, FixedNodes: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &APICluster{Client: c, HTTP: server.Client()}, &batches
}

func failedRead(status int, fields ...api.FieldError) api.ReadResult {
	return api.ReadResult{Status: status, Problem: &api.Problem{Status: status, Detail: http.StatusText(status), Errors: fields}}
}

func TestReservationsAreReadInBatches(t *testing.T) {
	cluster, batches := startReadServer(t, func(batch int32, read api.ReadItem) api.ReadResult {
		switch {
		case read.ID == "0":
			return failedRead(http.StatusNotFound)
		case read.ID == "1":
			return failedRead(http.StatusForbidden)
		case read.ID == "2" && batch == 1:
			return failedRead(http.StatusServiceUnavailable)
		}
		return api.ReadResult{Status: http.StatusOK, Reservation: &api.Reservation{ID: read.ID}}
	})
	var ids []string
	for i := range maxReadsPerBatch + 10 {
		ids = append(ids, fmt.Sprint(i))
	}
	states, err := cluster.Reservations(t.Context(), ids)
	if err != nil || batches.Load() != 2 {
		t.Fatalf("Reservations returned %v after %d requests, want success after 2", err, batches.Load())
	}
	if !states[0].IsMissing || states[1] != (ReservationState{}) {
		t.Errorf("the first states are %+v, want a missing reservation and a zero state", states[:2])
	}
	for i := 2; i < len(ids); i++ {
		if r := states[i].Reservation; r == nil || r.ID != ids[i] {
			t.Fatalf("state %d is %+v, want the reservation %s", i, states[i], ids[i])
		}
	}
}

func TestFailedReadDoesNotMakeAnOrderMissing(t *testing.T) {
	for want, result := range map[string]api.ReadResult{
		"Service Unavailable":       failedRead(http.StatusServiceUnavailable),
		"does not recognize the ID": failedRead(http.StatusNotFound, api.FieldAt("/reads/0/id", "is foreign")),
	} {
		cluster, _ := startReadServer(t, func(int32, api.ReadItem) api.ReadResult { return result })
		if _, err := cluster.Reservations(t.Context(), []string{"1"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Reservations returned %v, want an error with %q", err, want)
		}
	}
}
