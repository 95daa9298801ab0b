package e2e

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/cmd/stockade/exporter"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// fakeCluster implements exporter.Cluster.
type fakeCluster struct {
	isForeign     bool
	awaitsReentry bool
	backupAt      api.Time
	purgedBefore  api.Time // The start of the return window, or 0 if it covers all orders.
	reservations  []*api.Reservation
	unreadableID  string // Reading this reservation fails.
	skus          []string
}

func (c *fakeCluster) CreatedReservation(context.Context, string) (bool, error) {
	return !c.isForeign, nil
}

func (c *fakeCluster) RestoredBackup(context.Context) (exporter.Restore, error) {
	return exporter.Restore{BackupAt: c.backupAt, ReturnWindow: time.Since(c.purgedBefore.Time()), AwaitsReentry: c.awaitsReentry}, nil
}

func (c *fakeCluster) Reservations(_ context.Context, ids []string) (states []exporter.ReservationState, err error) {
	for _, id := range ids {
		if id == c.unreadableID {
			return nil, errors.New("the shard is unavailable")
		}
		state := exporter.ReservationState{IsMissing: true}
		for _, r := range c.reservations {
			if r.ID == id {
				state = exporter.ReservationState{Reservation: r}
			}
		}
		states = append(states, state)
	}
	return states, nil
}

func (c *fakeCluster) LacksSKUs(_ context.Context, skus []string) (lacks []bool, err error) {
	for _, sku := range skus {
		lacks = append(lacks, !slices.Contains(c.skus, sku))
	}
	return lacks, nil
}

// cursorAt returns a cursor of a cluster with one shard. The index 0 means that the snapshot is incomplete.
func cursorAt(cluster, index byte) string {
	return base64.RawURLEncoding.EncodeToString([]byte{1, cluster, 0, 0, 0, index, 0})
}

// cursorOfCluster returns a value of --after that lets an exporter move to a node's cluster.
func cursorOfCluster(t *testing.T, node *proctest.Process) string {
	var cluster api.Cluster
	apitest.MustCall(t, http.StatusOK, http.MethodGet, node.Ops, "/v1/cluster", "", nil).Decode(t, &cluster)
	return (&router.EventCursor{ClusterChecksum: router.ClusterChecksumOf(cluster.ClusterID)}).String()
}

// tableWriter writes events to the tables of one database.
type tableWriter struct {
	*exporter.Postgres
	t       *testing.T
	written int
}

func openTables(t *testing.T, url string, cluster *fakeCluster) *tableWriter {
	t.Helper()
	s := &exporter.Postgres{URL: url, Timeout: clitest.Timeout, Cluster: cluster, Log: slog.New(slog.DiscardHandler)}
	t.Cleanup(func() { s.Close() })
	w := &tableWriter{Postgres: s, t: t}
	w.restart()
	return w
}

// restart reopens the sink, as a new process would.
func (w *tableWriter) restart() {
	w.t.Helper()
	w.Close()
	await.Eventually(w.t, "the lock is free", func() error {
		_, err := w.Open(w.t.Context())
		return err
	})
}

func (w *tableWriter) write(cursor string, events ...api.Event) {
	w.t.Helper()
	for i := range events {
		w.written++
		events[i].ID = fmt.Sprint(w.written)
	}
	if _, err := w.Write(w.t.Context(), events, cursor); err != nil {
		w.t.Fatal(err)
	}
}

// expect checks the rows of a query that selects one text.
func (w *tableWriter) expect(when, query, want string) {
	w.t.Helper()
	got := queryValue[string](w.t, w.URL, `SELECT coalesce(string_agg(line, ', ' ORDER BY line COLLATE "C"), '') FROM (`+query+`) AS q (line)`)
	if got != want {
		w.t.Errorf("%s, the tables have\n%s, want\n%s", when, got, want)
	}
}

// linesOf returns the lines of an order for the SKU "a".
func linesOf(quantity int64) []api.Line { return []api.Line{{SKU: "a", Quantity: quantity}} }

