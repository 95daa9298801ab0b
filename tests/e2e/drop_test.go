package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

var buildDropExample = sync.OnceValue(func() error {
	cmd := exec.Command("go", "build", "-C", proctest.RepositoryRoot, "-buildvcs=false", "-o", proctest.BinDir+"/drop", "./examples/drop")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the drop example: %w: %s", err, out)
	}
	_, err := os.ReadDir(proctest.RepositoryRoot + "/examples/drop") // Go's test cache then notices changes to the example.
	return err
})

// dropBinary returns the path of the program in examples/drop. The stockade binary is in the same directory.
func dropBinary(t *testing.T) string {
	t.Helper()
	proctest.CurrentBinary(t)
	if err := buildDropExample(); err != nil {
		t.Fatal(err)
	}
	return proctest.BinDir + "/drop"
}

// TestDropHandovers runs examples/drop against PostgreSQL and a cluster. No unit may be lost, or on sale in both.
func TestDropHandovers(t *testing.T) {
	t.Parallel()
	dropBinary(t)
	db, nodes := startPostgres(t), proctest.StartCluster(t)
	db.waitUntilReady(t)
	db.exec(t, "postgres", testfile.Read(t, proctest.RepositoryRoot+"/examples/drop/schema.sql"))
	var count int
	newItem := func(t *testing.T) *dropItem {
		count++
		d := &dropItem{t: t, db: db, Addresses: nodes[0].Addresses, sku: fmt.Sprint("shoe-", count)}
		db.exec(t, "postgres", "INSERT INTO stock VALUES ('"+d.sku+"', 50)")
		proctest.CreateSKU(t, nodes[0], d.sku, 0)
		return d
	}
	t.Run("crashes", func(t *testing.T) {
		step := 1
		for checkDropCrashes(newItem(t), step) {
			step++
		}
		t.Logf("killed the commands at each of %d steps", step-1)
		if step <= 5 { // "give" has four writes in PostgreSQL, and one in Stockade.
			t.Errorf("the commands have only %d steps, so the relays must have missed a write", step-1)
		}
	})
	for name, check := range map[string]func(*dropItem){
		"late payments, returns and a second drop": checkDropAftermath,
		"payment during take-back":                 checkPaymentDuringTakeBack,
		"crash during the retry of a rejection":    checkCrashAfterRejection,
		"concurrent commands":                      checkConcurrentDropCommands,
		"mistakes":                                 checkDropMistakes,
	} {
		t.Run(name, func(t *testing.T) { check(newItem(t)) })
	}
	for name, check := range dropStaffChecks {
		t.Run("staff/"+name, func(t *testing.T) { check(newItem(t)) })
	}
}

// checkDropCrashes kills each command at a step, and repeats it. It returns false if no command has that many steps.
func checkDropCrashes(d *dropItem, step int) bool {
	crashed := false
	crashAndRepeat := func(args ...string) {
		crashed = d.crashAt(step, args...) || crashed
		d.run(args...)
	}
	crashAndRepeat("give", "15", "spring")
	crashAndRepeat("give", "-3", "correction")
	d.changeStock(-2)
	crashAndRepeat("settle", "-2", "table")
	d.expect(40, 10)
	d.act(d.reserve(3), "confirm", http.StatusOK)
	d.endSale()
	crashAndRepeat("take-back")
	d.expect(47, 0)
	return crashed
}

