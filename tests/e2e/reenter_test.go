package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/reentry"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// lostDrop is a cluster that sold a drop and was then destroyed, with the test's own records of its final state.
//
// The drop sells "tee". An order of "cap" is written off, and "mug" has a restock and a loss.
type lostDrop struct {
	*secureCluster
	backup     string
	eventFile  string
	soldOutAt  time.Time
	firstShard []string // The IDs of the nodes with the first shard, which anchors all SKUs.
	orderIDs   []string
	orders     map[string]api.Reservation // By old ID.
	stock      map[string]api.Sums
	waiting    string // A waitlist entry of the backup that never got an offer.
	lateEntry  string // A waitlist entry that is newer than the backup.
}

// TestReenterAfterLostCluster restores a backup from the middle of a drop, and re-enters the rest of the drop from each
// kind of source.
func TestReenterAfterLostCluster(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	d := sellAndDestroy(t)
	t.Run("exporter", func(t *testing.T) { d.restoreAndCheck(t, d.backup, d.eventFile) })
	t.Run("recover", func(t *testing.T) {
		backup, lists := d.recoverFirstShard(t)
		d.restoreAndCheck(t, backup, lists...)
	})
}

func sellAndDestroy(t *testing.T) *lostDrop {
	dir := t.TempDir()
	d := &lostDrop{
		secureCluster: startSecureCluster(t, grownLayout),
		backup:        filepath.Join(dir, "stockade.backup"),
		eventFile:     filepath.Join(dir, "events.jsonl"),
		orders:        make(map[string]api.Reservation),
		stock:         make(map[string]api.Sums),
	}
	d.grow(t)
	d.firstShard = d.waitForPlacement(t, d.activeShards)[0]
	exporter := d.startExporter(t, "exporter", "--to", d.eventFile)
	await.Eventually(t, "the exporter has its first position", func() error {
		_, err := os.Stat(d.eventFile + ".cursor")
		return err
	})
	d.sell(t)

	for _, id := range d.orderIDs {
		var order api.Reservation
		d.mustGet(t, adminPort, "/v1/reservations/"+id, &order)
		d.orders[id] = order
	}
	for _, sku := range []string{"cap", "mug", "tee"} {
		d.stock[sku] = d.levelsOf(t, sku)
	}
	await.Eventually(t, "the exporter has written the whole drop", d.checkEventFile)
	for _, p := range append(d.processes(), exporter) {
		p.Kill(t)
	}
	return d
}

func (c *secureCluster) levelsOf(t *testing.T, sku string) api.Sums {
	t.Helper()
	var stock api.SKU
	c.mustGet(t, adminPort, "/v1/skus/"+sku+"?consistency=strong", &stock)
	return stock.Sums
}

// post sends a request about a reservation to the data port, and returns the reservation.
func (d *lostDrop) post(t *testing.T, path, key string, body any) (r api.Reservation) {
	t.Helper()
	resp, err := sendWithRetries(d.targets(), 0, clitest.Timeout, func(node *proctest.Process) (apitest.Response, error) {
		return apitest.CallWith(d.asAdmin, http.MethodPost, node.HTTP, path, key, body)
	})
	if err := decodeSuccess(resp, err, &r); err != nil {
		t.Fatalf("POST %s: %v", path, err)
	}
	return r
}

func (d *lostDrop) createSKU(t *testing.T, sku string, body any) {
	t.Helper()
	resp, err := apitest.CallWith(d.asAdmin, http.MethodPut, d.targets()[0].Ops, "/v1/skus/"+sku, "", body)
	if err := decodeSuccess(resp, err, new(api.SKUVersion)); err != nil {
		t.Fatalf("create %s: %v", sku, err)
	}
}

