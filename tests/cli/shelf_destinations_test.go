//go:build unix

package cli

// This part of the shelf test runs the exporters of the restore procedure, and compares their destinations with the orders.

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/pgtest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
)

// loadBalancer keeps its address when the cluster is replaced. It adds an application's token to a request that has none.
type loadBalancer struct {
	*httptest.Server
	node, token atomic.Value
}

func startLoadBalancer(t *testing.T) *loadBalancer {
	b := new(loadBalancer)
	b.Server = httptest.NewServer(bufferRequests(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: b.node.Load().(string)})
			if token, isSet := b.token.Load().(string); isSet && r.In.Header.Get("Authorization") == "" {
				r.Out.Header.Set("Authorization", "Bearer "+token)
			}
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}))
	t.Cleanup(b.Close)
	return b
}

// forwardTo sets the node, and returns the address of the load balancer.
func (b *loadBalancer) forwardTo(node string) string {
	b.node.Store(node)
	return b.Listener.Addr().String()
}

func (b *loadBalancer) useToken(token string) { b.token.Store(token) }

// exporterProcess is a "stockade events" that can be restarted.
type exporterProcess struct {
	t     *testing.T
	args  []string
	log   *clitest.SyncBuffer // The log since the last start, or nil if the exporter is stopped.
	stop  func()
	offer string // The value of --after that the log has offered.
}

func (e *exporterProcess) restart(flags ...string) {
	e.stop()
	ctx, cancel := context.WithCancel(e.t.Context())
	log := new(clitest.SyncBuffer)
	var running sync.WaitGroup
	running.Go(func() { run(ctx, slices.Concat(e.args, flags), io.Discard, log) })
	e.log = log
	e.stop = func() {
		cancel()
		running.Wait()
		e.log = nil
	}
}

// shelfWarehouse receives webhooks, and ships one parcel for each confirmation that has a new ID. It also ships each order of a
// snapshot that it has missed.
type shelfWarehouse struct {
	mu         sync.Mutex
	seenIDs    map[string]bool
	shipped    map[string]bool // By first reservation ID.
	parcels    map[string]int  // By buyer. Each buyer has one order.
	inSnapshot []string        // The buyers whose reservations a snapshot has shown.
	unsoldTo   []string        // The buyers whose reservations look expired or canceled.
}

func (w *shelfWarehouse) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var e api.Event
	if json.NewDecoder(r.Body).Decode(&e) != nil || e.Data.Reservation == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	id, reservation := r.Header.Get("Webhook-Id"), e.Data.Reservation
	if e.Type == api.EventReservation {
		w.inSnapshot = append(w.inSnapshot, reservation.BuyerID)
	}
	order := cmp.Or(e.Data.FirstID, reservation.ID)
	isMissed := e.Type == api.EventReservation && reservation.Status == api.StatusConfirmed && !w.shipped[order]
	if isMissed || e.Type == api.EventConfirmed && !w.seenIDs[id] {
		w.parcels[reservation.BuyerID]++
		w.shipped[order] = true
	}
	if reservation.Status == api.StatusExpired || reservation.Status == api.StatusCanceled {
		w.unsoldTo = append(w.unsoldTo, reservation.BuyerID)
	}
	w.seenIDs[id] = true
}

// awaitSnapshotOf waits until a snapshot has shown a buyer's order.
func (w *shelfWarehouse) awaitSnapshotOf(t *testing.T, buyer string) {
	await.Until(t, "the warehouse has the snapshot", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return slices.Contains(w.inSnapshot, buyer)
	})
}

// shelfDestinations has a webhook, a file and tables, with their exporters.
type shelfDestinations struct {
	t                     *testing.T
	webhook, file, tables *exporterProcess
	warehouse             *shelfWarehouse
	filePath, databaseURL string
}

// startShelfDestinations starts the exporters of a cluster without orders, which need no --after.
func startShelfDestinations(t *testing.T, db *pgtest.Server, target, token string) *shelfDestinations {
	dir, schema := t.TempDir(), "shop_"+strings.ToLower(rand.Text())
	d := &shelfDestinations{
		t:           t,
		warehouse:   &shelfWarehouse{seenIDs: map[string]bool{}, shipped: map[string]bool{}, parcels: map[string]int{}},
		filePath:    filepath.Join(dir, "events.jsonl"),
		databaseURL: db.URL + "&search_path=" + schema,
	}
	await.Eventually(t, "the schema exists", func() error { return d.query(`CREATE SCHEMA ` + schema) })
	endpoint := httptest.NewServer(d.warehouse)
	t.Cleanup(endpoint.Close)
	start := func(flags ...string) *exporterProcess {
		e := &exporterProcess{t: t, args: append([]string{"events", "--target", target, "--token", token}, flags...), stop: func() {}}
		e.restart()
		t.Cleanup(func() { e.stop() })
		await.Until(t, "the exporter has started", func() bool { return strings.Contains(e.log.String(), "exporting events") })
		return e
	}
	secrets := testfile.Write(t, "secrets", client.NewWebhookSecret())
	d.webhook = start("--to", endpoint.URL, "--secrets", secrets, "--state", filepath.Join(dir, "state"))
	d.file = start("--to", d.filePath)
	d.tables = start("--to", d.databaseURL)
	return d
}