func checkDropAftermath(d *dropItem) {
	d.run("give", "10", "spring")
	shipped, canceled := d.reserve(1), d.reserve(1)
	open := d.reserve(1)
	abandoned, late := d.reserve(1), d.reserveAndExpire(1)
	d.act(shipped, "confirm", http.StatusOK)
	d.act(shipped, "ship", http.StatusOK)
	d.act(canceled, "confirm", http.StatusOK)
	entry := api.WaitlistRequest{SKU: d.sku, Quantity: 7, BuyerID: "cy"}
	apitest.MustCall(d.t, http.StatusCreated, http.MethodPost, d.HTTP, "/v1/waitlist", d.sku, entry)
	d.endSale()
	d.run("take-back")
	d.expect(46, 0)

	d.act(late, "confirm", http.StatusGone)
	d.act(open, "confirm", http.StatusOK)
	d.act(abandoned, "cancel", http.StatusOK)
	d.act(canceled, "return", http.StatusOK)
	d.run("take-back")
	d.expect(48, 0)

	d.setPolicy("sale_ends_at", nil)
	d.run("give", "10", "spring") // The first drop must not be given twice.
	d.run("give", "7", "summer")
	d.expect(41, 7) // The first drop's waitlist gets nothing.
	d.act(d.reserve(7), "confirm", http.StatusOK)
	d.post(d.HTTP, "/v1/reservations/"+shipped+"/return", api.ReturnRequest{From: api.FromShipped})
	d.endSale()
	d.run("take-back")
	d.expect(42, 0)
}

// rejectTakeBack lets a late payment overtake the adjustment of two units, and then returns that order.
func (d *dropItem) rejectTakeBack() {
	d.run("give", "2", "spring")
	late := d.reserveAndExpire(2)
	d.endSale()
	d.crashWhen(func(message string) bool { return strings.Contains(message, "/adjust") }, "take-back")
	d.act(late, "confirm", http.StatusOK)
	d.run("take-back")
	d.expect(48, 0)
	d.act(late, "return", http.StatusOK)
}

// checkCrashAfterRejection loses the response to a successful retry. The handover must be pending again, or its key
// could expire unnoticed while neither system has the units.
func checkCrashAfterRejection(d *dropItem) {
	d.rejectTakeBack()
	var wasSent atomic.Bool
	d.crashWhen(func(message string) bool { return wasSent.Swap(strings.Contains(message, `"delta"`)) }, "take-back")
	d.expect(48, 0)
	if out, err := d.command("status").CombinedOutput(); !strings.Contains(string(out), "unfinished") {
		d.t.Errorf("drop status returned %v and %q, want it to report the unfinished handover", err, out)
	}
	d.run("take-back")
	d.expect(50, 0)
}

// checkPaymentDuringTakeBack lets a delayed duplicate of a rejected adjustment succeed.
func checkPaymentDuringTakeBack(d *dropItem) {
	d.rejectTakeBack()
	d.sendDelayedDuplicate()
	d.run("take-back")
	d.expect(50, 0)
}

// sendDelayedDuplicate repeats the adjustment that rejectTakeBack has caused to fail.
func (d *dropItem) sendDelayedDuplicate() {
	var key string
	d.query("SELECT key::text FROM handovers WHERE sku = $1 AND state = 'rejected'", &key)
	duplicate := api.AdjustRequest{Delta: -2, Reason: "handover " + key}
	apitest.MustCall(d.t, http.StatusOK, http.MethodPost, d.Ops, "/v1/skus/"+d.sku+"/adjust", key, duplicate)
}

func checkConcurrentDropCommands(d *dropItem) {
	runConcurrently := func(args ...string) {
		var commands sync.WaitGroup
		for range 4 {
			commands.Go(func() { d.run(args...) })
		}
		commands.Wait()
	}
	runConcurrently("give", "10", "spring")
	d.expect(40, 10)
	d.endSale()
	runConcurrently("take-back")
	d.expect(50, 0)
}

func checkDropMistakes(d *dropItem) {
	for _, isRetry := range []bool{false, true} {
		out, err := d.command("give", "10", "spring").CombinedOutput()
		if err != nil || strings.Contains(string(out), "use another name") != isRetry {
			d.t.Errorf("drop give returned %v and %q, want success, and a notice only for a retry (%t)", err, out, isRetry)
		}
	}
	d.expectError("Usage", "give", "10")
	d.expectError("whole number", "give", "0", "summer")
	d.expectError("too few units", "give", "-11", "summer")
	d.expectError("followed by", "settle", "1", "shelf")
	d.expectError("too few units", "give", "41", "summer")
	d.expectError("another name", "give", "11", "spring")
	d.expectError("has not ended", "take-back")
	for _, field := range []string{"backorder_limit", "safety_stock"} {
		d.setPolicy(field, 3)
		d.expectError("Set both to 0", "give", "1", "summer")
		d.setPolicy(field, 0)
	}
	d.endSale()
	d.expectError("has ended", "give", "1", "summer")
	d.db.exec(d.t, "postgres", "UPDATE handovers SET state = 'pending', pending_at = '2000-01-01' WHERE sku = '"+d.sku+"'")
	d.expectError("too old", "take-back")
	d.expect(40, 10)
	d.sku = "missing"
	d.expectError("no such SKU", "give", "1", "summer")
}

