package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	restockedSKU = "restocked"
	restockPause = 20 * time.Millisecond
	// repeatedRestockInterval is the number of attempts per attempt that is repeated although it was acknowledged.
	repeatedRestockInterval = 4
)

// restockingWarehouse restocks one SKU through the routers, and retries each restock until it is acknowledged. A restock's
// reference is its idempotency key, and starts the ID of each of its requests.
type restockingWarehouse struct {
	routers      []*proctest.Process
	stop         chan struct{}
	running      sync.WaitGroup
	acknowledged []string // The keys. They may be read once running is done.
}

// startRestocking starts a goroutine that ends with expectAuditLogHasEachRestock, or else with the test.
func startRestocking(t *testing.T, routers []*proctest.Process) *restockingWarehouse {
	proctest.CreateSKU(t, routers[0], restockedSKU, 0)
	w := &restockingWarehouse{routers: routers, stop: make(chan struct{})}
	var addresses []string
	for _, router := range routers {
		addresses = append(addresses, router.Ops)
	}
	w.running.Go(func() {
		for attempt := 0; ; attempt++ {
			select {
			case <-w.stop:
				return
			case <-t.Context().Done():
				return
			case <-time.After(restockPause):
			}
			key := fmt.Sprint("delivery-", len(w.acknowledged))
			// Some acknowledgments are ignored, as if they were lost on their way.
			if sendRestock(t, addresses[attempt%len(addresses)], key, attempt) && attempt%repeatedRestockInterval != 0 {
				w.acknowledged = append(w.acknowledged, key)
			}
		}
	})
	t.Cleanup(w.running.Wait)
	return w
}

func sendRestock(t *testing.T, address, key string, attempt int) (isAcknowledged bool) {
	body := strings.NewReader(fmt.Sprintf(`{"quantity":1,"reference":%q}`, key))
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address+"/v1/skus/"+restockedSKU+"/restock", body)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", key)
	request.Header.Set("Request-Id", fmt.Sprint(key, ".", attempt))
	response, err := apitest.Send(&http.Client{Timeout: 5 * time.Second}, request)
	return err == nil && response.Status == http.StatusOK
}

// expectAuditLogHasEachRestock stops the warehouse. Each acknowledged restock must have an entry, unless a router has
// reported its loss. After kills, a report that the entry lacked copies counts too. At most one entry of a restock may claim
// that it has added the unit.
func (w *restockingWarehouse) expectAuditLogHasEachRestock(t *testing.T, hadKills bool) {
	t.Helper()
	close(w.stop)
	w.running.Wait()
	var entries []api.Note
	await.Eventually(t, "all nodes return their audit logs", func() (err error) {
		entries, err = readWholeAuditLog(w.routers[0].Ops, restockedSKU)
		return err
	})
	entryCounts, claims := make(map[string]int), make(map[string]int)
	for _, entry := range entries {
		key, _, _ := strings.Cut(entry.RequestID, ".")
		entryCounts[key]++
		if !entry.Replayed && !entry.Unknown {
			claims[key]++
		}
	}
	failures := w.readLoggedFailures(t)
	for _, key := range w.acknowledged {
		isReported := slices.ContainsFunc(failures, func(line string) bool {
			return strings.Contains(line, key+".") && (hadKills || strings.Contains(line, "is lost"))
		})
		if entryCounts[key] == 0 && !isReported || claims[key] > 1 {
			t.Errorf("%s has %d entries, of which %d are neither a replay nor of unknown outcome; want at least 1 and at most 1",
				key, entryCounts[key], claims[key])
		}
	}
	if 2*len(claims) <= len(w.acknowledged) { // Only a fault leaves a restock with nothing but a replay.
		t.Errorf("%d of %d acknowledged restocks have an ordinary entry, want most of them", len(claims), len(w.acknowledged))
	}
	t.Logf("%d acknowledged restocks have %d entries, and the routers logged %d failures", len(w.acknowledged), len(entries), len(failures))
}

// readLoggedFailures returns the routers' log lines about entries that lack copies. A metric would not survive a kill.
func (w *restockingWarehouse) readLoggedFailures(t *testing.T) (lines []string) {
	for _, router := range w.routers {
		log, err := os.ReadFile(filepath.Join(router.Dir, router.ID+".log"))
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, "the audit log entry") {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// readWholeAuditLog returns all entries of a SKU. It fails if any node does not respond.
func readWholeAuditLog(address, sku string) (entries []api.Note, err error) {
	query := url.Values{"sku": {sku}, "limit": {"1000"}}
	for {
		var page api.Notes
		if err := getJSON(address, "/v1/diary?"+query.Encode(), &page); err != nil {
			return nil, err
		}
		if len(page.Silent) > 0 {
			return nil, fmt.Errorf("the nodes %v did not respond", page.Silent)
		}
		entries = append(entries, page.Data...)
		if page.NextCursor == nil {
			return entries, nil
		}
		query.Set("cursor", *page.NextCursor)
	}
}