func orderOf(id string, status api.Status, endedAt api.Time) *api.Reservation {
	return &api.Reservation{ID: id, Status: status, EndedAt: endedAt, Lines: linesOf(3)}
}

func orderEvent(kind api.EventType, r *api.Reservation) api.Event {
	return api.Event{Type: kind, Timestamp: r.EndedAt, Data: api.EventData{Reservation: r}}
}

func saleEvent(id string, at api.Time) api.Event {
	r := orderOf(id, api.StatusConfirmed, at)
	r.BuyerID = "ann"
	return orderEvent(api.EventConfirmed, r)
}

// lateReturnEvent returns the event of an order's first return, which is one unit.
func lateReturnEvent(id string, at api.Time) api.Event {
	return api.Event{Type: api.EventReturnedLate, Timestamp: at, Data: api.EventData{
		Reservation: &api.Reservation{ID: id, Status: api.StatusConfirmed, Lines: linesOf(1)},
		Receipt:     &api.Receipt{ID: id, Lines: linesOf(1), Returned: linesOf(1)},
	}}
}

func skuEvent(kind api.EventType, sku string, onHand int64) api.Event {
	return api.Event{Type: kind, Timestamp: 1000, Data: api.EventData{SKU: &api.SKUSummary{SKU: sku, OnHand: onHand}}}
}

const (
	orderStatesQuery = `SELECT concat_ws(' ', id, status, nullif(buyer_id, ''), quantity, shipped, returned, CASE WHEN lost_at IS NOT NULL THEN 'lost' END)
		FROM stockade_reservations JOIN stockade_lines ON reservation = id WHERE id NOT LIKE 'many%'`
	salesQuery = `SELECT type || ' ' || sum(quantity) FROM stockade_movements WHERE reservation IS NOT NULL GROUP BY type`
)

// checkRestore interrupts the corrections after a restore, and then replays events that are older than the states
// which the sink has read.
func checkRestore(t *testing.T, db *postgres) {
	const before, backupAt, after, restored = 1000, 2000, 3000, 4000
	db.exec(t, "postgres", `CREATE DATABASE restored`)
	cluster := &fakeCluster{isForeign: true, backupAt: backupAt}
	w := openTables(t, db.urlFor("postgres", "restored"), cluster)
	preorder := saleEvent("lost", after)
	preorder.Data.Reservation.ReadyAt = after
	shipment := &api.Receipt{ID: "shipped", Lines: linesOf(2), Shipped: linesOf(2)}
	events := []api.Event{
		saleEvent("purged", before), lateReturnEvent("purged", after),
		saleEvent("returned", before), lateReturnEvent("returned", after),
		saleEvent("returned-again", before), lateReturnEvent("returned-again", after),
		saleEvent("shipped", before), {Type: api.EventShippedLate, Timestamp: after, Data: api.EventData{Receipt: shipment}},
		saleEvent("reopened", after), saleEvent("sold-again", after), preorder, lateReturnEvent("lost", after),
		orderEvent(api.EventExpired, orderOf("expired", api.StatusExpired, after)),
	}
	for i := range 600 { // The corrections need two transactions.
		events = append(events, saleEvent(fmt.Sprint("many", i), after))
	}
	w.write(cursorAt(1, 1), events...)

	if _, err := w.Write(t.Context(), nil, cursorAt(2, 1)); err == nil {
		t.Fatal("the sink accepted the cursor of a cluster that has not been restored yet, want an error")
	}
	cluster.isForeign = false
	cluster.awaitsReentry = true
	if _, err := w.Write(t.Context(), nil, cursorAt(2, 1)); err == nil || !strings.Contains(err.Error(), "stockade reenter") {
		t.Fatalf("before the re-entry, Write returned %v, want an error that names that step", err)
	}
	w.expect("before the re-entry", `SELECT id FROM stockade_reservations WHERE lost_at IS NOT NULL`, "")
	cluster.awaitsReentry = false
	cluster.unreadableID = "shipped"
	returnedAgain := &api.Reservation{ID: "returned-again", Status: api.StatusConfirmed, Lines: linesOf(2), Returned: linesOf(1)}
	cluster.reservations = []*api.Reservation{
		orderOf("returned", api.StatusConfirmed, before), returnedAgain, orderOf("shipped", api.StatusConfirmed, before),
		orderOf("reopened", api.StatusReserved, 0), orderOf("sold-again", api.StatusConfirmed, restored),
	}
	if _, err := w.Write(t.Context(), nil, cursorAt(2, 1)); err == nil {
		t.Fatal("the sink wrote although an order was unreadable, want an error")
	}
	w.expect("after the interruption", `SELECT cursor FROM stockade_position`, cursorAt(1, 1))
	cluster.unreadableID = ""
	w.restart()
	w.write(cursorAt(2, 1), saleEvent("sold-again", restored), lateReturnEvent("returned-again", restored))
	w.expect("after the restore", orderStatesQuery, "expired expired 3 0 0, lost canceled ann 3 0 0 lost, purged confirmed ann 2 0 1, "+
		"reopened reserved ann 3 0 0, returned confirmed ann 3 0 0, returned-again confirmed ann 2 0 1, shipped confirmed ann 3 0 0, "+
		"sold-again confirmed ann 3 0 0")
	w.expect("after the restore", salesQuery, "returned 2, sold 15")
	w.expect("after the restore", `SELECT reservation FROM stockade_preorders WHERE ready_at IS NOT NULL`, "")

	cluster.reservations = append(cluster.reservations, orderOf("lost", api.StatusConfirmed, after))
	w.write(cursorAt(3, 1))
	w.expect("after the restore of a newer backup", orderStatesQuery+` AND id = 'lost'`, "lost confirmed ann 3 0 0")
	w.expect("after the restore of a newer backup", salesQuery, "returned 2, sold 18")
}

