package e2e

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/stubrouter"
)

// TestHAProxyServesConfirmationsFirst occupies all connections for reservations. Actions must pass nevertheless. The
// other requests queue in the wrong order, until one connection becomes free.
func TestHAProxyServesConfirmationsFirst(t *testing.T) {
	needHAProxy(t)
	var occupied atomic.Int64
	release, served := make(chan struct{}), make(chan string, 10)
	routers, authority := stubrouter.Start(t, func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) != "occupy" {
			served <- r.URL.Path
			return
		}
		occupied.Add(1)
		<-release
	})
	defer close(release)
	host := clitest.RandomLoopbackPrefix() + "1"
	front := startHAProxy(t, host, authority, routers, patientQueue...)
	occupySlots(t, front, "occupy", &occupied)

	const (
		reads        = "/v1/availability /v1/tokens /v1/tokens/batch /v1/turns/batch"
		reservations = "/v1/reservations /v1/reservations/batch /v1/waitlist"
		actions      = "/v1/reservations/r-1/confirm /v1/actions/batch /v1/reservations/cancel"
	)
	for i, path := range strings.Fields(reads + " " + reservations) {
		go func() { _, _ = apitest.Call(http.MethodPost, front, path, "", nil) }()
		await.Eventually(t, "HAProxy queues "+path, func() error {
			queued := readMetrics(t, host+":8405").sum("haproxy_backend_current_queue", "proxy=routers")
			return expectCount(int64(queued), int64(i+1))
		})
	}
	for path := range strings.FieldsSeq(actions) {
		apitest.MustCall(t, http.StatusOK, http.MethodPost, front, path, "", nil)
	}
	release <- struct{}{}
	for want := range strings.FieldsSeq(actions + " " + reservations + " " + reads) {
		await.Until(t, "a router receives a request", func() bool { return len(served) > 0 })
		if got := <-served; got != want {
			t.Errorf("a router received %s, want %s", got, want)
		}
	}
}