func (d *shelfDestinations) exporters() []*exporterProcess {
	return []*exporterProcess{d.webhook, d.file, d.tables}
}

func (d *shelfDestinations) stop() {
	for _, e := range d.exporters() {
		e.stop()
	}
}

// query runs a statement, and scans its row into results, if there are any.
func (d *shelfDestinations) query(sql string, results ...any) error {
	db, err := pgx.Connect(d.t.Context(), d.databaseURL)
	if err != nil {
		return err
	}
	defer db.Close(d.t.Context())
	if len(results) == 0 {
		_, err = db.Exec(d.t.Context(), sql)
		return err
	}
	return db.QueryRow(d.t.Context(), sql).Scan(results...)
}

// readOffers starts the exporters that are stopped, and waits until each has logged its --after. It returns the log of a
// started exporter whose token is rejected.
func (d *shelfDestinations) readOffers() error {
	for _, e := range d.exporters() {
		isRestarted := e.log == nil
		if isRestarted {
			e.restart()
		}
		var log string
		await.Until(d.t, "the exporter offers a cursor, or cannot read the events", func() bool {
			log = e.log.String()
			return offeredCursor.MatchString(log) || isRestarted && strings.Contains(log, "API token")
		})
		if !offeredCursor.MatchString(log) {
			e.stop()
			return errors.New(log)
		}
		e.offer = offeredCursor.FindStringSubmatch(log)[1]
	}
	var lost int
	if err := d.query(`SELECT count(lost_at) FROM stockade_reservations`, &lost); err != nil || lost > 0 {
		return fmt.Errorf("without --after, the tables have %d lost orders (error %w), want no change", lost, err)
	}
	return nil
}

func (d *shelfDestinations) acceptOffers() error {
	for _, e := range d.exporters() {
		e.restart("--after", e.offer)
	}
	return nil
}

// checkNoneWaits returns the log of an exporter that waits for an operator.
func (d *shelfDestinations) checkNoneWaits() error {
	for _, e := range d.exporters() {
		if log := e.log.String(); offeredCursor.MatchString(log) {
			return errors.New(log)
		}
	}
	return nil
}

// compareTables returns an error unless the tables have a number of orders, each of which is of another buyer.
func (d *shelfDestinations) compareTables(want int) error {
	var orders, buyers int
	err := d.query(`SELECT count(*), count(DISTINCT buyer_id) FROM stockade_reservations WHERE status = 'confirmed'`, &orders, &buyers)
	if err == nil && (orders != want || buyers != want) {
		err = fmt.Errorf("the tables have %d orders of %d buyers, want %d", orders, buyers, want)
	}
	return err
}

// compareFile returns an error unless the file has a number of orders by their first IDs, and no ID of an event twice.
func (d *shelfDestinations) compareFile(want int) error {
	content, err := os.ReadFile(d.filePath)
	orders, eventIDs := map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(string(content)) {
		var e api.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			return err
		}
		if eventIDs[e.ID] && !strings.HasPrefix(e.ID, "present-") { // An interrupted snapshot starts over.
			return fmt.Errorf("the file has the event %s twice", e.ID)
		}
		eventIDs[e.ID] = true
		if e.Type == api.EventConfirmed {
			orders[cmp.Or(e.Data.FirstID, e.Data.Reservation.ID)] = true
		}
	}
	if err == nil && len(orders) != want {
		err = fmt.Errorf("the file has %d orders, want %d", len(orders), want)
	}
	return err
}

// compareParcels returns an error unless the warehouse has shipped one parcel to each of a number of buyers.
func (d *shelfDestinations) compareParcels(want int) error {
	w := d.warehouse
	w.mu.Lock()
	defer w.mu.Unlock()
	for buyer, parcels := range w.parcels {
		if parcels > 1 || slices.Contains(w.unsoldTo, buyer) {
			d.t.Fatalf("%s has got %d parcels, and the orders of %q look unsold, want one parcel and a paid order", buyer, parcels, w.unsoldTo)
		}
	}
	if len(w.parcels) != want {
		return fmt.Errorf("the warehouse has shipped %d orders, want %d", len(w.parcels), want)
	}
	return nil
}

// expectOrders waits until each destination has a number of orders. It skips a webhook that is stopped.
func (d *shelfDestinations) expectOrders(want int) {
	await.Eventually(d.t, "each destination has every order once", func() error {
		err := errors.Join(d.compareFile(want), d.compareTables(want))
		if d.webhook.log != nil {
			err = errors.Join(err, d.compareParcels(want))
		}
		return err
	})
}
