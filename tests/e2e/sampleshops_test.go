package e2e

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// TestSampleShops places orders in the sample shop of each client, through a proxy that loses responses and returns
// its own errors. Each status that a buyer sees must be true at that moment, and the final stock must match those
// statuses. SHOP_ORDERS sets the number of orders.
func TestSampleShops(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	needClients(t)
	orders, err := strconv.Atoi(cmp.Or(os.Getenv("SHOP_ORDERS"), "150"))
	if err != nil {
		t.Fatal(err)
	}
	goShop := filepath.Join(t.TempDir(), "shop")
	(&shellDir{t: t, dir: clientsDir}).run("go build -o "+goShop+" ./shop", nil)
	for name, command := range map[string]string{
		"go": goShop + " AT", "typescript": "node typescript/shop/shop.mjs AT", "python": "python3 -B python/shop/shop.py AT", "php": "php -q -S AT -t php/shop",
	} {
		t.Run(name, func(t *testing.T) {
			at, proxy := clitest.RandomLoopbackPrefix()+"9:8080", newFaultyProxy(t, nodes, false, nil)
			words := strings.Fields(strings.Replace(command, "AT", at, 1))
			cmd := exec.Command(words[0], words[1:]...)
			cmd.Dir, cmd.Env = clientsDir, append(os.Environ(), "STOCKADE_URL="+proxy.URL, "STOCKADE_OPS_URL=http://"+nodes[0].Ops, "PYTHONPATH=python")
			startServer(t, cmd, at, "/")
			mugs := func() (s api.SKU) {
				apitest.MustCall(t, http.StatusOK, http.MethodGet, nodes[0].Ops, "/v1/skus/mug?consistency=strong", "", nil).Decode(t, &s)
				return s
			}
			apitest.MustCall(t, http.StatusOK, http.MethodPost, nodes[0].Ops, "/v1/skus/mug/restock", "mugs-"+name, api.RestockRequest{Quantity: int64(orders)})
			before := mugs()
			proxy.injectRandomly(8, "drop", "lose", "twice", "504", "503 for 60", "late 503", "late 503 for 60", "late 429 for 60", "late 403")
			s := &shopBuyers{t: t, pageURL: "http://" + at + "/", adminAddr: nodes[0].Ops, unitsByStatus: make(map[string]int64)}
			var buyers sync.WaitGroup
			var made atomic.Int64
			for range 8 {
				buyers.Go(func() {
					transport := new(http.Transport)
					defer transport.CloseIdleConnections()
					for n := made.Add(1); n <= int64(orders) && !t.Failed(); n = made.Add(1) {
						if err := s.buy(transport); err != nil {
							t.Errorf("order %d failed: %v", n, err)
						}
					}
				})
			}
			buyers.Wait()
			after := mugs()
			t.Logf("%d orders, %d requests; units by the last status that buyers saw: %v", orders, proxy.requestCount(), s.unitsByStatus)
			if held, sold := after.Reserved-before.Reserved, after.Committed-before.Committed; held != s.unitsByStatus["held"] || sold != s.unitsByStatus["paid"] {
				t.Errorf("the cluster has %d reserved and %d sold units, want the totals that buyers saw", held, sold)
			}
			if s.unitsByStatus["refused"] == 0 || s.unitsByStatus["refunded"] == 0 || s.unitsByStatus["to wait"] == 0 {
				t.Error("want at least one rejection, one refund and one request to wait")
			}
		})
	}
}

// shopBuyers simulates the buyers of a sample shop, and counts the statuses that they see.
type shopBuyers struct {
	t                  *testing.T
	pageURL, adminAddr string
	mu                 sync.Mutex
	unitsByStatus      map[string]int64
}

var (
	orderOnPage      = regexp.MustCompile(`name="order" value="(.*?)"`)
	statusOnPage     = regexp.MustCompile(`<b>(.*?)</b>`)
	statusByPageText = map[string]string{
		"Your items are reserved.": "held", "Paid. Thank you!": "paid", "Your order was refunded.": "refunded",
		"These items are not available. You were not charged.": "refused",
	}
)

// buy simulates a new buyer who orders up to three mugs. Most buyers pay, some ask for a refund, and some submit a
// form twice.
func (s *shopBuyers) buy(transport *http.Transport) error {
	cookies, _ := cookiejar.New(nil) // New never fails.
	browser := &http.Client{Transport: transport, Jar: cookies}
	page, err := s.loadPage(browser, nil)
	key := orderOnPage.FindStringSubmatch(page)
	if key == nil {
		return fmt.Errorf("the page is %s: %w", page, err)
	}
	units, status := 1+rand.Int64N(3), ""
	for _, action := range []string{"order", "pay", "refund"}[:[]int{1, 2, 2, 2, 3}[rand.IntN(5)]] {
		form := url.Values{"do": {action}, "order": {key[1]}, "mug": {fmt.Sprint(units)}}
		for status = ""; status == ""; {
			page, err := s.loadPage(browser, form)
			matches := statusOnPage.FindAllStringSubmatch(page, -1)
			if len(matches) != 1 {
				return fmt.Errorf("after %s the page is %s: %w", action, page, err)
			}
			if status = statusByPageText[matches[0][1]]; status == "" {
				s.countUnits("to wait", units)
			}
			if rand.IntN(2) == 0 {
				form = nil
			}
		}
		at, _ := url.Parse(s.pageURL) // The URL was already used successfully.
		if actual, err := s.actualStatus(key[1], cookies.Cookies(at)[0].Value); err != nil || actual != status {
			return fmt.Errorf("after %s, the page shows %s, but the order is %s: %w", action, status, actual, err)
		}
	}
	s.countUnits(status, units)
	return nil
}

