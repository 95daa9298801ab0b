package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/router/problems"
)

func TestIsLocalHost(t *testing.T) {
	for want, hosts := range map[bool]string{
		true:  "127.0.0.1:8401 10.0.0.1 [::1]:8401 [::ffff:127.0.0.1] localhost:8401 localhost. stockade Shop.LOCALHOST host.docker.internal:8401",
		false: "page.example page.example.:8401 127.0.0.1.page.example localhost.page.example page.notinternal",
	} {
		for host := range strings.FieldsSeq(hosts) {
			if got := isLocalHost(host); got != want {
				t.Errorf("isLocalHost(%q) returned %v, want %v", host, got, want)
			}
		}
	}
}

// isHostRejected sends a request for a foreign host name, and reports whether it was rejected for that name.
func (h *harness) isHostRejected(method, path, body string, headers ...string) bool {
	r := newRequest(method, path, body, headers...)
	r.Host = "page.example:8401"
	handler := h.admin
	if isForDataPort(r) {
		handler = h.data
	}
	port := handler.(*portHandler)
	port.ReliesOnLoopback = true
	defer func() { port.ReliesOnLoopback = false }()
	a := h.send(r)
	return a.StatusCode == http.StatusForbidden && strings.Contains(string(a.body), problems.CrossOrigin)
}

func TestOpenLoopbackPortRejectsForeignHost(t *testing.T) {
	const origin = "Origin: http://page.example:8401"
	h := newHarness(t)
	before := h.stateFingerprint()
	for _, row := range validRequests {
		headers := []string{newKey()}
		if row.method != http.MethodGet {
			headers = append(headers, origin)
		}
		isDataRead := row.method == http.MethodGet && isForDataPort(httptest.NewRequest(row.method, row.path, nil))
		if isDataRead && !strings.HasPrefix(row.path, "/v1/events") {
			continue
		}
		if !h.isHostRejected(row.method, row.path, row.body, headers...) {
			t.Errorf("%s %s from a foreign page was served, want a rejection", row.method, row.path)
		}
	}
	if h.stateFingerprint() != before {
		t.Error("the foreign page has changed the state, want no change")
	}
}

func TestForeignHostPassesWhereItIsSafe(t *testing.T) {
	if newHarness(t).isHostRejected("POST", "/v1/reservations", reserveOneDemo, newKey()) {
		t.Error("a checkout through a local proxy was rejected, want it served")
	}
	if h, headers := newHarnessWithTokens(t); h.isHostRejected("GET", "/v1/skus/demo", "", headers["reader"]) {
		t.Error("a request with a required token was rejected, want it served")
	}
}
