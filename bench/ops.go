package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"stockade/router/api"
)

// adminClient is a client of the cluster's admin port. It creates the SKUs of a run and reconciles their stock.
type opsPort struct {
	base  string
	token string // The API token, which may be empty.
	http  *http.Client
}

const (
	opsTimeout  = 30 * time.Second
	opsParallel = 16       // concurrent requests, for runs with many SKUs
	maxDocument = 16 << 20 // the limit on the size of a response body
	maxImport   = 1000     // SKUs per import request
	// finalTimeoutPerSKU is how much each SKU adds to finalTimeout.
	skuTime = 10 * time.Millisecond
)

// finalTimeout returns the time limit for a pass over all SKUs at the end of a run. Such a pass also runs after an
// interruption.
func patience(skus int) time.Duration { return opsTimeout + time.Duration(skus)*skuTime }

func newOpsPort(c *Config) *opsPort {
	transport := &http.Transport{MaxIdleConnsPerHost: opsParallel, TLSClientConfig: c.TLS}
	return &opsPort{base: c.Ops, token: c.Token, http: &http.Client{Timeout: opsTimeout, Transport: transport}}
}

func (o *opsPort) close() { o.http.CloseIdleConnections() }

// getCluster returns the status of the cluster.
func (o *opsPort) cluster(ctx context.Context) (c api.Cluster, err error) {
	return c, o.do(ctx, call{method: http.MethodGet, path: "/v1/cluster", into: &c})
}

// createSKUs creates SKUs whose sale ends at the given time. It imports them in bulk, because creating 20,000 SKUs
// individually takes minutes.
func (o *opsPort) create(ctx context.Context, skus []string, units int64, ends time.Time) error {
	for part := range slices.Chunk(skus, maxImport) {
		rows := table("sku,on_hand,sale_ends_at\n")
		for _, sku := range part {
			rows = fmt.Appendf(rows, "%s,%d,%s\n", sku, units, ends.UTC().Format(time.RFC3339))
		}
		answer, err := o.send(ctx, call{method: http.MethodPost, path: "/v1/skus/import", body: rows})
		if err != nil {
			return fmt.Errorf("import: %w", err)
		}
		for results := json.NewDecoder(bytes.NewReader(answer)); results.More(); {
			var r api.ImportResult
			if err := results.Decode(&r); err != nil {
				return fmt.Errorf("import: %w", err)
			}
			if r.Problem != nil {
				return fmt.Errorf("create %s: %d %s %s", r.SKU, r.Status, r.Problem.Code, r.Problem.Detail)
			}
		}
	}
	return nil
}

// restock adds units to the SKUs of a run. It is idempotent.
func (o *opsPort) restock(ctx context.Context, skus []string, units int64, key string) error {
	return each(len(skus), func(i int) error {
		return o.do(ctx, call{
			method: http.MethodPost,
			path:   skuPath(skus[i], "/restock"),
			key:    key,
			body:   api.RestockRequest{Quantity: units, Reference: "benchmark"},
		})
	})
}

// removeUnsoldStock removes the available units of the SKUs, which would otherwise dwarf the real stock in the
// cluster's totals. It ignores errors, which leave the stock in place.
func (o *opsPort) empty(skus []string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience(len(skus)))
	defer cancel()
	_ = each(len(skus), func(i int) error {
		var left api.SKU
		if err := o.do(ctx, call{method: http.MethodGet, path: skuPath(skus[i], "?consistency=strong"), into: &left}); err != nil {
			return err
		}
		gone := api.AdjustRequest{Delta: -(left.Available + left.InTransit), Reason: "benchmark"}
		return o.do(ctx, call{method: http.MethodPost, path: skuPath(skus[i], "/adjust"), key: skus[i] + "-empty", body: gone})
	})
}

func (o *opsPort) audits(ctx context.Context, skus []string) ([]api.Audit, error) {
	all := make([]api.Audit, len(skus))
	return all, each(len(skus), func(i int) error {
		return o.do(ctx, call{method: http.MethodGet, path: skuPath(skus[i], "/audit"), into: &all[i]})
	})
}

func skuPath(sku, more string) string { return "/v1/skus/" + api.SKUSegment(sku) + more }

// forEachParallel calls f concurrently for each number from 0 to n-1, and returns the first error.
func each(n int, f func(i int) error) error {
	var mu sync.Mutex
	var wait sync.WaitGroup
	var first error
	places := make(chan struct{}, opsParallel)
	for i := range n {
		places <- struct{}{}
		wait.Go(func() {
			defer func() { <-places }()
			if err := f(i); err != nil {
				mu.Lock()
				defer mu.Unlock()
				if first == nil {
					first = err
				}
			}
		})
	}
	wait.Wait()
	return first
}

// csvBody is a request body in CSV format.
type table []byte

// adminRequest describes one request to the admin port.
type call struct {
	method, path string
	key          string // The idempotency key, which may be empty.
	body         any    // A csvBody, a value to encode as JSON, or nil.
	into         any    // The value to decode the response into, or nil.
}

func (o *opsPort) do(ctx context.Context, c call) error {
	answer, err := o.send(ctx, c)
	if err == nil && c.into != nil {
		err = json.Unmarshal(answer, c.into)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", c.method, c.path, err)
	}
	return nil
}

// send sends a request and returns the response body. It returns an error unless the status is 2xx.
func (o *opsPort) send(ctx context.Context, c call) ([]byte, error) {
	rows, isTable := c.body.(table)
	body := []byte(rows)
	if c.body != nil && !isTable {
		encoded, err := json.Marshal(c.body)
		if err != nil {
			return nil, err
		}
		body = encoded
	}
	req, err := http.NewRequestWithContext(ctx, c.method, o.base+c.path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if isTable {
		req.Header.Set("Content-Type", "text/csv")
		req.Header.Set("X-Timeout-Ms", strconv.FormatInt(opsTimeout.Milliseconds(), 10))
	}
	if o.token != "" {
		req.Header.Set("Authorization", "Bearer "+o.token)
	}
	if c.key != "" {
		req.Header.Set("Idempotency-Key", c.key)
	}
	res, err := o.http.Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // The caller adds the method and the path.
	}
	defer func() { _ = res.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(res.Body, maxDocument))
	if err != nil {
		return nil, err
	}
	if res.StatusCode/100 != 2 {
		var p api.Problem
		if json.Unmarshal(answer, &p) != nil {
			return nil, fmt.Errorf("%s: %.200q", res.Status, bytes.TrimSpace(answer))
		}
		return nil, fmt.Errorf("%s %s %s", res.Status, p.Code, p.Detail)
	}
	return answer, nil
}
