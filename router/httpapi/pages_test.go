package httpapi

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
	"stockade/shard/shardrpc"
)

// TestFailures: who may try again is told when, and a bug is logged once.
func TestFailures(t *testing.T) {
	h := newHarness(t)
	h.fail = &router.Unavailable{Reason: shardrpc.ReasonNotLeader}
	a := h.do("POST", "/v1/reservations", oneDemo)
	if a.problem(http.StatusServiceUnavailable, problems.ShardUnavailable); a.Header.Get("Retry-After") != "1" || h.log.Len() > 0 {
		t.Errorf("%v, logged %s", a.Header, h.log)
	}
	h.fail = errors.New("a bug")
	h.do("POST", "/v1/reservations", oneDemo).problem(http.StatusInternalServerError, problems.Internal)
	if logged := strings.Count(h.log.String(), "level=ERROR"); logged != 1 {
		t.Errorf("%d lines in the log: %s", logged, h.log)
	}
}

// TestUnknownWithKey: with a key the same request may be sent again.
func TestUnknownWithKey(t *testing.T) {
	h := newHarness(t)
	h.fail = &router.UnknownOutcome{Shard: 1}
	for _, row := range []struct {
		target, body string
		headers      []string
		repeatable   bool
	}{
		{"/v1/reservations", oneDemo, []string{"Idempotency-Key: k"}, true},
		{"/v1/reservations", oneDemo, nil, false},
		{"/v1/reservations/" + anID + "/confirm", "", nil, true},
		{"/v1/reservations/" + anID + "/return", "", nil, false},
		{"/v1/skus/demo/adjust", `{"delta":1,"reason":"x"}`, nil, false},
		{"/v1/skus/demo/restock", `{"quantity":1}`, []string{"Idempotency-Key: k"}, true},
		{"/v1/skus/demo/pause", "", nil, true},
	} {
		p := h.do("POST", row.target, row.body, row.headers...).problem(504, problems.UnknownOutcome)
		if repeatable := !strings.Contains(p.Detail, "may apply it twice"); repeatable != row.repeatable || !p.Retryable {
			t.Errorf("%s: %s", row.target, p.Detail)
		}
	}
}

// TestPages fetches the page of every row in every form, on both ports.
func TestPages(t *testing.T) {
	for _, data := range []bool{false, true} {
		h := newHarness(t)
		if data {
			h.ops = h.data
		}
		for _, e := range problems.All() {
			var got api.Explanation
			h.do("GET", "/problems/"+e.Code, "").want(http.StatusOK).decode(&got)
			if got != e {
				t.Errorf("got %+v, want %+v", got, e)
			}
			for _, text := range []string{e.Title, e.What, e.Done, e.Retry, e.Do} {
				if len(text) < 10 {
					t.Errorf("%s: %q explains nothing", e.Code, text)
				}
			}
			page := string(h.do("GET", "/problems/"+e.Code, "", "Accept: text/html").want(http.StatusOK).body)
			if !strings.Contains(page, "<h1>") || !strings.Contains(page, e.Code) {
				t.Errorf("%s as HTML: %s", e.Code, page)
			}
		}
		var index api.Explanations
		h.do("GET", "/problems", "").want(http.StatusOK).decode(&index)
		if !slices.Equal(index.Problems, problems.All()) {
			t.Errorf("the index has %d problems", len(index.Problems))
		}
		h.do("GET", "/problems", "", "Accept: text/html").want(http.StatusOK)
		h.do("GET", "/problems/none", "").problem(http.StatusNotFound, problems.NoPath)
	}
}

// TestPageIndex follows every link of the ops port's first page for programs, and every file of the one
// for browsers.
func TestPageIndex(t *testing.T) {
	h := newHarness(t)
	var index api.Pages
	h.do("GET", "/", "").want(http.StatusOK).decode(&index)
	html := string(h.do("GET", "/", "", "Accept: text/html,*/*;q=0.8").want(http.StatusOK).body)
	for _, p := range index.Pages {
		path, _, _ := strings.Cut(p.Path, "#") // browsers do not send the fragment
		h.do("GET", path, "").want(http.StatusOK)
	}
	for _, attribute := range []string{`src="`, `href="console/`} {
		for _, rest := range strings.Split(html, attribute)[1:] {
			file, _, _ := strings.Cut(rest, `"`)
			h.do("GET", "/console/"+strings.TrimPrefix(file, "console/"), "").want(http.StatusOK)
		}
	}
	if len(index.Pages) < 5 {
		t.Errorf("it lists %v", index.Pages)
	}
}

// TestShow covers the choice of a page's form.
func TestShow(t *testing.T) {
	for accept, html := range map[string]bool{
		"": false, "*/*": false, "application/json, text/html;q=0.5, */*": false,
		"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8": true, "text/html, application/json": true,
	} {
		a := newHarness(t).do("GET", "/problems", "", "Accept: "+accept).want(http.StatusOK)
		if got := a.Header.Get(headerContentType); strings.HasPrefix(got, htmlType) != html {
			t.Errorf("%q: %s", accept, got)
		}
	}
}
