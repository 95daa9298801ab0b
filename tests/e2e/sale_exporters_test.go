package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

// saleExporters is one exporter for PostgreSQL and one for a webhook, with their destinations.
type saleExporters struct {
	db         *postgres
	receiver   *webhookReceiver
	toPostgres *proctest.Process
	toWebhook  *proctest.Process
}

// startExporters starts both exporters, and waits until the tables exist.
func startExporters(t *testing.T, cluster *secureCluster, db *postgres) *saleExporters {
	t.Helper()
	e := &saleExporters{db: db, receiver: &webhookReceiver{t: t, secret: client.NewWebhookSecret()}}
	server := httptest.NewServer(e.receiver)
	t.Cleanup(server.Close)
	e.toPostgres = cluster.startExporter(t, "postgres-exporter", "--to", db.URL)
	e.toWebhook = cluster.startExporter(t, "webhook-exporter", "--to", server.URL, "--after", "oldest",
		"--secrets", testfile.Write(t, "secrets", e.receiver.secret), "--state", filepath.Join(t.TempDir(), "state"))
	await.Eventually(t, "the exporter has created its tables", func() error {
		conn, err := pgx.Connect(t.Context(), db.URL)
		if err != nil {
			return err
		}
		defer conn.Close(t.Context())
		return conn.QueryRow(t.Context(), `SELECT FROM pg_tables WHERE tablename = 'stockade_movements'`).Scan()
	})
	return e
}

// startExporter runs an exporter of the cluster's events until the test ends.
func (c *secureCluster) startExporter(t *testing.T, id string, args ...string) *proctest.Process {
	t.Helper()
	p := &proctest.Process{ID: id, Dir: t.TempDir(), Command: append([]string{
		proctest.CurrentBinary(t), "events", "--target", strings.Join(c.dataURLs(), ","),
		"--certs", filepath.Dir(c.caFile), "--token", c.readToken,
	}, args...)}
	p.StartWithCleanup(t)
	return p
}

// maxFailuresPerEvent keeps the exporter's retry delay, which doubles with each failure, within the tests' timeout.
const maxFailuresPerEvent = 3

// webhookReceiver verifies and records every delivery of a webhook.
type webhookReceiver struct {
	t      *testing.T
	secret string

	mu            sync.Mutex
	deliveries    []api.Event
	stalled       chan string    // if set, receives the ID of the next event, whose delivery gets no response
	flakyRequests int            // the number of coming requests of which every second one fails
	failures      map[string]int // by event ID
}

func (r *webhookReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil { // The exporter was killed while it sent the request.
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	event, err := client.WebhookEvent(r.secret, req.Header, body)
	if err != nil {
		r.t.Errorf("the webhook received an invalid request: %v", err)
		return
	}
	if r.takeFailure(event.ID) {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	r.mu.Lock()
	r.deliveries = append(r.deliveries, event)
	stalled := r.stalled
	r.stalled = nil
	r.mu.Unlock()
	if stalled != nil {
		stalled <- event.ID
		<-req.Context().Done()
	}
}

// failHalfOf rejects every second one of the next requests.
func (r *webhookReceiver) failHalfOf(requests int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.flakyRequests = requests
}

// takeFailure reports whether the current request fails. No event fails more than maxFailuresPerEvent times.
func (r *webhookReceiver) takeFailure(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.flakyRequests = max(r.flakyRequests-1, 0)
	if r.flakyRequests%2 == 0 || r.failures[id] == maxFailuresPerEvent {
		return false
	}
	if r.failures == nil {
		r.failures = make(map[string]int)
	}
	r.failures[id]++
	return true
}

// failedEvents returns the number of events that have failed at least once.
func (r *webhookReceiver) failedEvents() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.failures)
}

// stallNextDelivery leaves the next delivery without a response. The channel receives the ID of its event.
func (r *webhookReceiver) stallNextDelivery() <-chan string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stalled = make(chan string, 1)
	return r.stalled
}

// received returns all deliveries in order of arrival, including duplicates.
func (r *webhookReceiver) received() []api.Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.deliveries)
}