// checkRestoreOfPurgedOrders checks that an order which the return window no longer covers is not considered lost.
func checkRestoreOfPurgedOrders(t *testing.T, db *postgres) {
	const day = 86_400_000
	db.exec(t, "postgres", `CREATE DATABASE short_window`)
	w := openTables(t, db.urlFor("postgres", "short_window"), &fakeCluster{backupAt: day, purgedBefore: 3 * day})
	w.write(cursorAt(1, 1), saleEvent("old", 2*day), saleEvent("recent", 4*day))
	w.write(cursorAt(2, 1))
	w.expect("after the restore", orderStatesQuery, "old confirmed ann 3 0 0, recent canceled ann 3 0 0 lost")
}

// checkRestoreWithoutBackupTime checks that an order which an older cluster reopens is sold only once.
func checkRestoreWithoutBackupTime(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE unknown_time`)
	w := openTables(t, db.urlFor("postgres", "unknown_time"), new(fakeCluster))
	w.write(cursorAt(1, 1), saleEvent("absent", 1000), saleEvent("reopened", 1000))
	w.write(cursorAt(2, 1), orderEvent(api.EventReservation, orderOf("reopened", api.StatusReserved, 0)))
	w.expect("after the snapshot", salesQuery, "sold 3")
	w.write(cursorAt(2, 2), saleEvent("reopened", 2000))
	w.expect("after the confirmation", salesQuery, "sold 6")
}

func checkDeletedSKUs(t *testing.T, db *postgres) {
	db.createLatin1Tables(t, "catalog")
	w := openTables(t, db.urlFor("postgres", "catalog"), &fakeCluster{skus: []string{"KOŁO", "back", "late"}})
	const deleted = `SELECT sku FROM stockade_skus WHERE deleted_at IS NOT NULL`
	for _, sku := range []string{"KOŁO", "back", "late", "gone", "omitted"} {
		w.write(cursorAt(1, 1), skuEvent(api.EventSKUCreated, sku, 5))
	}
	w.write(cursorAt(1, 2), skuEvent(api.EventSKUDeleted, "gone", 0), skuEvent(api.EventSKUDeleted, "back", 0))
	w.expect("after two deletions", deleted, "back, gone")
	w.write(cursorAt(1, 3), skuEvent(api.EventSKUCreated, "back", 5))
	w.write(cursorAt(1, 0), skuEvent(api.EventSKU, "KOŁO", 5), skuEvent(api.EventSKU, "back", 5))
	w.expect("during a snapshot", deleted, "gone")
	w.restart()
	w.write(cursorAt(1, 0), skuEvent(api.EventSKU, "late", 5))
	w.write(cursorAt(1, 9))
	w.expect("after the snapshot", deleted, "gone, omitted")
	w.expect("after the snapshot", `SELECT concat_ws(' ', on_hand, sum(quantity)) FROM stockade_skus JOIN stockade_movements USING (sku)
		WHERE sku = 'omitted' GROUP BY on_hand`, "0 0")
}

// checkTablesOfEarlierRelease restores a backup with a role that cannot add the optional tables and columns.
func checkTablesOfEarlierRelease(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE first_release`)
	ownerURL := db.urlFor("postgres", "first_release")
	openTables(t, ownerURL, new(fakeCluster)).Close()
	db.exec(t, "first_release", `DROP TABLE stockade_movements, stockade_preorders;
		ALTER TABLE stockade_lines DROP shipped, DROP returned, DROP unshipped;
		ALTER TABLE stockade_reservations DROP updated_at, DROP lost_at;
		ALTER TABLE stockade_skus DROP deleted_at;
		REVOKE CREATE ON SCHEMA public FROM PUBLIC;
		CREATE ROLE restricted LOGIN;
		GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA public TO restricted`)
	w := openTables(t, db.urlFor("restricted", "first_release"), &fakeCluster{backupAt: 2000})
	w.write(cursorAt(1, 1), skuEvent(api.EventSKUCreated, "a", 5), saleEvent("kept", 1000), saleEvent("lost", 3000))
	w.write(cursorAt(2, 1))
	w.expect("after the restore", `SELECT id || ' ' || status FROM stockade_reservations`, "kept confirmed, lost canceled")
	w.expect("after the restore", `SELECT on_hand::text FROM stockade_skus`, "0")
	w.write(cursorAt(2, 2), receiptEvent("kept", 0), receiptEvent("old", 0))
	w.Close()
	owner := openTables(t, ownerURL, new(fakeCluster))
	owner.expect("after the owner's first run", orderStatesQuery, "kept confirmed ann 3 0 0, lost canceled ann 3 0 0, old confirmed 3 0 0")
}

