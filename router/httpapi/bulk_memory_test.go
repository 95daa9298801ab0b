package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/router/httpapi/budget"
	"stockade/router/httpapi/xlsx"
	"stockade/router/problems"
)

// TestShortRequestsClaimTheMemoryOfTheirWork sends requests whose size says nothing about their memory to a node that has
// room for about 250 SKUs.
func TestShortRequestsClaimTheMemoryOfTheirWork(t *testing.T) {
	h := newHarness(t)
	file := "sku,qty\n"
	for i := range 300 {
		file += fmt.Sprintf("peg-%03d,1\n", i)
	}
	undo := `{"id":"` + h.importForUndo("", file).ID + `"}`
	h.admin.(*portHandler).BodyBudget = budget.New(2 << 20)

	for _, request := range [][4]string{
		{"POST", "/v1/bulk", `{"all":true,"paused":true}`, jsonType},
		{"POST", "/v1/bulk/undo", undo, jsonType},
		{"POST", "/v1/bulk/undo?dry_run=1", undo, jsonType},
		{"GET", "/v1/skus", "", csvType},
		{"GET", "/v1/skus", "", xlsx.MediaType},
	} {
		h.do(request[0], request[1], request[2], "Accept: "+request[3]).wantProblem(http.StatusServiceUnavailable, problems.Overloaded)
	}
	if paused := h.listSKUNames("filter=paused"); paused != "" {
		t.Errorf("the rejected requests have paused %q, want no SKU", paused)
	}
	for range 3 { // Each request must release its memory.
		h.postBulk("", `{"prefix":"peg-0","paused":true}`)
	}
}

// TestImportClaimsTheMetadataThatItChanges renames SKUs with long metadata, which the short rows are merged with.
func TestImportClaimsTheMetadataThatItChanges(t *testing.T) {
	h := newHarness(t)
	var created, renamed string
	for i := range 20 {
		created += fmt.Sprintf(`{"sku":"peg-%d","on_hand":1,"metadata":{"note":%q}}`+"\n", i, strings.Repeat("n", 4000))
		renamed += fmt.Sprintf("peg-%d,Peg\n", i)
	}
	h.importFile("", created)
	h.admin.(*portHandler).BodyBudget = budget.New(2 << 20)
	response := h.do("POST", "/v1/skus/import?dry_run=1&"+asPolicy, "sku,name\n"+renamed)
	response.wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	if !strings.Contains(string(response.body), "memory") {
		t.Errorf("the response is %s, want the memory as the reason", response.body)
	}
}
