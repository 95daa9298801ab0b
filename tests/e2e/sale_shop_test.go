package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// These values repeat the catalog of the example shop.
const (
	shoeGroup  = "shoe"
	shoeCents  = 12000
	socksSKU   = "socks"
	socksCents = 900
)

var shoeSizes = []string{"shoe-41", "shoe-42", "shoe-43"}

// The shop's wait is longer than its TTL, so a buyer in the wait queue outlasts an abandoned reservation.
const (
	shopTTLSeconds = 3
	shopWaitMS     = 4000
)

var errOrderBusy = errors.New("the checkout cannot be edited now")

// exampleShop is examples/shop, running as a process.
type exampleShop struct {
	*proctest.Process
	url  string
	http *http.Client
}

// shopCheckout is a row of the shop's checkouts table.
type shopCheckout struct {
	ID            string `json:"id"`
	OrderID       string `json:"order_id"`
	BuyerID       string `json:"buyer_id"`
	Lines         string `json:"lines"` // JSON
	Cents         int64  `json:"amount"`
	Revision      int    `json:"revision"`
	State         string `json:"state"`
	Reason        string `json:"reason"`
	ReservationID string `json:"reservation_id"`
}

// hasExpired reports whether the checkout ends because its deadline, its reservation or its waitlist offer has expired.
func (c shopCheckout) hasExpired() bool {
	return c.Reason == "expired" || c.Reason == "reservation-expired" || c.Reason == "waitlist-ended"
}

// shopPayment is a row of the mock payment provider's table.
type shopPayment struct {
	ID         string `json:"id"`
	CheckoutID string `json:"reference"`
	Cents      int64  `json:"amount"`
	Status     string `json:"status"`
}

// startExampleShop starts the shop without waiting until it is ready. The shop keeps its address in a restart.
func startExampleShop(t *testing.T, cluster *secureCluster, timeout time.Duration) *exampleShop {
	t.Helper()
	shopDir := filepath.Join(proctest.RepositoryRoot, "examples", "shop")
	clientDir := filepath.Join(proctest.RepositoryRoot, "router", "client", "python")
	// The go command discards a cached test result when a directory that the test has read changes.
	for _, dir := range []string{shopDir, filepath.Join(clientDir, "stockade")} {
		if _, err := os.ReadDir(dir); err != nil {
			t.Fatal(err)
		}
	}
	address, dataDir := clitest.RandomLoopbackPrefix()+"1:8080", t.TempDir()
	p := &proctest.Process{ID: "shop", Dir: dataDir, Command: []string{
		"env",
		"PYTHONPATH=" + clientDir,
		"SHOP_STOCKADE_URLS=" + strings.Join(cluster.dataURLs(), ","),
		"SHOP_STOCKADE_TOKEN=" + cluster.shopToken,
		"SHOP_STOCKADE_CA=" + cluster.caFile,
		"SHOP_DATA_DIR=" + dataDir,
		"SHOP_LISTEN=" + address,
		fmt.Sprint("SHOP_TTL_SECONDS=", shopTTLSeconds),
		fmt.Sprint("SHOP_WAIT_MS=", shopWaitMS),
		"python3", "-B", filepath.Join(shopDir, "shop.py"),
	}}
	p.StartWithCleanup(t)
	browser := &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return &exampleShop{Process: p, url: "http://" + address, http: browser}
}

// send sends one request to a checkout route, and returns the checkout in the response.
func (s *exampleShop) send(method, path string, form url.Values) (checkout shopCheckout, err error) {
	req, err := http.NewRequest(method, s.url+path, strings.NewReader(form.Encode()))
	if err != nil {
		return checkout, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "application/json")
	resp, err := apitest.Send(s.http, req)
	if err == nil && resp.Status == http.StatusConflict {
		return checkout, errOrderBusy
	}
	err = decodeSuccess(resp, err, &checkout)
	return checkout, err
}

func (s *exampleShop) checkouts(t *testing.T) []shopCheckout {
	t.Helper()
	return readSQLiteTable[shopCheckout](t, filepath.Join(s.Dir, "shop.db"), "checkouts")
}

func (s *exampleShop) payments(t *testing.T) []shopPayment {
	t.Helper()
	return readSQLiteTable[shopPayment](t, filepath.Join(s.Dir, "payments.db"), "payments")
}

// readSQLiteTable returns all rows of a table. It runs Python, because the Go module has no SQLite driver.
func readSQLiteTable[Row any](t *testing.T, file, table string) (rows []Row) {
	t.Helper()
	const script = `
import json, sqlite3, sys
db = sqlite3.connect(sys.argv[1], timeout=60)
db.row_factory = sqlite3.Row
print(json.dumps([dict(row) for row in db.execute("SELECT * FROM " + sys.argv[2])]))
`
	out, err := exec.CommandContext(t.Context(), "python3", "-c", script, file, table).CombinedOutput()
	if err == nil {
		err = json.Unmarshal(out, &rows)
	}
	if err != nil {
		t.Fatalf("read the table %s: %v: %s", table, err, out)
	}
	return rows
}
