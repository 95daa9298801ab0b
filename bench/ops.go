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

// opsPort is a client of the cluster's administration API, for the preparation
// and the proof.
type opsPort struct {
	base  string
	token string // "": none
	http  *http.Client
}

const (
	opsTimeout  = 30 * time.Second
	opsParallel = 16       // concurrent requests, for runs with many SKUs
	maxDocument = 16 << 20 // of an answer
	maxImport   = 1000     // SKUs in a request
	// skuTime is what each of many SKUs may add to the audits at the end.
	skuTime = 10 * time.Millisecond
)

// patience limits what is asked for each SKU at the end of a run, even after an interruption.
func patience(skus int) time.Duration { return opsTimeout + time.Duration(skus)*skuTime }

func newOpsPort(c *Config) *opsPort {
	transport := &http.Transport{MaxIdleConnsPerHost: opsParallel, TLSClientConfig: c.TLS}
	return &opsPort{base: c.Ops, token: c.Token, http: &http.Client{Timeout: opsTimeout, Transport: transport}}
}

func (o *opsPort) close() { o.http.CloseIdleConnections() }

// cluster returns the state of the cluster.
func (o *opsPort) cluster(ctx context.Context) (c api.Cluster, err error) {
	return c, o.do(ctx, call{method: http.MethodGet, path: "/v1/cluster", into: &c})
}

// create creates the SKUs of a run, many in a request: one by one 20,000 take minutes. Their sale ends by itself.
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
			method: http.MethodPost, path: skuPath(skus[i], "/restock"), key: key, body: api.RestockRequest{Quantity: units, Reference: "benchmark"},
		})
	})
}

// empty takes away what is left of SKUs, which would dwarf all real stock in the cluster's sums. If that fails they stay as they are.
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

// each calls f concurrently for the numbers below n, and returns the first
// error.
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

// table is a body of comma-separated values.
type table []byte

// call is one request.
type call struct {
	method, path string
	key          string // "": none
	body         any    // nil: none; a table, or else what becomes JSON
	into         any    // target of the decoded answer; nil: none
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

// send returns the body of the answer to a call.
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
		return nil, errors.Unwrap(err) // the caller adds the rest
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