// TestPostgresAfterRestore follows the manual: it re-enters the orders, and only then starts the exporter, which has
// only the data port and a token with the read role. The backup comes from a router of a grown cluster, and is restored
// into three nodes.
func TestPostgresAfterRestore(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	db, grown := startPostgres(t), startTestCluster(t, grownLayout)
	grown.grow(t)
	node := grown.routers[0]
	backup := filepath.Join(t.TempDir(), "backup")
	command := func(args ...string) string {
		r := proctest.RunCommand(t, append(args, "--ops-url", "http://"+node.Ops)...)
		r.ExpectCodeAndStderr(t, clitest.ExitOK)
		return strings.TrimSpace(r.Stdout)
	}
	reserve := func() string {
		var r api.Reservation
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, node.HTTP, "/v1/reservations", "", map[string]any{"sku": "a", "quantity": 1}).Decode(t, &r)
		return r.ID
	}
	confirm := func(id string) {
		apitest.MustCall(t, http.StatusOK, http.MethodPost, node.HTTP, "/v1/reservations/"+id+"/confirm", "", nil)
	}
	exportUntil := func(want string, flags ...string) {
		cmd := exec.Command(proctest.CurrentBinary(t), append([]string{"events", "--to", db.URL, "--target", node.HTTP}, flags...)...)
		cmd.Stderr = t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
		await.Eventually(t, "the tables have "+want, func() error { return db.compareTotals(t.Context(), want) })
		// After an interrupted snapshot, the next run would get another snapshot instead of the changes in between.
		await.Eventually(t, "the snapshot is complete", func() error { return db.checkSnapshotIsComplete(t.Context()) })
	}

	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/a", "", map[string]int{"on_hand": 2})
	exportUntil("0 confirmed, 0 lost,  sold, 1 SKUs")
	restock := func(units int64) {
		apitest.MustCall(t, http.StatusOK, http.MethodPost, node.Ops, "/v1/skus/a/restock", fmt.Sprint(units), api.RestockRequest{Quantity: units})
	}
	restock(1)
	confirm(reserve())
	open := reserve()
	command("backup", "--to", backup)
	restock(4)
	confirm(open)
	confirm(reserve())
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/lost", "", map[string]int{"on_hand": 1})
	exportUntil("3 confirmed, 0 lost, 3 sold, 2 SKUs")
	db.checkListOfMissingChanges(t, backup)

	node = startTestCluster(t, oneShardLayout).nodes[0]
	command("restore", "--yes", backup)
	var cluster api.Cluster
	apitest.MustCall(t, http.StatusOK, http.MethodGet, node.Ops, "/v1/cluster", "", nil).Decode(t, &cluster)
	if cluster.RestoredBackupAt == 0 {
		t.Error("the restored cluster reports no restored_backup_at")
	}
	command("cluster", "resume-sales", "--allow", "missing-orders")
	confirm(open)
	confirm(reserve())
	after := cursorOfCluster(t, node)
	admin := command("token", "create", "admin", "--role", "admin")
	token := command("token", "create", "exporter", "--role", "read", "--token", admin)
	exportUntil("3 confirmed, 1 lost, 3 sold, 1 SKUs", "--token", token, "--after", after)
}

