package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/jargon"
	"stockade/router/problems"
)

// messageFields has the names of the fields that can contain a message.
var messageFields = []string{"detail", "warning", "divergence", "old_waitlist"}

func hasMessageField(body []byte) bool {
	return slices.ContainsFunc(messageFields, func(name string) bool { return bytes.Contains(body, []byte(`"`+name+`":"`)) })
}

// checkSummaries checks the messages in a response. On the admin port, every problem has a summary, and no summary,
// objection, warning or reason has the API's terms. On the data port, no problem has a summary.
func checkSummaries(t testing.TB, isDataPort bool, a *testResponse) {
	t.Helper()
	if !strings.Contains(a.Header.Get(headerContentType), "json") || !hasMessageField(a.body) {
		return
	}
	for documents := json.NewDecoder(bytes.NewReader(a.body)); ; {
		var document any
		if documents.Decode(&document) != nil {
			return
		}
		checkMessagesIn(t, isDataPort, document)
	}
}

func checkMessagesIn(t testing.TB, isDataPort bool, value any) {
	t.Helper()
	if items, isList := value.([]any); isList {
		for _, item := range items {
			checkMessagesIn(t, isDataPort, item)
		}
	}
	object, _ := value.(map[string]any)
	typeURI, _ := object["type"].(string)
	isProblem := strings.HasPrefix(typeURI, "/problems/")
	if isProblem {
		checkSummaryOfProblem(t, isDataPort, object)
	}
	for name, member := range object {
		text, isText := member.(string)
		switch {
		case name == "metadata" || name == "errors" || isProblem && name == "detail": // These are the user's, or for programmers.
		case !isText:
			checkMessagesIn(t, isDataPort, member)
		case !isDataPort && (name == "summary" && isProblem || slices.Contains(messageFields, name)):
			checkMessage(t, name, text)
		}
	}
}

func checkSummaryOfProblem(t testing.TB, isDataPort bool, problem map[string]any) {
	t.Helper()
	summary, hasSummary := problem["summary"].(string)
	detail, _ := problem["detail"].(string)
	if hasSummary == isDataPort {
		t.Errorf("the problem %q has a summary: %t, want one only on the admin port", detail, hasSummary)
	}
	if problem["code"] != problems.InvalidRequest && !strings.HasPrefix(detail, strings.TrimSuffix(summary, ".")) {
		t.Errorf("the detail is %q, want it to begin with the summary %q", detail, summary)
	}
}

// checkedMessages has the messages without their digits, because a large import repeats one message for every row.
var checkedMessages sync.Map

func checkMessage(t testing.TB, field, text string) {
	t.Helper()
	shape := strings.Join(strings.FieldsFunc(text, func(r rune) bool { return '0' <= r && r <= '9' }), "")
	if _, isChecked := checkedMessages.Load(shape); isChecked {
		return
	}
	if err := jargon.Check(text); err != nil {
		t.Errorf("the %s %v", field, err)
		return
	}
	checkedMessages.Store(shape, true)
}

func TestDetailAddsTheAdviceOfTheAPI(t *testing.T) {
	h := newHarness(t)
	p := h.do("PATCH", "/v1/skus/mug", `{"safety_stock":11}`).wantProblem(http.StatusConflict, "below-reserved")
	const summary = "SKU mug has too few available units for this safety stock: 11 more needed, 10 available. " +
		"Set a lower safety stock. To hold back units of a delivery, pause the SKU, restock it, set the safety stock, and resume it."
	if p.Summary != summary || p.Detail != summary+" If the request had an idempotency key, use a new key." {
		t.Errorf("got the summary %q and the detail %q, want %q, and advice on the key only in the detail", p.Summary, p.Detail, summary)
	}
}
