package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// sendWithRetries sends a request to each node in turn, until a response has a status other than 429, 503 and 504.
func sendWithRetries(nodes []*proctest.Process, first int, limit time.Duration, send func(*proctest.Process) (apitest.Response, error)) (apitest.Response, error) {
	deadline := time.Now().Add(limit)
	for i := first; ; i++ {
		resp, err := send(nodes[i%len(nodes)])
		if err == nil && resp.Status != http.StatusServiceUnavailable && resp.Status != http.StatusGatewayTimeout && resp.Status != http.StatusTooManyRequests {
			return resp, nil
		}
		if time.Now().After(deadline) {
			return resp, errors.Join(fmt.Errorf("no final response within %v; last attempt: %d %s", limit, resp.Status, resp.Body), err)
		}
	}
}

// getJSON reads a resource into result. It returns its errors, so that a test that polls can try again.
func getJSON(address, path string, result any) error {
	resp, err := apitest.Call(http.MethodGet, address, path, "", nil)
	return decodeSuccess(resp, err, result)
}

// reconcileStock returns the stock reconciliation of a SKU, and fails the test unless it is balanced.
func reconcileStock(t *testing.T, at proctest.Addresses, sku string) (a api.Audit) {
	t.Helper()
	apitest.MustCall(t, http.StatusOK, http.MethodGet, at.Ops, "/v1/skus/"+sku+"/audit", "", nil).Decode(t, &a)
	if !a.Balanced {
		t.Errorf("the stock reconciliation of %s is not balanced: %v", sku, a.Problems)
	}
	return a
}