// checkListOfMissingChanges compares the result of the manual's query with the changes of TestPostgresAfterRestore.
func (p *postgres) checkListOfMissingChanges(t *testing.T, backup string) {
	queries := testfile.CodeBlocks(t, "../../docs/selling/postgresql.md", "sql")
	query := queries[slices.IndexFunc(queries, func(q string) bool { return strings.Contains(q, ":'since'") })]
	query = strings.ReplaceAll(strings.TrimSuffix(query, ";\n"), ":'since'", "'2020-01-01T00:00:00Z'")
	db, err := pgx.Connect(t.Context(), p.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close(t.Context())
	var list string
	if err := db.QueryRow(t.Context(), "SELECT string_agg(line::text, E'\\n') FROM ("+query+") AS list (line)").Scan(&list); err != nil {
		t.Fatal(err)
	}
	changes, err := missing.Read(t.Context(), backup, []string{testfile.Write(t, "missing.jsonl", list)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	restocks := changes.StockChanges
	if len(changes.Orders) != 2 || len(restocks) != 1 || restocks[0].Units != 4 || restocks[0].At == 0 {
		t.Errorf("the list\n%s\nyields %+v, want two orders and the restock of 4 units with its time", list, changes)
	}
	if listed := changes.Listed; len(listed) != 1 || !slices.Equal(listed[0].SKUs, []string{"lost"}) || listed[0].CountedAt == 0 {
		t.Errorf("the list\n%s\nleaves %+v to the operator, want the creation of the lost SKU with its time", list, listed)
	}
}

// checkSnapshotIsComplete returns an error while the stored cursor awaits the snapshot of any shard.
func (p *postgres) checkSnapshotIsComplete(ctx context.Context) error {
	db, err := pgx.Connect(ctx, p.URL)
	if err != nil {
		return err
	}
	defer db.Close(ctx)
	var text string
	if err := db.QueryRow(ctx, `SELECT cursor FROM stockade_position`).Scan(&text); err != nil {
		return err
	}
	if cursor := router.DecodeEventCursor(text); cursor == nil || cursor.AwaitsSnapshot() {
		return fmt.Errorf("the cursor %s awaits a snapshot", text)
	}
	return nil
}

// compareTotals returns an error unless the numbers of orders, sold units and SKUs are as described in want.
func (p *postgres) compareTotals(ctx context.Context, want string) error {
	return p.compareText(ctx, `SELECT format('%s confirmed, %s lost, %s sold, %s SKUs', count(*) FILTER (WHERE status = 'confirmed'), count(lost_at),
		(SELECT sum(quantity) FROM stockade_movements WHERE type = 'sold'), (SELECT count(*) FROM stockade_skus WHERE deleted_at IS NULL))
		FROM stockade_reservations`, want)
}
