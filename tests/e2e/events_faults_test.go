package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

// TestEveryOrderReachesEveryDestination sells while the destinations fail some requests, hang and recover, and while
// their exporters are killed and frozen. Each destination has two exporters.
//
// Each round injects every fault once, in a random order. EXPORT_ROUNDS sets the number of rounds, and EXPORT_BINARY runs
// the exporters of another binary.
func TestEveryOrderReachesEveryDestination(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	seed := testseed.Seed(t, "EXPORT_ROUNDS", "EXPORT_BINARY")
	x := startFaultyExport(t, seed)
	faults := []struct {
		name   string
		inject func()
	}{
		{"the destinations fail half of their requests", x.failSomeRequests},
		{"the destinations hang", x.hangDestinations},
		{"exporters are killed", x.killExporters},
		{"exporters are frozen", x.freezeExporters},
		{"the file is rotated", x.rotateFile},
	}
	for range int(numberFromEnv(t, "EXPORT_ROUNDS", 1)) {
		for _, i := range x.rng.Perm(len(faults)) {
			t.Log(faults[i].name)
			faults[i].inject()
		}
	}
	for _, compare := range []func() error{
		func() error { return x.compareOrders("webhook", x.receiver.orders()) },
		x.compareFiles,
		x.compareTables,
	} {
		if err := await.Poll(2*clitest.Timeout, compare); err != nil {
			t.Errorf("after the faults have ended: %v", err)
		}
	}
	if sold := reconcileStock(t, x.node.Addresses, exportedSKU).Committed; sold != int64(len(x.buyers.confirmed)) {
		t.Errorf("the cluster has sold %d units, want the %d of the tables", sold, len(x.buyers.confirmed))
	}
}

// faultyExport is a cluster with all three destinations.
type faultyExport struct {
	t      *testing.T
	rng    *rand.Rand
	node   *proctest.Process
	buyers *exportBuyers

	db       *postgres
	receiver *faultyReceiver
	files    []string // the output file, followed by its rotated predecessors

	toPostgres, toWebhook, toFile [2]*proctest.Process
}

// startFaultyExport starts all processes, and waits until each destination receives orders.
func startFaultyExport(t *testing.T, seed uint64) *faultyExport {
	dir := t.TempDir()
	x := &faultyExport{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), node: proctest.StartDev(t), db: startPostgres(t),
		receiver: &faultyReceiver{rng: rand.New(rand.NewPCG(seed, 1)), accepted: make(map[string]bool)},
		files:    []string{filepath.Join(dir, "events.jsonl")},
	}
	x.buyers = newExportBuyers(t, x.node)
	x.db.waitUntilReady(t)
	server := httptest.NewServer(x.receiver)
	t.Cleanup(server.Close)
	binary := cmp.Or(os.Getenv("EXPORT_BINARY"), proctest.CurrentBinary(t))
	secrets := testfile.Write(t, "secrets", client.NewWebhookSecret())
	for i, database := range []string{x.db.URL, x.db.startTransactionPooler(t)} {
		x.toPostgres[i] = startExporter(t, binary, x.node, "--to", database)
		x.toWebhook[i] = startExporter(t, binary, x.node, "--to", server.URL, "--after", client.Oldest,
			"--types", string(api.EventConfirmed), "--secrets", secrets, "--state", filepath.Join(dir, "state"))
		x.toFile[i] = startExporter(t, binary, x.node, "--to", x.files[0])
	}
	// The file's exporters have no --after, which would hide a lost position.
	await.Eventually(t, "the file receives events", func() error {
		_, err := x.buyers.shop.Reserve(t.Context(), client.NewKey(), api.ReserveRequest{SKU: exportedSKU, Quantity: 1})
		if text, _ := os.ReadFile(x.files[0]); !bytes.Contains(text, []byte(exportedSKU)) {
			return errors.Join(err, errors.New("it has none"))
		}
		return nil
	})
	x.buyers.buy(t, 1)
	await.Eventually(t, "the tables receive orders", x.compareTables)
	return x
}

// duringSale calls fault at a random moment while the exporters are busy.
func (x *faultyExport) duringSale(fault func()) {
	var sale sync.WaitGroup
	defer sale.Wait()
	sale.Go(func() { x.buyers.buy(x.t, 300) })
	x.pauseUpTo(150 * time.Millisecond)
	fault()
}

func (x *faultyExport) pauseUpTo(limit time.Duration) {
	time.Sleep(time.Duration(x.rng.Int64N(int64(limit))))
}

// failSomeRequests rejects more than a thousand orders, and fails transactions when they commit.
func (x *faultyExport) failSomeRequests() {
	x.db.exec(x.t, "postgres", `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'injected fault'; END $$;
		CREATE CONSTRAINT TRIGGER fail AFTER UPDATE ON stockade_position INITIALLY DEFERRED
		FOR EACH ROW WHEN (txid_current() % 4 < 2) EXECUTE FUNCTION fail()`)
	x.receiver.setFaults(0.5, nil)
	x.buyers.buy(x.t, 3000)
	err := await.Poll(2*clitest.Timeout, func() error {
		if n := x.receiver.rejectedOrders(); n < 1200 {
			return fmt.Errorf("the receiver has rejected only %d orders, want about 1,500", n)
		}
		return nil
	})
	if err != nil {
		x.t.Errorf("rejected orders keep the exporter from sending the others: %v", err)
	}
	x.receiver.setFaults(0, nil)
	x.db.exec(x.t, "postgres", `DROP FUNCTION fail CASCADE`)
}