// dropItem is a SKU that starts with 50 units in the stock table and none in Stockade.
type dropItem struct {
	proctest.Addresses
	t   *testing.T
	db  *postgres
	sku string
}

// command prepares a command of the example, with the SKU as its first argument.
func (d *dropItem) command(args ...string) *exec.Cmd {
	cmd := exec.Command(proctest.BinDir+"/drop", append([]string{args[0], d.sku}, args[1:]...)...)
	cmd.Env = []string{"PGHOST=" + d.db.Dir, "PGUSER=postgres", "PGSSLMODE=disable", "STOCKADE_OPS_URL=http://" + d.Ops}
	return cmd
}

func (d *dropItem) run(args ...string) {
	d.t.Helper()
	if out, err := d.command(args...).CombinedOutput(); err != nil {
		d.t.Errorf("drop %q failed with %v: %s", args, err, out)
	}
}

// expectError checks that a command fails with a message that contains want, and returns its output.
func (d *dropItem) expectError(want string, args ...string) string {
	d.t.Helper()
	out, err := d.command(args...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		d.t.Errorf("drop %q returned %v and %q, want an error with %q", args, err, out, want)
	}
	return string(out)
}

// postgresWriteResponse matches the command tag with which PostgreSQL acknowledges a write.
var postgresWriteResponse = regexp.MustCompile(`(INSERT|UPDATE|DELETE) [\d ]+\x00|COMMIT\x00`)

// crashAt kills a command at a step. The response to every write in PostgreSQL or Stockade is a step. The command keeps
// no state of its own, so a crash at any other message has the same effect as a crash at the step before it.
func (d *dropItem) crashAt(step int, args ...string) bool {
	var steps atomic.Int64
	var isStockadeWriting atomic.Bool
	return d.crashWhen(func(message string) bool {
		isStep := postgresWriteResponse.MatchString(message)
		switch {
		case strings.HasPrefix(message, "POST "), strings.HasPrefix(message, "DELETE "):
			isStockadeWriting.Store(true)
		case strings.HasPrefix(message, "HTTP/"):
			isStep = isStockadeWriting.Swap(false)
		}
		return isStep && steps.Add(1) >= int64(step)
	}, args...)
}

// crashWhen runs a command, and kills it instead of delivering the first message for which isFatal returns true. It
// reports whether there was such a message.
func (d *dropItem) crashWhen(isFatal func(message string) bool, args ...string) bool {
	d.t.Helper()
	cmd := d.command(args...)
	started := make(chan struct{})
	var crashed atomic.Bool
	mayDeliver := func(message string) bool {
		<-started
		if isFatal(message) {
			crashed.Store(true)
			_ = cmd.Process.Kill()
		}
		return !crashed.Load()
	}
	dbPort := startMessageRelay(d.t, "unix", filepath.Join(d.db.Dir, ".s.PGSQL.5432"), mayDeliver)
	adminPort := startMessageRelay(d.t, "tcp", d.Ops, mayDeliver)
	cmd.Env = append(cmd.Env, "PGHOST=127.0.0.1", "PGPORT="+dbPort, "STOCKADE_OPS_URL=127.0.0.1:"+adminPort)
	cmd.Stderr = d.t.Output()
	if err := cmd.Start(); err != nil {
		d.t.Fatal(err)
	}
	close(started)
	if err := cmd.Wait(); err != nil && !crashed.Load() {
		d.t.Fatalf("drop %q failed with %v", args, err)
	}
	if inTable, sku := d.stock(); inTable+sku.OnHand > 50 {
		d.t.Fatalf("after a crash of %q, the table has %d units and Stockade %d, want at most 50 in total", args, inTable, sku.OnHand)
	}
	return crashed.Load()
}