// loadPage posts a form and returns the resulting page. If form is nil, it only loads the page.
func (s *shopBuyers) loadPage(browser *http.Client, form url.Values) (string, error) {
	method := http.MethodPost
	if form == nil {
		method = http.MethodGet
	}
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.pageURL, strings.NewReader(form.Encode()))
	if err != nil {
		return "", err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	a, err := apitest.Send(browser, r)
	return string(a.Body), err
}

// actualStatus returns the status of an order according to the cluster.
func (s *shopBuyers) actualStatus(key, cookie string) (string, error) {
	var found api.ReservationPage
	a, err := apitest.Call(http.MethodGet, s.adminAddr, fmt.Sprintf("/v1/reservations?key=%s&buyer=%x", key, sha256.Sum256([]byte(cookie))), "", nil)
	if err = cmp.Or(err, json.Unmarshal(a.Body, &found)); err != nil || a.Status != http.StatusOK {
		return string(a.Body), err
	}
	switch {
	case len(found.Data) == 0:
		return "refused", nil
	case len(found.Data[0].Returned) > 0:
		return "refunded", nil
	}
	return map[api.Status]string{api.StatusReserved: "held", api.StatusConfirmed: "paid"}[found.Data[0].Status], nil
}

func (s *shopBuyers) countUnits(what string, units int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unitsByStatus[what] += units
}

// TestPythonAsyncCancellation cancels an asyncio call that waits for a unit, and then releases that unit. The
// client must cancel the resulting reservation.
func TestPythonAsyncCancellation(t *testing.T) {
	node := startCluster(t)[0]
	needClients(t)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/given-up", "", map[string]any{"on_hand": 1})
	(&shellDir{t: t, dir: filepath.Join(clientsDir, "python")}).run("python3 -B - "+node.HTTP, []byte(`
import asyncio, sys, stockade
async def main():
    client = stockade.AsyncStockade([sys.argv[1]])
    first = await client.reserve(sku="given-up", quantity=1)
    try:
        await asyncio.wait_for(client.reserve(sku="given-up", quantity=1, buyer_id="gives-up", wait_ms=20000), 0.5)
    except asyncio.TimeoutError:
        await client.cancel(first["id"])
asyncio.run(main())`))
	var found api.ReservationPage
	apitest.MustCall(t, http.StatusOK, http.MethodGet, node.Ops, "/v1/reservations?buyer=gives-up&ended=1", "", nil).Decode(t, &found)
	if len(found.Data) != 1 || found.Data[0].Status != api.StatusCanceled {
		t.Errorf("the buyer has the reservations %+v, want one that is canceled", found.Data)
	}
}

// TestPostgresShop checks that the sample worker of the TypeScript client restocks a SKU from the shop's tables,
// and writes a reservation to them.
func TestPostgresShop(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes: make check")
	}
	dev := startDev(t, "--nodes", "1")
	db := startPostgres(t)
	needClients(t)
	f := shellDir{t: t, dir: t.TempDir()}
	if err := os.CopyFS(f.dir+"/client", os.DirFS(filepath.Join(clientsDir, "typescript"))); err != nil {
		t.Fatal(err)
	}
	f.run("cd client/worker && npm install", nil) // The download has no timeout here, unlike the later steps.
	await.Eventually(t, "PostgreSQL accepts connections", clitest.Timeout, func() error {
		c, err := pgx.Connect(t.Context(), db.url)
		if err == nil {
			err = c.Close(t.Context())
		}
		return err
	})
	worker := exec.Command("npm", "start", "--prefix", f.dir+"/client/worker")
	worker.Stderr, worker.SysProcAttr = new(clitest.SyncBuffer), &syscall.SysProcAttr{Setpgid: true}
	worker.Env = append(os.Environ(), "STOCKADE_URL=http://"+dev.HTTP, "STOCKADE_OPS_URL=http://"+dev.Ops, "DATABASE_URL="+db.url)
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-worker.Process.Pid, syscall.SIGTERM) // This stops npm and its child processes.
		_ = worker.Wait()
	})
	expectQuery := func(sql, want string) {
		t.Helper()
		await.Eventually(t, sql, clitest.Timeout, func() error {
			c, err := pgx.Connect(t.Context(), db.url)
			if err != nil {
				return err
			}
			defer c.Close(t.Context())
			var got string
			if err := c.QueryRow(t.Context(), sql).Scan(&got); err != nil || got != want {
				return fmt.Errorf("%q, %w: %s", got, err, worker.Stderr)
			}
			return nil
		})
	}
	expectQuery(`INSERT INTO deliveries (sku, quantity) VALUES ('lamp', 7) RETURNING sku`, "lamp")
	expectQuery(`SELECT available::text FROM products WHERE sku = 'lamp'`, "7")
	r := api.ReserveRequest{SKU: "lamp", Quantity: 2, Reference: "lamps-1"}
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, dev.HTTP, "/v1/reservations", "", &r)
	expectQuery(`SELECT available::text FROM products WHERE sku = 'lamp'`, "5")
	expectQuery(`SELECT status FROM orders WHERE id = 'lamps-1'`, "reserved")
}