func (d *lostDrop) sell(t *testing.T) {
	const tees = 16
	d.createSKU(t, "tee", map[string]any{
		"on_hand": tees, "max_per_buyer": 1, "sale_starts_at": time.Now(), "draw_seconds": 1,
		"default_ttl_seconds": 24 * 60 * 60, // The open reservations of the backup outlast the test.
	})
	d.createSKU(t, "cap", map[string]any{"on_hand": 5})
	d.createSKU(t, "mug", map[string]any{"on_hand": 1})
	waitForStatus := func(path, field, want string) {
		await.Eventually(t, path+" has the status "+want, func() error {
			var document map[string]any
			if d.mustGet(t, dataPort, path, &document); document[field] != want {
				return fmt.Errorf("it is %v", document)
			}
			return nil
		})
	}
	buyers := 0
	request := func(path, sku string) string {
		buyers++
		buyer := fmt.Sprint("buyer-", buyers)
		statusAtTurn := api.SaleOn
		if path == "/v1/waitlist" { // A buyer needs a turn to join the waitlist too.
			statusAtTurn = api.SaleSoldOut
		}
		waitForStatus("/v1/skus/"+sku+"/availability?buyer_id="+buyer, "status", string(statusAtTurn))
		return d.post(t, path, buyer, map[string]any{"sku": sku, "quantity": 1, "buyer_id": buyer, "reference": fmt.Sprint("order-", buyers)}).ID
	}
	reserve := func(sku string) string { return request("/v1/reservations", sku) }
	act := func(id, action string, body any) { d.post(t, "/v1/reservations/"+id+"/"+action, "", body) }
	confirm := func(id string) string {
		act(id, "confirm", nil)
		d.orderIDs = append(d.orderIDs, id)
		return id
	}

	var open, waitlist []string
	for range tees {
		open = append(open, reserve("tee"))
	}
	for range 9 {
		waitlist = append(waitlist, request("/v1/waitlist", "tee"))
	}
	early := confirm(open[0])
	d.runCommand(t, "backup", "--to", d.backup)

	// The waitlist gets the units of six abandoned carts, which the backup still has, and two returned units.
	d.post(t, "/v1/reservations/"+open[1]+"/change", "change", map[string]any{"reference": "order-changed"})
	for _, id := range open[1:10] {
		act(confirm(id), "ship", nil)
	}
	for _, id := range open[10:] {
		act(id, "cancel", nil)
	}
	act(early, "return", nil)
	act(open[1], "return", api.ReturnRequest{From: api.FromShipped})
	for _, id := range waitlist[:8] {
		waitForStatus("/v1/reservations/"+id, "status", string(api.StatusReserved))
		confirm(id)
	}
	d.waiting = waitlist[8]
	act(waitlist[0], "ship", nil)
	d.lateEntry = request("/v1/waitlist", "tee")
	d.soldOutAt = time.Now()

	damaged := confirm(reserve("cap"))
	act(damaged, "ship", nil)
	act(damaged, "return", api.ReturnRequest{From: api.FromShipped, Disposition: api.DispositionWriteOff})
	d.runCommand(t, "sku", "restock", "mug", "9")
	for range 6 {
		confirm(reserve("mug"))
	}
	d.runCommand(t, "buyer", "erase", fmt.Sprint("buyer-", buyers), "--yes")
	d.administer(t, http.MethodPost, "/v1/skus/mug/adjust", api.AdjustRequest{Delta: -2, Reason: "broken"})
}

// checkEventFile returns an error unless the file has the final state of each order and each SKU, and the erasure.
func (d *lostDrop) checkEventFile() error {
	content, err := os.ReadFile(d.eventFile)
	if err != nil {
		return err
	}
	orders, onHand, hasErasure := make(map[string]string), make(map[string]int64), false
	for line := range strings.Lines(string(content)) {
		var e api.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			return err
		}
		if r := e.Data.Reservation; r != nil {
			orders[r.ID] = describeUnits(r)
		}
		if sku := e.Data.SKU; sku != nil {
			onHand[sku.SKU] = sku.OnHand
		}
		hasErasure = hasErasure || e.Type == api.EventBuyerErased
	}
	for id, want := range d.orders {
		if orders[id] != describeUnits(&want) {
			return fmt.Errorf("order %s is %q, want %q", id, orders[id], describeUnits(&want))
		}
	}
	for sku, want := range d.stock {
		if onHand[sku] != want.OnHand {
			return fmt.Errorf("%s has %d on hand, want %d", sku, onHand[sku], want.OnHand)
		}
	}
	if !hasErasure || orders[d.lateEntry] == "" {
		return errors.New("the erasure or the late waitlist entry is missing")
	}
	return nil
}

func describeUnits(r *api.Reservation) string {
	return fmt.Sprintf("%s, %s: %v, shipped %v, returned %v", r.Reference, r.Status, r.Lines, r.Shipped, r.Returned)
}