// startMessageRelay forwards connections to a server until the test ends, and returns its own port. It closes a
// connection when mayDeliver rejects the bytes of a read.
func startMessageRelay(t *testing.T, network, server string, mayDeliver func(message string) bool) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	forward := func(to io.WriteCloser, from io.Reader) {
		defer to.Close()
		buffer := make([]byte, 1<<16)
		for {
			n, err := from.Read(buffer)
			if err != nil || !mayDeliver(string(buffer[:n])) {
				return
			}
			to.Write(buffer[:n])
		}
	}
	go func() {
		for {
			front, err := listener.Accept()
			if err != nil {
				return
			}
			back, err := net.Dial(network, server)
			if err != nil {
				front.Close()
				continue
			}
			go forward(front, back)
			go forward(back, front)
		}
	}()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	return port
}

// query reads one value. The query's parameter is the SKU.
func (d *dropItem) query(sql string, result any) {
	d.t.Helper()
	conn, err := pgx.Connect(d.t.Context(), d.db.URL)
	if err != nil {
		d.t.Fatal(err)
	}
	defer conn.Close(d.t.Context())
	if err := conn.QueryRow(d.t.Context(), sql, d.sku).Scan(result); err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
}

func (d *dropItem) stock() (inTable int64, sku api.SKU) {
	d.t.Helper()
	d.query("SELECT quantity FROM stock WHERE sku = $1", &inTable)
	apitest.MustCall(d.t, http.StatusOK, http.MethodGet, d.Ops, "/v1/skus/"+d.sku+"?consistency=strong", "", nil).Decode(d.t, &sku)
	return inTable, sku
}

func (d *dropItem) expect(wantInTable, wantAvailable int64) {
	d.t.Helper()
	if inTable, sku := d.stock(); inTable != wantInTable || sku.Available+sku.InTransit != wantAvailable {
		d.t.Fatalf("%s has %d units in the table and %+v in Stockade, want %d and %d available",
			d.sku, inTable, sku.Sums, wantInTable, wantAvailable)
	}
}

func (d *dropItem) setPolicy(field string, value any) {
	d.t.Helper()
	apitest.MustCall(d.t, http.StatusOK, http.MethodPatch, d.Ops, "/v1/skus/"+d.sku, "", map[string]any{field: value})
}

func (d *dropItem) endSale() { d.setPolicy("sale_ends_at", api.TimeOf(time.Now().Add(-time.Minute))) }

func (d *dropItem) reserve(units int64) (id string) {
	d.t.Helper()
	var r api.Reservation
	request := api.ReserveRequest{SKU: d.sku, Quantity: units}
	apitest.MustCall(d.t, http.StatusCreated, http.MethodPost, d.HTTP, "/v1/reservations", client.NewKey(), request).Decode(d.t, &r)
	return r.ID
}

func (d *dropItem) act(id, action string, wantStatus int) {
	d.t.Helper()
	apitest.MustCall(d.t, wantStatus, http.MethodPost, d.HTTP, "/v1/reservations/"+id+"/"+action, "", nil)
}

// reserveAndExpire creates a reservation, and waits until it has expired and released its units.
func (d *dropItem) reserveAndExpire(units int64) (id string) {
	d.t.Helper()
	_, before := d.stock()
	var r api.Reservation
	request := map[string]any{"sku": d.sku, "quantity": units, "ttl_seconds": 1}
	apitest.MustCall(d.t, http.StatusCreated, http.MethodPost, d.HTTP, "/v1/reservations", client.NewKey(), request).Decode(d.t, &r)
	await.Eventually(d.t, "the reservation expires", func() error {
		if _, sku := d.stock(); sku.Reserved != before.Reserved {
			return fmt.Errorf("%d units are reserved, want %d", sku.Reserved, before.Reserved)
		}
		return nil
	})
	return r.ID
}
