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
	"time"

	"golang.org/x/sync/errgroup"

	"stockade/router/api"
)

// adminClient is a client of the cluster's admin port. It creates the SKUs of a run and reconciles their stock.
type adminClient struct {
	baseURL string
	token   string // The API token, which may be empty.
	http    *http.Client
}

const (
	adminTimeout          = 30 * time.Second
	adminConcurrency      = 16       // concurrent requests, for runs with many SKUs
	maxAdminResponseBytes = 16 << 20 // the limit on the size of a response body
	maxSKUsPerImport      = 1000     // SKUs per import request
	// finalPassTimeoutPerSKU is how much each SKU adds to finalSKUPassTimeout.
	finalPassTimeoutPerSKU = 10 * time.Millisecond
)

// finalSKUPassTimeout returns the time limit for a pass over all SKUs at the end of a run. Such a pass also runs after
// an interruption.
func finalSKUPassTimeout(skus int) time.Duration {
	return adminTimeout + time.Duration(skus)*finalPassTimeoutPerSKU
}

func newAdminClient(c *Config) *adminClient {
	transport := &http.Transport{MaxIdleConnsPerHost: adminConcurrency, TLSClientConfig: c.TLS}
	return &adminClient{baseURL: c.AdminURL, token: c.Token, http: &http.Client{Timeout: adminTimeout, Transport: transport}}
}

func (a *adminClient) close() { a.http.CloseIdleConnections() }

// getCluster returns the status of the cluster.
func (a *adminClient) getCluster(ctx context.Context) (c api.Cluster, err error) {
	return c, a.do(ctx, adminRequest{method: http.MethodGet, path: "/v1/cluster", result: &c})
}

// createSKUs creates SKUs whose sale ends at the given time. It imports them in bulk, because creating 20,000 SKUs
// individually takes minutes.
func (a *adminClient) createSKUs(ctx context.Context, skus []string, units int64, end time.Time) error {
	for part := range slices.Chunk(skus, maxSKUsPerImport) {
		rows := csvBody("sku,on_hand,sale_ends_at\n")
		for _, sku := range part {
			rows = fmt.Appendf(rows, "%s,%d,%s\n", sku, units, end.UTC().Format(time.RFC3339))
		}
		if err := a.importSKUs(ctx, rows); err != nil {
			return err
		}
	}
	return nil
}

// dropPolicy describes a SKU with a sale window and a limit of one unit per buyer.
type dropPolicy struct {
	sku        string
	units      int64
	start, end time.Time
	draw       time.Duration
}

func (a *adminClient) createDropSKU(ctx context.Context, p dropPolicy) error {
	start := p.start.UTC().Truncate(time.Millisecond).Format(time.RFC3339Nano)
	const header = "sku,on_hand,max_per_buyer,sale_starts_at,sale_ends_at,draw_seconds"
	row := fmt.Sprintf("%s,%d,1,%s,%s,%d", p.sku, p.units, start, p.end.UTC().Format(time.RFC3339), p.draw/time.Second)
	return a.importSKUs(ctx, csvBody(header+"\n"+row+"\n"))
}

func (a *adminClient) importSKUs(ctx context.Context, rows csvBody) error {
	responseBody, err := a.send(ctx, adminRequest{method: http.MethodPost, path: "/v1/skus/import", body: rows})
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	for results := json.NewDecoder(bytes.NewReader(responseBody)); results.More(); {
		var r api.ImportResult
		if err := results.Decode(&r); err != nil {
			return fmt.Errorf("import: %w", err)
		}
		if r.Problem != nil {
			return fmt.Errorf("create %s: %d %s %s", r.SKU, r.Status, r.Problem.Code, r.Problem.Detail)
		}
	}
	return nil
}

// restock adds units to the SKUs of a run. It is idempotent.
func (a *adminClient) restock(ctx context.Context, skus []string, units int64, key string) error {
	requests := newAdminGroup()
	for _, sku := range skus {
		requests.Go(func() error {
			return a.do(ctx, adminRequest{
				method:         http.MethodPost,
				path:           skuPath(sku, "/restock"),
				idempotencyKey: key,
				body:           api.RestockRequest{Quantity: units, Reference: "benchmark"},
			})
		})
	}
	return requests.Wait()
}

