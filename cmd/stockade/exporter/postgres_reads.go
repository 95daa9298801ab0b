package exporter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

const (
	maxReadsPerBatch   = 500
	readBatchTimeoutMs = "10000"
)

// Reservations implements Cluster.
func (c *APICluster) Reservations(ctx context.Context, ids []string) ([]ReservationState, error) {
	reads := make([]api.ReadItem, len(ids))
	for i, id := range ids {
		reads[i].ID = id
	}
	results, err := c.readAll(ctx, reads)
	if err != nil {
		return nil, err
	}
	states := make([]ReservationState, len(ids))
	for i, result := range results {
		states[i] = ReservationState{Reservation: result.Reservation, IsMissing: result.Status == http.StatusNotFound}
		if states[i].IsMissing && len(result.Problem.Errors) > 0 { // See isForeignID.
			return nil, fmt.Errorf("the cluster does not recognize the ID %s: "+
				"restart the standalone routers if they were started before the restore", ids[i])
		}
	}
	return states, nil
}

// LacksSKUs implements Cluster.
func (c *APICluster) LacksSKUs(ctx context.Context, skus []string) ([]bool, error) {
	reads := make([]api.ReadItem, len(skus))
	for i, sku := range skus {
		reads[i].SKU = sku
	}
	results, err := c.readAll(ctx, reads)
	lacks := make([]bool, len(results))
	for i := range results {
		lacks[i] = results[i].Status == http.StatusNotFound
	}
	return lacks, err
}

// readAll performs reads in batches. Each result is a success, or has the status 403 or 404. readAll repeats the other reads,
// and fails when no node completes any of them.
func (c *APICluster) readAll(ctx context.Context, reads []api.ReadItem) ([]api.ReadResult, error) {
	results := make([]api.ReadResult, len(reads))
	var pending []int
	for i := range reads {
		pending = append(pending, i)
	}
	for failures := 0; len(pending) > 0; {
		batch := pending[:min(len(pending), maxReadsPerBatch)]
		unread, err := c.readBatch(ctx, reads, batch, results)
		if len(unread) < len(batch) {
			failures = 0
			pending = append(pending[len(batch):], unread...)
			continue
		}
		c.failedReads.Add(1)
		failures++
		if failures >= len(c.Client.Nodes()) {
			return nil, err
		}
	}
	return results, nil
}

// readBatch sends the reads at some indexes, and stores their results. It returns the indexes of the reads that have
// failed, with the error of one of them.
func (c *APICluster) readBatch(ctx context.Context, reads []api.ReadItem, indexes []int, results []api.ReadResult) (unread []int, err error) {
	var request api.ReadsRequest
	for _, index := range indexes {
		request.Reads = append(request.Reads, reads[index])
	}
	nodes := c.Client.Nodes()
	node := admin.New(nodes[c.failedReads.Load()%uint32(len(nodes))], c.HTTP)
	header := map[string]string{"X-Timeout-Ms": readBatchTimeoutMs}
	body, err := node.Do(ctx, admin.Request{Method: http.MethodPost, Path: "/v1/reads/batch", Header: header, Body: request})
	var response api.ReadsAnswer
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	if err == nil && len(response.Results) != len(indexes) {
		err = errors.New("the response does not have one result for each read")
	}
	if err != nil {
		return indexes, err
	}
	for i, result := range response.Results {
		results[indexes[i]] = result
		if result.Problem != nil && result.Status != http.StatusForbidden && result.Status != http.StatusNotFound {
			unread = append(unread, indexes[i])
			err = &admin.Problem{Problem: *result.Problem}
		}
	}
	return unread, err
}
