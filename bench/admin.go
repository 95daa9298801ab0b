package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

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
	maxAdminResponseBytes = 16 << 20 // the limit on the size of a response body
	maxSKUsPerRequest     = 1000     // SKUs per import or read
	// finalPassTimeoutPerSKU is how much each SKU adds to finalSKUPassTimeout.
	finalPassTimeoutPerSKU = 10 * time.Millisecond
)

// finalSKUPassTimeout returns the time limit for a pass over all SKUs at the end of a run. Such a pass also runs after
// an interruption.
func finalSKUPassTimeout(skus int) time.Duration {
	return adminTimeout + time.Duration(skus)*finalPassTimeoutPerSKU
}

func newAdminClient(c *Config) *adminClient {
	transport := &http.Transport{TLSClientConfig: c.TLS}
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
	for part := range slices.Chunk(skus, maxSKUsPerRequest) {
		rows := csvBody("sku,on_hand,sale_ends_at\n")
		for _, sku := range part {
			rows = fmt.Appendf(rows, "%s,%d,%s\n", sku, units, end.UTC().Format(time.RFC3339))
		}
		if err := a.importSKUs(ctx, nil, rows); err != nil {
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
	return a.importSKUs(ctx, nil, csvBody(header+"\n"+row+"\n"))
}

func (a *adminClient) importSKUs(ctx context.Context, options url.Values, rows csvBody) error {
	responseBody, err := a.send(ctx, adminRequest{method: http.MethodPost, path: "/v1/skus/import?" + options.Encode(), body: rows})
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	for results := json.NewDecoder(bytes.NewReader(responseBody)); results.More(); {
		var r api.ImportResult
		if err := results.Decode(&r); err != nil {
			return fmt.Errorf("import: %w", err)
		}
		if r.Problem != nil {
			return fmt.Errorf("import %s: %d %s %s", r.SKU, r.Status, r.Problem.Code, r.Problem.Detail)
		}
	}
	return nil
}

// restock adds units to the SKUs of a run. It is idempotent, because the import identifies a delivery by its reference.
func (a *adminClient) restock(ctx context.Context, skus []string, units int64, reference string) error {
	options := url.Values{"delivery": {reference}}
	for part := range slices.Chunk(skus, maxSKUsPerRequest) {
		rows := csvBody("sku,quantity\n")
		for _, sku := range part {
			rows = fmt.Appendf(rows, "%s,%d\n", sku, units)
		}
		if err := a.importSKUs(ctx, options, rows); err != nil {
			return err
		}
	}
	return nil
}

// removeAvailableStock removes the available units of the SKUs, which would otherwise dwarf the real stock in the
// cluster's totals. It ignores errors, which leave the stock in place.
func (a *adminClient) removeAvailableStock(skus []string) {
	ctx, cancel := context.WithTimeout(context.Background(), finalSKUPassTimeout(len(skus)))
	defer cancel()
	options := url.Values{"existing": {"count"}, "booked": {"now"}, "shipped": {"none"}}
	for part := range slices.Chunk(skus, maxSKUsPerRequest) {
		existing, err := a.getSKUs(ctx, part)
		if err != nil || len(existing) == 0 {
			continue
		}
		rows := csvBody("sku,on_hand\n")
		for i := range existing {
			sku := &existing[i]
			rows = fmt.Appendf(rows, "%s,%d\n", sku.SKU, sku.Reserved+sku.Committed)
		}
		_ = a.importSKUs(ctx, options, rows)
	}
}

// getSKUs returns those of up to maxSKUsPerRequest SKUs that exist, in the given order. The read is linearizable.
func (a *adminClient) getSKUs(ctx context.Context, skus []string) ([]api.SKU, error) {
	var list api.SKUList
	err := a.do(ctx, adminRequest{method: http.MethodPost, path: "/v1/stock?consistency=strong", body: api.AvailabilityRequest{SKUs: skus}, result: &list})
	return list.Data, err
}

// getAudits returns the stock levels of each SKU, and whether they are balanced.
func (a *adminClient) getAudits(ctx context.Context, skus []string) ([]api.Audit, error) {
	all := make([]api.Audit, 0, len(skus))
	for part := range slices.Chunk(skus, maxSKUsPerRequest) {
		existing, err := a.getSKUs(ctx, part)
		if err != nil {
			return nil, err
		}
		var summary api.AuditSummary
		err = a.do(ctx, adminRequest{method: http.MethodPost, path: "/v1/stock/audit", body: api.AvailabilityRequest{SKUs: part}, result: &summary})
		if err != nil {
			return nil, err
		}
		if len(existing) != len(part) || summary.Balanced+len(summary.Unbalanced) != len(part) {
			return nil, errors.New("some SKUs of the run no longer exist")
		}
		isUnbalanced := make(map[string]bool)
		for i := range summary.Unbalanced {
			isUnbalanced[summary.Unbalanced[i].SKU] = true
		}
		for i := range existing {
			sku := &existing[i]
			all = append(all, api.Audit{SKU: sku.SKU, Balanced: !isUnbalanced[sku.SKU], Sums: sku.Sums})
		}
	}
	return all, nil
}

func skuPath(sku, suffix string) string { return "/v1/skus/" + api.SKUSegment(sku) + suffix }

// csvBody is a request body in CSV format.
type csvBody []byte

// adminRequest describes one request to the admin port.
type adminRequest struct {
	method, path string
	body         any // A csvBody, a value to encode as JSON, or nil.
	result       any // The value to decode the response into, or nil.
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
	}
	if _, isBatchRead := c.body.(api.AvailabilityRequest); isTable || isBatchRead {
		req.Header.Set("X-Timeout-Ms", strconv.FormatInt(adminTimeout.Milliseconds(), 10))
	}
	if a.token != "" {
		req.Header.Set("Authorization", "Bearer "+a.token)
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
		return nil, fmt.Errorf("%s %s %s", res.Status, p.Code, p.Detail)
	}
	return responseBody, nil
}
