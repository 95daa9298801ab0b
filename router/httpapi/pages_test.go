package httpapi

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
	"stockade/shard/shardrpc"
)

// TestRetryAfterAndInternalErrorLog checks that a transient error has a Retry-After header and is not logged, and
// that an internal error is logged once.
func TestRetryAfterAndInternalErrorLog(t *testing.T) {
	h := newHarness(t)
	h.injectedErr = &router.Unavailable{Reason: shardrpc.ReasonNotLeader}
	a := h.do("POST", "/v1/reservations", reserveOneDemo)
	if a.wantProblem(http.StatusServiceUnavailable, problems.ShardUnavailable); a.Header.Get("Retry-After") != "1" || h.log.Len() > 0 {
		t.Errorf("got the headers %v and the log %q, want Retry-After: 1 and an empty log", a.Header, h.log)
	}
	h.injectedErr = errors.New("a bug")
	h.do("POST", "/v1/reservations", reserveOneDemo).wantProblem(http.StatusInternalServerError, problems.Internal)
	if logged := strings.Count(h.log.String(), "level=ERROR"); logged != 1 {
		t.Errorf("got %d error lines in the log, want 1: %s", logged, h.log)
	}
}

// TestUnknownOutcomeRetryAdvice checks that the detail warns about a retry only if the request is not idempotent.
func TestUnknownOutcomeRetryAdvice(t *testing.T) {
	h := newHarness(t)
	h.injectedErr = &router.UnknownOutcome{Shard: 1}
	for _, row := range []struct {
		target, body string
		headers      []string
		safeToRetry  bool
	}{
		{"/v1/reservations", reserveOneDemo, []string{"Idempotency-Key: k"}, true},
		{"/v1/reservations", reserveOneDemo, nil, false},
		{"/v1/reservations/" + unknownReservationID + "/confirm", "", nil, true},
		{"/v1/reservations/" + unknownReservationID + "/return", "", nil, false},
		{"/v1/skus/demo/adjust", `{"delta":1,"reason":"x"}`, nil, false},
		{"/v1/skus/demo/restock", `{"quantity":1}`, []string{"Idempotency-Key: k"}, true},
		{"/v1/skus/demo/pause", "", nil, true},
	} {
		p := h.do("POST", row.target, row.body, row.headers...).wantProblem(504, problems.UnknownOutcome)
		if safeToRetry := !strings.Contains(p.Detail, "may apply it twice"); safeToRetry != row.safeToRetry || !p.Retryable {
			t.Errorf("%s returned the detail %q, want a retryable problem that is safe to retry: %t", row.target, p.Detail, row.safeToRetry)
		}
	}
}

// TestProblemPages fetches the page of every error code as JSON and as HTML, on both ports.
func TestProblemPages(t *testing.T) {
	for _, data := range []bool{false, true} {
		h := newHarness(t)
		if data {
			h.admin = h.data
		}
		for _, e := range problems.AllExplanations() {
			var got api.Explanation
			h.do("GET", "/problems/"+e.Code, "").wantStatus(http.StatusOK).decode(&got)
			if got != e {
				t.Errorf("got %+v, want %+v", got, e)
			}
			for _, text := range []string{e.Title, e.What, e.Done, e.Retry, e.Do} {
				if len(text) < 10 {
					t.Errorf("%s: the text %q is too short, want at least 10 bytes", e.Code, text)
				}
			}
			page := string(h.do("GET", "/problems/"+e.Code, "", "Accept: text/html").wantStatus(http.StatusOK).body)
			if !strings.Contains(page, "<h1>") || !strings.Contains(page, e.Code) {
				t.Errorf("the HTML page of %s is %s, want a heading and the code", e.Code, page)
			}
		}
		var index api.Explanations
		h.do("GET", "/problems", "").wantStatus(http.StatusOK).decode(&index)
		if !slices.Equal(index.Problems, problems.AllExplanations()) {
			t.Errorf("the index has %d problems, want the %d of problems.All", len(index.Problems), len(problems.AllExplanations()))
		}
		h.do("GET", "/problems", "", "Accept: text/html").wantStatus(http.StatusOK)
		h.do("GET", "/problems/none", "").wantProblem(http.StatusNotFound, problems.PathNotFound)
	}
}

// TestPageIndex fetches every link in the JSON form of the admin port's front page, and every asset of its HTML
// form.
func TestPageIndex(t *testing.T) {
	h := newHarness(t)
	var index api.Pages
	h.do("GET", "/", "").wantStatus(http.StatusOK).decode(&index)
	html := string(h.do("GET", "/", "", "Accept: text/html,*/*;q=0.8").wantStatus(http.StatusOK).body)
	for _, p := range index.Pages {
		path, _, _ := strings.Cut(p.Path, "#") // Browsers do not send the fragment.
		h.do("GET", path, "").wantStatus(http.StatusOK)
	}
	for _, attribute := range []string{`src="`, `href="console/`} {
		for _, rest := range strings.Split(html, attribute)[1:] {
			file, _, _ := strings.Cut(rest, `"`)
			h.do("GET", "/console/"+strings.TrimPrefix(file, "console/"), "").wantStatus(http.StatusOK)
		}
	}
	if len(index.Pages) < 5 {
		t.Errorf("the front page lists %v, want at least 5 pages", index.Pages)
	}
}

// TestContentNegotiation checks that the Accept header selects between HTML and JSON.
func TestContentNegotiation(t *testing.T) {
	for accept, html := range map[string]bool{
		"": false, "*/*": false, "application/json, text/html;q=0.5, */*": false,
		"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8": true, "text/html, application/json": true,
	} {
		a := newHarness(t).do("GET", "/problems", "", "Accept: "+accept).wantStatus(http.StatusOK)
		if got := a.Header.Get(headerContentType); strings.HasPrefix(got, htmlType) != html {
			t.Errorf("Accept: %q returned the type %s, want HTML: %t", accept, got, html)
		}
	}
}
