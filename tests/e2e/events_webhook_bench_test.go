package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
)

const (
	webhookBacklogEvents  = 30_000
	webhookDelaySamples   = 50
	webhookSampleInterval = 20 * time.Millisecond
)

// TestWebhookSpeed measures the delivery of a backlog, and the delay of new events with and without a hung request.
// WEBHOOK_BEFORE can name another binary, which then takes turns with the current one.
func TestWebhookSpeed(t *testing.T) {
	rounds := int(numberFromEnvOrSkip(t, "WEBHOOK_ROUNDS", "bench-webhook"))
	programs := []string{currentBinary(t)}
	if before := os.Getenv("WEBHOOK_BEFORE"); before != "" {
		programs = append(programs, before)
	}
	node := startSingleNode(t, t.TempDir(), "node", "")
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/mug", "", map[string]int{"on_hand": 1e6})
	batch := slices.Repeat([]api.ReserveRequest{{SKU: "mug", Quantity: 1}}, 100)
	for range webhookBacklogEvents / len(batch) {
		apitest.MustCall(t, http.StatusOK, http.MethodPost, node.HTTP, "/v1/reservations/batch", "", map[string]any{"reservations": batch})
	}
	rates := make(map[string][]float64)
	for range rounds {
		for _, program := range programs {
			rates[program] = append(rates[program], measureWebhookRate(t, program, node))
		}
		slices.Reverse(programs)
	}
	for _, program := range programs {
		slices.Sort(rates[program])
		t.Logf("%s: median of %.0f events per second in the rounds %.0f", program, rates[program][rounds/2], rates[program])
		w := startTimedWebhook(t, program, node)
		healthy := w.measureMedianDelay(t)
		w.reserve(t, "hang")
		w.nextArrival(t)
		t.Logf("%s: median delay of %v, and %v with one hung request", program, healthy, w.measureMedianDelay(t))
		w.exporter.kill(t)
	}
}

func measureWebhookRate(t *testing.T, program string, node *process) float64 {
	w := startTimedWebhook(t, program, node, "--after", "oldest")
	defer w.exporter.kill(t)
	first := w.nextArrival(t)
	var last webhookArrival
	for range webhookBacklogEvents { // The SKU's creation is one more event.
		last = w.nextArrival(t)
	}
	return webhookBacklogEvents / last.at.Sub(first.at).Seconds()
}

// timedWebhook is an exporter whose receiver reports when each request arrives. The reference "hang" gets no response.
type timedWebhook struct {
	node, exporter *process
	arrivals       chan webhookArrival
}

type webhookArrival struct {
	at   time.Time
	body []byte
}

func startTimedWebhook(t *testing.T, program string, node *process, flags ...string) *timedWebhook {
	w := &timedWebhook{node: node, arrivals: make(chan webhookArrival, 2*webhookBacklogEvents)}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // The read fails only after the measurement.
		w.arrivals <- webhookArrival{time.Now(), body}
		if bytes.Contains(body, []byte(`"hang"`)) {
			<-r.Context().Done()
		}
	}))
	t.Cleanup(server.Close)
	state := filepath.Join(t.TempDir(), "state")
	w.exporter = &process{id: "exporter", dir: t.TempDir(), command: append([]string{
		program, "events", "--target", node.HTTP, "--to", server.URL,
		"--state", state, "--secrets", testfile.Write(t, "secrets", client.NewWebhookSecret()),
	}, flags...)}
	w.exporter.startWithCleanup(t)
	await.Eventually(t, "the exporter has started", clitest.Timeout, func() error {
		_, err := os.Stat(state)
		return err
	})
	return w
}

func (w *timedWebhook) reserve(t *testing.T, reference string) {
	request := api.ReserveRequest{SKU: "mug", Quantity: 1, Reference: reference}
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, w.node.HTTP, "/v1/reservations", "", request)
}

func (w *timedWebhook) nextArrival(t *testing.T) (arrival webhookArrival) {
	select {
	case arrival = <-w.arrivals:
	case <-time.After(clitest.Timeout):
		t.Fatal("timed out waiting for a delivery to the webhook")
	}
	return arrival
}

// measureMedianDelay reserves at a steady rate, and returns the median time from a request to the arrival of its event.
func (w *timedWebhook) measureMedianDelay(t *testing.T) time.Duration {
	sent := make(map[string]time.Time)
	ticks := time.Tick(webhookSampleInterval)
	for i := range webhookDelaySamples {
		<-ticks
		reference := fmt.Sprint("sample-", i)
		sent[reference] = time.Now()
		w.reserve(t, reference)
	}
	var delays []time.Duration
	for len(delays) < webhookDelaySamples {
		arrival := w.nextArrival(t)
		var event api.Event
		noError(t, json.Unmarshal(arrival.body, &event))
		if at, isSample := sent[event.Data.Reservation.Reference]; isSample {
			delays = append(delays, arrival.at.Sub(at))
		}
	}
	slices.Sort(delays)
	return delays[len(delays)/2]
}