// removeAvailableStock removes the available units of the SKUs, which would otherwise dwarf the real stock in the
// cluster's totals. It ignores errors, which leave the stock in place.
func (a *adminClient) removeAvailableStock(skus []string) {
	ctx, cancel := context.WithTimeout(context.Background(), finalSKUPassTimeout(len(skus)))
	defer cancel()
	requests := newAdminGroup()
	for _, name := range skus {
		requests.Go(func() error {
			var sku api.SKU
			if err := a.do(ctx, adminRequest{method: http.MethodGet, path: skuPath(name, "?consistency=strong"), result: &sku}); err != nil {
				return err
			}
			adjustment := api.AdjustRequest{Delta: -(sku.Available + sku.InTransit), Reason: "benchmark"}
			return a.do(ctx, adminRequest{method: http.MethodPost, path: skuPath(name, "/adjust"), idempotencyKey: name + "-empty", body: adjustment})
		})
	}
	_ = requests.Wait()
}

func (a *adminClient) getAudits(ctx context.Context, skus []string) ([]api.Audit, error) {
	all := make([]api.Audit, len(skus))
	requests := newAdminGroup()
	for i, sku := range skus {
		requests.Go(func() error {
			return a.do(ctx, adminRequest{method: http.MethodGet, path: skuPath(sku, "/audit"), result: &all[i]})
		})
	}
	return all, requests.Wait()
}

func skuPath(sku, suffix string) string { return "/v1/skus/" + api.SKUSegment(sku) + suffix }

// newAdminGroup returns a group that sends at most adminConcurrency requests at once.
func newAdminGroup() *errgroup.Group {
	requests := new(errgroup.Group)
	requests.SetLimit(adminConcurrency)
	return requests
}

// csvBody is a request body in CSV format.
type csvBody []byte

// adminRequest describes one request to the admin port.
type adminRequest struct {
	method, path   string
	idempotencyKey string // The idempotency key, which may be empty.
	body           any    // A csvBody, a value to encode as JSON, or nil.
	result         any    // The value to decode the response into, or nil.
}

func (a *adminClient) do(ctx context.Context, c adminRequest) error {
	responseBody, err := a.send(ctx, c)
	if err == nil && c.result != nil {
		err = json.Unmarshal(responseBody, c.result)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", c.method, c.path, err)
	}
	return nil
}

// responseError is an error response of Stockade.
type responseError struct {
	status, code, detail string
}

func (e *responseError) Error() string { return e.status + " " + e.code + " " + e.detail }

// send sends a request and returns the response body. It returns an error unless the status is 2xx.
func (a *adminClient) send(ctx context.Context, c adminRequest) ([]byte, error) {
	rows, isTable := c.body.(csvBody)
	body := []byte(rows)
	if c.body != nil && !isTable {
		encoded, err := json.Marshal(c.body)
		if err != nil {
			return nil, err
		}
		body = encoded
	}
	req, err := http.NewRequestWithContext(ctx, c.method, a.baseURL+c.path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if isTable {
		req.Header.Set("Content-Type", "text/csv")
		req.Header.Set("X-Timeout-Ms", strconv.FormatInt(adminTimeout.Milliseconds(), 10))
	}
	if a.token != "" {
		req.Header.Set("Authorization", "Bearer "+a.token)
	}
	if c.idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", c.idempotencyKey)
	}
	res, err := a.http.Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // The caller adds the method and the path.
	}
	defer func() { _ = res.Body.Close() }()
	responseBody, err := io.ReadAll(io.LimitReader(res.Body, maxAdminResponseBytes))
	if err != nil {
		return nil, err
	}
	if res.StatusCode/100 != 2 {
		var p api.Problem
		if json.Unmarshal(responseBody, &p) != nil {
			return nil, fmt.Errorf("%s: %.200q", res.Status, bytes.TrimSpace(responseBody))
		}
		return nil, &responseError{status: res.Status, code: p.Code, detail: p.Detail}
	}
	return responseBody, nil
}
