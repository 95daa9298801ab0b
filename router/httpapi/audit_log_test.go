package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/shard/shardrpc"
)

// historyNode is a fake node that serves history requests from a real store.
type historyNode struct {
	shardrpc.Node
	*history.Store
}

func (k historyNode) CallSalesHistory(ctx context.Context, question []byte) ([]byte, error) {
	return k.HandleRequest(ctx, question)
}

// enableAuditLog gives the admin port an audit log.
func (h *harness) enableAuditLog() {
	store, err := history.OpenStore(h.t.TempDir(), h.admin.(*portHandler).Log)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { _ = store.Close() })
	r := history.NewRecorder(history.Config{Nodes: func() map[shardrpc.NodeID]shardrpc.Node {
		return map[shardrpc.NodeID]shardrpc.Node{"n1": historyNode{Store: store}}
	}})
	h.admin.(*portHandler).History = r
}

// TestAuditLogHasOnlyChanges checks that the audit log omits reads, dry runs, rejected requests and requests
// without effect. Paging must return each entry once.
func TestAuditLogHasOnlyChanges(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	// The request ID orders the entries of one millisecond.
	h.do("POST", "/v1/skus/demo/pause", "", "Request-Id: 1").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/demo/pause", "").wantStatus(http.StatusOK) // The SKU is already paused.
	h.do("GET", "/v1/cluster/tokens", "").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/import?dry_run=1", "sku,on_hand\nhat,5\n").wantStatus(http.StatusOK)
	// The SKU exists, so this changes nothing.
	h.do("POST", "/v1/skus/import", "sku,on_hand\ndemo,5\n").wantStatus(http.StatusOK)
	h.do("POST", "/v1/skus/none/resume", "").wantStatus(http.StatusNotFound)
	h.injectedErr = &router.Unavailable{Shard: 1}
	h.do("POST", "/v1/skus/demo/resume", "")
	h.injectedErr = nil
	h.do("POST", "/v1/skus/demo/resume", "", "Request-Id: 2").wantStatus(http.StatusOK)

	var ops []string
	for cursor := ""; len(ops) < 9; {
		var page api.Notes
		h.do("GET", "/v1/diary?limit=1"+cursor, "").wantStatus(http.StatusOK).decode(&page)
		for _, n := range page.Data {
			ops = append(ops, n.Operation+" "+n.Target["sku"])
		}
		if page.NextCursor == nil {
			break
		}
		cursor = "&cursor=" + *page.NextCursor
	}
	if !slices.Equal(ops, []string{"resume demo", "pause demo"}) {
		t.Errorf("the audit log has %q, want only the resume and the first pause", ops)
	}
	h.do("GET", "/v1/diary?cursor=x", "").wantStatus(http.StatusBadRequest)
}

// TestAuditLogWithUnknownOutcomes checks that all timed-out attempts of a request share one entry, which is marked
// as unknown. A later successful attempt gets its own entry.
func TestAuditLogWithUnknownOutcomes(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	request := 0
	restock := func(key string, err error) {
		h.injectedErr = err
		request++
		h.do("POST", "/v1/skus/demo/restock", `{"quantity":7}`, "Idempotency-Key: "+key, fmt.Sprint("Request-Id: ", request))
	}
	for _, key := range []string{"a", "a", "b", "a", "b"} {
		restock(key, &router.UnknownOutcome{Shard: 1})
	}
	restock("a", &router.Rejection{Code: allocator.CodeQuantityLimitExceeded})
	restock("b", nil)
	var page api.Notes
	h.do("GET", "/v1/diary", "").wantStatus(http.StatusOK).decode(&page)
	got := ""
	for _, n := range page.Data {
		got += fmt.Sprintf("%s %v, ", n.RequestID, n.Unknown)
	}
	if got != "7 false, 3 true, 1 true, " {
		t.Errorf("the audit log has %q, want request 7 as known, and requests 3 and 1 as unknown", got)
	}
}

// TestAuditLogFilteredBySKU checks that the entries for a SKU include imports, count batches and moves from other
// SKUs.
func TestAuditLogFilteredBySKU(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	many := "sku,on_hand\n"
	for i := range maxLoggedSKUs + 1 {
		many += fmt.Sprintf("s%03d,1\n", i)
	}
	for i, r := range [][2]string{
		{"/v1/skus/import", "sku,on_hand\nhat,5\ncup,5\n"}, {"/v1/counts/batch", `{"counts":[{"sku":"hat","idempotency_key":"k","counted":4,"booked":5}]}`},
		{"/v1/skus/demo/move", `{"to_sku":"hat","quantity":2}`}, {"/v1/skus/import", many},
	} {
		headers := []string{fmt.Sprint("Request-Id: ", i)}
		if strings.HasSuffix(r[0], "/move") {
			headers = append(headers, newKey())
		}
		h.do("POST", r[0], r[1], headers...).wantStatus(http.StatusOK)
	}
	for sku, want := range map[string]string{"hat": "210", "cup": "0", "demo": "2", "s000": "3", "s100": "3", "s101": ""} {
		var page api.Notes
		h.do("GET", "/v1/diary?sku="+sku, "").wantStatus(http.StatusOK).decode(&page)
		got := ""
		for _, n := range page.Data {
			got += n.RequestID
		}
		if got != want {
			t.Errorf("the audit log of %s has the request IDs %s, want %s", sku, got, want)
		}
	}
}