// recoverFirstShard runs "cluster recover" on the disks of the first shard, of which one is damaged. The shop lists the
// orders of the other shard, and the final stock of the drop.
func (d *lostDrop) recoverFirstShard(t *testing.T) (backup string, lists []string) {
	backup = filepath.Join(t.TempDir(), "recovered.backup")
	var dirs []string
	for _, node := range d.nodes {
		if slices.Contains(d.firstShard, node.ID) {
			dirs = append(dirs, node.DataDir())
		}
	}
	damageLog(t, dirs[0])
	args := slices.Concat([]string{"cluster", "recover", "--to", backup, "--last-backup", d.backup, "--give-up"}, dirs)
	result := proctest.RunCommand(t, args...)
	if result.ExitCode != clitest.ExitOK || !strings.Contains(strings.ToLower(result.Stdout+result.Stderr), "damage") {
		t.Fatalf("cluster recover exited with code %d, want 0 and a report of the damage: %s%s", result.ExitCode, result.Stdout, result.Stderr)
	}
	recovered := testfile.Read(t, backup+".orders.jsonl")
	shopList := fmt.Appendf(nil, `{"sku":"tee","on_hand":%d}`+"\n", d.stock["tee"].OnHand)
	for _, id := range d.orderIDs {
		if !strings.Contains(recovered, id) {
			line, err := json.Marshal(d.orders[id])
			if err != nil {
				t.Fatal(err)
			}
			shopList = append(append(shopList, line...), '\n')
		}
	}
	lists, err := filepath.Glob(backup + ".*.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	return backup, append(lists, testfile.Write(t, "shop.jsonl", string(shopList)))
}

// damageLog changes one byte of a node's log entry for the drop.
func damageLog(t *testing.T, dataDir string) {
	segments, err := filepath.Glob(filepath.Join(dataDir, clusterconfig.WALDir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, segment := range segments {
		if content := testfile.Read(t, segment); strings.Contains(content, "buyer-") {
			if err := os.WriteFile(segment, []byte(strings.Replace(content, "buyer-", "Buyer-", 1)), 0o600); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("none of the files %v has a log entry with a buyer", segments)
}

// restoreAndCheck follows docs/operations/restore.md, and kills the first re-entry.
func (d *lostDrop) restoreAndCheck(t *testing.T, backup string, sources ...string) {
	c := startClusterWithoutTokens(t, grownLayout)
	c.joinSpareNodes(t)
	c.runCommand(t, "restore", backup)
	c.runCommand(t, "token", "create", "shop", "--role", "sell", "--from-file", testfile.Write(t, "shop.token", d.shopToken))
	c.asAdmin = c.newHTTPClient(t, c.runCommand(t, "token", "create", "operator", "--role", "admin"))
	c.asStaff = c.asAdmin
	c.waitForStaffToken(t)
	// An end time in the backup would be a deadline for the sales. Ending the old drop by hand would pause its SKU.
	c.administer(t, http.MethodPatch, "/v1/skus/tee", map[string]any{"sale_ends_at": d.soldOutAt})

	args := slices.Concat([]string{"reenter", backup}, sources)
	if preview := c.runCommand(t, append(args, "--dry-run")...); !strings.Contains(preview, "cancels up to 6 unpaid reservations") {
		t.Errorf("the preview is %q, want the six abandoned carts", preview)
	}
	c.killAfterFirstOrders(t, args)
	result := proctest.RunCommand(t, slices.Concat(args, []string{"--json", "--ops-url", "https://" + c.targets()[0].Ops}, c.adminFlags)...)
	var report struct {
		reentry.Report
		LostWaitlist []struct{ ID string } `json:"lost_waitlist_entries"`
	}
	if err := json.Unmarshal([]byte(result.Stdout), &report); err != nil || result.ExitCode != clitest.ExitError {
		t.Fatalf("reenter exited with code %d, want 1 and a report: %s%s", result.ExitCode, result.Stdout, result.Stderr)
	}
	if len(report.Paused) != 1 || report.Paused[0].SKU != "cap" || !strings.Contains(fmt.Sprint(report.Paused[0].Reasons), "write-off") {
		t.Errorf("the report is %s, want only cap to be paused, for its write-off", result.Stdout)
	}
	if lost := report.LostWaitlist; slices.Contains(sources, d.eventFile) && (len(lost) != 1 || lost[0].ID != d.lateEntry) {
		t.Errorf("the lost waitlist entries are %v, want only %s", lost, d.lateEntry)
	}
	d.checkOrders(t, c, backup+"-ids.jsonl")
	for _, sku := range []string{"mug", "tee"} {
		if got := c.levelsOf(t, sku); got != d.stock[sku] {
			t.Errorf("the stock of %s is %+v, want %+v", sku, got, d.stock[sku])
		}
	}
	// The lists have a gap for the shard without a disk, and the shop's list cannot prove that it fills that gap.
	if want := slices.Contains(sources, d.eventFile); report.MayResume != want {
		t.Errorf("may_resume is %t, want %t", report.MayResume, want)
	}
	resume := []string{"cluster", "resume-sales", "--yes"}
	if !report.MayResume {
		resume = append(resume, "--allow", "missing-orders")
	}
	d.checkShop(t, c, resume)
}

// killAfterFirstOrders runs a re-entry, and kills it before it learns that the cluster has entered its first orders.
func (c *secureCluster) killAfterFirstOrders(t *testing.T, args []string) {
	wasEntered, wasKilled := make(chan struct{}, 1), make(chan struct{})
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: c.targets()[0].Ops})
	proxy.Transport = c.asAdmin.Transport
	proxy.ModifyResponse = func(response *http.Response) error {
		if response.Request.URL.Path == "/v1/cluster/reenter" {
			wasEntered <- struct{}{}
			<-wasKilled
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	defer server.Close()
	defer close(wasKilled)
	p := &proctest.Process{ID: "reenter", Dir: t.TempDir(), Command: slices.Concat([]string{proctest.CurrentBinary(t)}, args, []string{"--ops-url", server.URL})}
	p.StartWithCleanup(t)
	select {
	case <-wasEntered:
		p.Kill(t)
	case <-p.Exited:
		t.Fatalf("the re-entry ended without entering an order: %s", p.LogTail())
	}
}

// checkOrders checks that the restored cluster has each order once, under the ID that the ID file states.
func (d *lostDrop) checkOrders(t *testing.T, c *secureCluster, idFile string) {
	newIDs := make(map[string]string)
	for line := range strings.Lines(testfile.Read(t, idFile)) {
		var ids reentry.OrderIDs
		if err := json.Unmarshal([]byte(line), &ids); err != nil {
			t.Fatal(err)
		}
		newIDs[ids.Old] = ids.New
	}
	for id, want := range d.orders {
		var page api.ReservationPage
		c.mustGet(t, adminPort, "/v1/reservations?reference="+want.Reference, &page)
		if len(page.Data) != 1 {
			t.Errorf("%s has the reservations %+v, want one", want.Reference, page.Data)
			continue
		}
		if got := &page.Data[0]; got.ID != newIDs[id] || got.BuyerID != want.BuyerID || describeUnits(got) != describeUnits(&want) {
			t.Errorf("the order is %+v, want %+v with the ID %q", got, want, newIDs[id])
		}
	}
}

// checkShop resumes sales, reopens the drop with two units, and sells with the old cluster's token.
func (d *lostDrop) checkShop(t *testing.T, c *secureCluster, resumeArgs []string) {
	shop := c.newHTTPClient(t, d.shopToken)
	expect := func(sku, buyer, wantCode string) {
		t.Helper()
		resp, err := sendWithRetries(c.targets(), 0, clitest.Timeout, func(node *proctest.Process) (apitest.Response, error) {
			return apitest.CallWith(shop, http.MethodPost, node.HTTP, "/v1/reservations", sku, map[string]any{"sku": sku, "quantity": 1, "buyer_id": buyer})
		})
		if err != nil {
			t.Fatal(err)
		}
		var problem struct{ Code string }
		if resp.Decode(t, &problem); problem.Code != wantCode {
			t.Errorf("reserving %s for %s returned %s, want the error code %q", sku, buyer, resp.Body, wantCode)
		}
	}
	expect("mug", "new", "sku-paused")
	c.runCommand(t, resumeArgs...)
	expect("cap", "new", "sku-paused")
	expect("tee", "new", "sale-not-open")
	c.administer(t, http.MethodPatch, "/v1/skus/tee", map[string]any{"sale_ends_at": nil})
	c.runCommand(t, "sku", "restock", "tee", "2")
	await.Eventually(t, "the last waitlist entry gets an offer", func() error {
		var entry api.Reservation
		if c.mustGet(t, adminPort, "/v1/reservations/"+d.waiting, &entry); entry.Status != api.StatusReserved {
			return fmt.Errorf("it is %s", entry.Status)
		}
		return nil
	})
	expect("tee", "buyer-17", "buyer-limit-exceeded") // This buyer was first on the waitlist, so the order has a new ID.
	expect("tee", "new", "")
}