func (x *faultyExport) hangDestinations() {
	recovered := make(chan struct{})
	defer close(recovered)
	x.receiver.setFaults(0.1, recovered)
	defer x.receiver.setFaults(0, nil)
	lock := openSession(x.t, x.db.URL, `BEGIN; LOCK stockade_lines IN EXCLUSIVE MODE`)
	defer lock.Close(x.t.Context())
	x.killExporters()
	x.pauseUpTo(2 * time.Second)
}

// oneOfEach returns the first or the second exporter of each destination.
func (x *faultyExport) oneOfEach(i int) []*proctest.Process {
	return []*proctest.Process{x.toPostgres[i], x.toWebhook[i], x.toFile[i]}
}

func (x *faultyExport) killExporters() {
	for _, i := range x.rng.Perm(2) {
		x.duringSale(func() {
			for _, p := range x.oneOfEach(i) {
				p.Kill(x.t)
				p.Start(x.t)
			}
		})
	}
}

// freezeExporters thaws each exporter only after the tables have moved on without it.
func (x *faultyExport) freezeExporters() {
	for _, i := range x.rng.Perm(2) {
		signal := func(s syscall.Signal) {
			for _, p := range x.oneOfEach(i) {
				p.Signal(x.t, s)
			}
		}
		x.duringSale(func() { signal(syscall.SIGSTOP) })
		x.buyers.buy(x.t, 10)
		if err := await.Poll(clitest.Timeout, x.compareTables); err != nil {
			x.t.Errorf("the standby did not take over from a frozen exporter: %v", err)
		}
		x.duringSale(func() { signal(syscall.SIGCONT) })
	}
}

// rotateFile renames the file while its exporters run, and again while they are down.
func (x *faultyExport) rotateFile() {
	rename := func() {
		rotated := fmt.Sprint(x.files[0], ".", len(x.files))
		if err := os.Rename(x.files[0], rotated); err != nil && !errors.Is(err, os.ErrNotExist) {
			x.t.Fatal(err)
		}
		x.files = append(x.files, rotated)
	}
	x.duringSale(rename)
	x.duringSale(func() {
		for _, p := range x.toFile {
			p.Kill(x.t)
		}
	})
	x.duringSale(rename)
	for _, p := range x.toFile {
		p.Start(x.t)
	}
}

func (x *faultyExport) compareTables() error {
	return x.db.compareSales(x.t.Context(), len(x.buyers.confirmed), int64(len(x.buyers.confirmed)))
}

// compareOrders returns an error unless a destination has every acknowledged confirmation.
func (x *faultyExport) compareOrders(destination string, delivered map[string]bool) error {
	missing := 0
	for _, id := range x.buyers.confirmed {
		if !delivered[id] {
			missing++
		}
	}
	if missing > 0 {
		return fmt.Errorf("%d of %d orders have not reached the %s", missing, len(x.buyers.confirmed), destination)
	}
	return nil
}

// compareFiles returns an error unless all lines of the files are valid, and have each confirmation exactly once.
func (x *faultyExport) compareFiles() error {
	orders := make(map[string]bool)
	for _, name := range x.files {
		text, _ := os.ReadFile(name) // A rotation may have found no file.
		for line := range bytes.Lines(text) {
			var e api.Event
			if err := json.Unmarshal(line, &e); err != nil {
				return fmt.Errorf("%s has the invalid line %q: %w", name, line, err)
			}
			if e.Type != api.EventConfirmed {
				continue
			}
			if orders[e.Data.Reservation.ID] {
				return fmt.Errorf("%s repeats event %s", name, e.ID)
			}
			orders[e.Data.Reservation.ID] = true
		}
	}
	return x.compareOrders("files", orders)
}

// faultyReceiver is a webhook endpoint that fails the requests for a share of the orders.
type faultyReceiver struct {
	mu           sync.Mutex
	rng          *rand.Rand
	failingShare float64
	hangUntil    chan struct{}   // if set, a failing request gets no response until the channel is closed
	rejected     map[string]bool // the orders that keep failing until the next setFaults
	accepted     map[string]bool
}

func (r *faultyReceiver) setFaults(failingShare float64, hangUntil chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failingShare = failingShare
	r.hangUntil = hangUntil
	r.rejected = make(map[string]bool)
}

func (r *faultyReceiver) rejectedOrders() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.rejected)
}

func (r *faultyReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var e api.Event
	if err := json.NewDecoder(req.Body).Decode(&e); err != nil { // The exporter was killed while it sent the request.
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	id := e.Data.Reservation.ID
	r.mu.Lock()
	fails := r.rejected[id] || r.rng.Float64() < r.failingShare
	if fails {
		r.rejected[id] = true
	} else {
		r.accepted[id] = true
	}
	hangUntil := r.hangUntil
	r.mu.Unlock()
	if fails {
		if hangUntil != nil {
			<-hangUntil
		}
		w.WriteHeader(http.StatusInternalServerError)
	}
}

// orders returns the orders whose confirmation the receiver has accepted.
func (r *faultyReceiver) orders() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.accepted)
}