// TestAuditLogOfSKUOmitsRejectedSKUs applies and undoes a bulk change that rejects a SKU beyond the named ones.
func TestAuditLogOfSKUOmitsRejectedSKUs(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	file := "sku,on_hand\nsz-empty,0\n"
	for i := range maxLoggedSKUs + 1 {
		file += fmt.Sprintf("s%03d,5\n", i)
	}
	h.do("POST", "/v1/skus/import", file, "Request-Id: 1").wantStatus(http.StatusOK)
	h.postBulk("", `{"prefix":"s","delta":-1}`, "Idempotency-Key: k", "Request-Id: 2")
	h.postBulk("/undo", `{"id":"k"}`, "Request-Id: 3")
	for sku, want := range map[string]string{"s100": "3 2(1 rejected) 1 ", "sz-empty": "1 ", "demo": ""} {
		var page api.Notes
		h.do("GET", "/v1/diary?sku="+sku, "").wantStatus(http.StatusOK).decode(&page)
		got := ""
		for _, entry := range page.Data {
			got += entry.RequestID
			if strings.Contains(string(entry.Detail), `"refused":1`) {
				got += "(1 rejected)"
			}
			got += " "
		}
		if got != want {
			t.Errorf("the audit log of %s has the requests %q, want %q", sku, got, want)
		}
	}
}

// TestAuditLogOmitsRejectedCounts sends a batch in which one count is rejected, and a batch in which all are.
func TestAuditLogOmitsRejectedCounts(t *testing.T) {
	h := newHarness(t)
	h.createSKU("hat", 5)
	h.createSKU("cup", 5)
	const (
		countOfHat = `{"sku":"hat","idempotency_key":"k","counted":4,"booked":5}`
		countOfCup = `{"sku":"cup","idempotency_key":"k","counted":4,"booked":5}`
		reusedKey  = `{"sku":"cup","idempotency_key":"k","counted":3,"booked":5}`
	)
	h.do("POST", "/v1/counts/batch", `{"counts":[`+countOfCup+`]}`).wantStatus(http.StatusOK)
	h.enableAuditLog()
	h.do("POST", "/v1/counts/batch", `{"counts":[`+reusedKey+`,`+countOfHat+`]}`).wantStatus(http.StatusOK)
	h.do("POST", "/v1/counts/batch", `{"counts":[`+reusedKey+`]}`).wantStatus(http.StatusOK)

	const detail = `{"counts":2,"refused":1,"skus":["hat"]}`
	for query, want := range map[string]string{"": detail, "?sku=hat": `{"on_hand":4}` + detail, "?sku=cup": ""} {
		var page api.Notes
		h.do("GET", "/v1/diary"+query, "").wantStatus(http.StatusOK).decode(&page)
		got := ""
		for _, entry := range page.Data {
			got += string(entry.After) + string(entry.Detail)
		}
		if got != want {
			t.Errorf("/v1/diary%s has the new values and details %q, want %q", query, got, want)
		}
	}
}

func TestImportedRowsKeepTheirValues(t *testing.T) {
	var changed changedSKUs
	for _, row := range []api.ImportResult{
		{SKU: "new", Outcome: api.ImportCreated},
		{SKU: "counted", Outcome: api.ImportChanged, Before: 5},
		{SKU: "limited", Outcome: api.ImportChanged, Before: 5, After: 5, Rules: `{"max_per_buyer":2}`},
		{SKU: "same", Outcome: api.ImportSame},
		{SKU: "rejected", Outcome: api.ImportRefused},
	} {
		changed.addImportResult(&row, false, 0)
	}
	changed.addImportResult(&api.ImportResult{SKU: "restocked meanwhile", Outcome: api.ImportChanged, Before: 5, After: 9}, true, 0)
	changed.addImportResult(&api.ImportResult{SKU: "in a count", Outcome: api.ImportChanged, Before: 5, After: 5}, false, 3)
	var got []string
	for _, change := range changed.changes {
		got = append(got, fmt.Sprintf("%s: %s -> %s", change.SKU, string(change.Before), string(change.After)))
	}
	want := []string{
		`new:  -> {"on_hand":0}`, `counted: {"on_hand":5} -> {"on_hand":0}`, `limited:  -> {"max_per_buyer":2}`, "restocked meanwhile:  -> ",
		`in a count:  -> {"received":3}`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the changes %q, want %q", got, want)
	}
}
