package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/proctest"
)

// javaSale sells with the Java example, and counts the outcomes that the example reports.
type javaSale struct {
	driver  javaDriver
	cluster *secureCluster
	caFile  string

	confirmed     atomic.Int64 // checkouts of checkoutSKU
	hastyReserved atomic.Int64 // reservations of hastySKU
	mu            sync.Mutex
	unknownKeys   []string // the keys of the requests for hastySKU whose outcome is unknown
}

const (
	// hastySKU is reserved by calls whose timeout is shorter than a failover, so that some of them fail.
	hastySKU     = "hasty"
	hastyTimeout = 400 * time.Millisecond
)

// TestJavaExampleSells runs the Java example through a leader kill and a rolling restart, with TLS and in the middle of a
// rotation of the CA. No checkout may fail, and the stock must match the outcomes that the example has reported.
func TestJavaExampleSells(t *testing.T) {
	needJava(t)
	cluster := startSecureCluster(t, oneShardLayout)
	for sku, units := range map[string]int{checkoutSKU: 1_000_000, hastySKU: 1_000_000, "last": 1} {
		cluster.administer(t, http.MethodPut, "/v1/skus/"+sku, map[string]any{"on_hand": units})
	}
	sale := &javaSale{driver: startJavaDriver(t), cluster: cluster, caFile: addAuthority(t, cluster)}
	sellMore := func() { waitForReservations(t, &sale.confirmed, sale.confirmed.Load()+60) }

	const pause = 50 * time.Millisecond
	patient := startLoad(fromCallers(9, pause), sale.checkOut)
	defer patient.expectNoFailures(t, "checkouts") // The failures can explain a t.Fatal below.
	hasty := startLoad(fromCallers(3, pause), sale.reserveHastily)
	defer hasty.expectNoFailures(t, "hasty calls")
	patient.stopAfter(func() {
		defer hasty.stop()
		sellMore()
		cluster.waitForLeader(t, 0).Kill(t)
		sellMore()
		proctest.StartAll(t, cluster.nodes)
		for _, node := range cluster.nodes {
			cluster.waitForPlacement(t, 1)
			node.Restart(t)
			sellMore()
		}
	})
	t.Logf("%d checkouts succeeded, and the slowest took %v", patient.succeeded, patient.latency(100))
	t.Logf("of %d hasty calls, %d reserved a unit, and %d had an unknown outcome", hasty.succeeded, sale.hastyReserved.Load(), len(sale.unknownKeys))
	sale.expectStock(t, checkoutSKU, 0, sale.confirmed.Load())

	// Each unknown outcome now becomes exactly one reservation. Any further unit belongs to a call that denied its effect.
	for _, key := range sale.unknownKeys {
		if result := sale.driver.reserve(sale.settings(0, clitest.Timeout), key, hastySKU); result.Status != "reserved" {
			t.Errorf("repeating the call with the key %s returned %+v, want a reservation", key, result)
		}
	}
	sale.expectStock(t, hastySKU, sale.hastyReserved.Load()+int64(len(sale.unknownKeys)), 0)

	sale.expectMainPrints(t, "order-1", "is confirmed.")
	sale.expectMainPrints(t, "order-1", "is confirmed.") // The replay has the status "reserved".
	sale.expectMainPrints(t, "order-2", "End the order.")
	sale.expectStock(t, "last", 0, 1)
}

// addAuthority performs the first step of a rotation of the CA. It returns the path of the new ca.crt, in which the
// CA of the running cluster is the second certificate.
func addAuthority(t *testing.T, cluster *secureCluster) string {
	t.Helper()
	dir := filepath.Dir(cluster.adminFlags[slices.Index(cluster.adminFlags, "--certs")+1])
	proctest.RunCommand(t, "certs", "add-authority", dir).ExpectCodeAndStderr(t, clitest.ExitOK)
	path := filepath.Join(dir, "ca.crt")
	both := testfile.Read(t, path)
	if strings.Count(both, "BEGIN CERTIFICATE") != 2 || !strings.HasSuffix(both, testfile.Read(t, cluster.caFile)) {
		t.Fatalf("want the new CA and then the old CA in ca.crt, got:\n%s", both)
	}
	return path
}

// settings returns the settings for the call with the given number. Each node is the first address of one instance, so
// that every fault meets requests in progress.
func (s *javaSale) settings(number int, timeout time.Duration) javaSettings {
	urls := s.cluster.dataURLs()
	first := number % len(urls)
	addresses := slices.Concat(urls[first:], urls[:first])
	return javaSettings{Addresses: addresses, Token: s.cluster.shopToken, CAFile: s.caFile, TimeoutMillis: timeout.Milliseconds()}
}

// checkOut reserves one unit. It cancels every fifth reservation, and confirms the others.
func (s *javaSale) checkOut(number int) error {
	settings := s.settings(number, clitest.Timeout)
	reservation := s.driver.reserve(settings, fmt.Sprint("checkout-", number), checkoutSKU)
	if reservation.Status != "reserved" {
		return fmt.Errorf("reserve returned %+v, want a reservation", reservation)
	}
	method, want := "confirm", "confirmed"
	if number%5 == 0 {
		method, want = "cancel", "canceled"
	}
	if result := s.driver.call(settings, method, reservation.ID, nil); result.Status != want {
		return fmt.Errorf("%s returned %+v, want the status %s", method, result, want)
	}
	if method == "confirm" {
		s.confirmed.Add(1)
	}
	return nil
}

// reserveHastily reserves one unit of hastySKU, and records the outcome. The call may fail, but must not be rejected.
func (s *javaSale) reserveHastily(number int) error {
	key := fmt.Sprint("hasty-", number)
	result := s.driver.reserve(s.settings(number, hastyTimeout), key, hastySKU)
	switch {
	case result.Status == "reserved":
		s.hastyReserved.Add(1)
	case result.Kind == "UNKNOWN" && result.IsOutcomeUnknown:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unknownKeys = append(s.unknownKeys, key)
	case result.Kind != "TEMPORARY" || result.IsOutcomeUnknown:
		return fmt.Errorf("reserve returned %+v, want a reservation, an unknown outcome or a temporary failure", result)
	}
	return nil
}

func (s *javaSale) expectStock(t *testing.T, sku string, reserved, committed int64) {
	t.Helper()
	var got api.Audit
	s.cluster.mustGet(t, adminPort, "/v1/skus/"+sku+"/audit", &got)
	if !got.Balanced || got.Reserved != reserved || got.Committed != committed {
		t.Errorf("the stock of %s is %+v with the problems %v, want %d reserved and %d committed units", sku, got.Sums, got.Problems, reserved, committed)
	}
}

// expectMainPrints runs the example's own program from its source, for an order of the SKU "last".
func (s *javaSale) expectMainPrints(t *testing.T, order, want string) {
	t.Helper()
	cmd := exec.Command("java", append([]string{"../../examples/java/Stockade.java", order, "last"}, s.cluster.dataURLs()...)...)
	cmd.Env = append(os.Environ(), "SHOP_STOCKADE_TOKEN="+s.cluster.shopToken, "SHOP_STOCKADE_CA="+s.caFile)
	if output, err := cmd.CombinedOutput(); !strings.Contains(string(output), want) {
		t.Errorf("the checkout of %s printed %q (error %v), want %q", order, output, err, want)
	}
}
