package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/cmd/stockade/exporter"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/pgtest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/client"
)

// These constants name the contents of a fixture of exports, besides the data directory and the manifest.
const (
	exportedFile     = "events.jsonl"
	webhookStateFile = "webhook.state"
	webhookAccepted  = "webhook-accepted.jsonl" // The events that the endpoint accepted from the release.
	exportedTables   = "tables.sql"
)

// These lists describe the events of a fixture of exports, as describeEvents does. Each order has its own reference.
var (
	eventsBeforeRejection = []string{
		"sku.present",
		"reservation.reserved returned-after-upgrade", "reservation.confirmed returned-after-upgrade",
		"reservation.reserved returned-while-stopped", "reservation.confirmed returned-while-stopped",
	}
	eventsBeforeStop  = slices.Concat(eventsBeforeRejection, []string{"reservation.reserved rejected"})
	allExportedEvents = slices.Concat(eventsBeforeStop, []string{
		"reservation.confirmed rejected", "reservation.returned returned-while-stopped", "sku.restocked",
		"reservation.reserved sold-while-stopped", "reservation.confirmed sold-while-stopped",
		"reservation.returned returned-after-upgrade",
		"reservation.reserved sold-after-upgrade", "reservation.confirmed sold-after-upgrade",
	})
)

func (r *release) exportsFixturePath() string {
	return filepath.Join("testdata", "releases", r.commit+"-exports.zip")
}

// TestReleaseFixturesOfExports continues the file, the webhook state and the PostgreSQL tables that the exporters of each
// release left. The release's node emitted further events after they had stopped. Every event must arrive exactly once.
func TestReleaseFixturesOfExports(t *testing.T) {
	suite.Require(t, suite.Full)
	db := startPostgres(t)
	db.waitUntilReady(t)
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			endpoint := startWebhookEndpoint(t)
			database := "release_" + r.commit
			db.exec(t, "postgres", `CREATE DATABASE `+database)
			withFixture(t, r.exportsFixturePath(), func(t *testing.T, dir string, manifest *releaseManifest) {
				node := openVirtualNode(t, r, filepath.Join(dir, fixtureDataDir))
				driver := node.serve(t, manifest.Runs)
				run := manifest.Runs[0]
				run.driver = driver
				run.returnOne("returned-after-upgrade")
				run.sellThree("sold-after-upgrade")

				cluster := connectInVirtualTime(t, driver)
				continueFile(t, cluster, filepath.Join(dir, exportedFile))
				continueWebhook(t, cluster, dir, endpoint)
				db.exec(t, database, testfile.Read(t, filepath.Join(dir, exportedTables)))
				continueTables(t, r, cluster, db.urlFor("postgres", database))
			})
		})
	}
}

// continueFile checks that the exporter keeps the lines of a file, and links its own lines to them.
func continueFile(t *testing.T, cluster *exporter.APICluster, path string) {
	recorded := testfile.Read(t, path)
	exportUntil(t, cluster, &exporter.File{Path: path, Log: exportLog(t)}, func() error {
		return compareEvents("the file", testfile.Read(t, path), allExportedEvents)
	})
	text := testfile.Read(t, path)
	if !strings.HasPrefix(text, recorded) {
		t.Errorf("the file has\n%s\nwant it to start with\n%s", text, recorded)
	}
	var previous string
	for i, lineText := range slices.Collect(strings.Lines(text)) {
		var line exporter.FileLine
		noError(t, json.Unmarshal([]byte(lineText), &line))
		isNew := i >= strings.Count(recorded, "\n")
		if isNew && (line.PreviousCursor == nil || *line.PreviousCursor != previous) {
			t.Errorf("line %d is %s, want the previous cursor %s", i+1, lineText, previous)
		}
		previous = line.Cursor
	}
}

// continueWebhook checks that the exporter delivers the event that the endpoint had rejected, and all later ones.
// The endpoint has another port than it had for the release, so the exporter starts as it does for one that has moved.
func continueWebhook(t *testing.T, cluster *exporter.APICluster, dir string, endpoint *webhookEndpoint) {
	recorded := testfile.Read(t, filepath.Join(dir, webhookAccepted))
	sink := &exporter.Webhook{
		URL: endpoint.url, StateFile: filepath.Join(dir, webhookStateFile), Log: exportLog(t),
		SecretsFile: testfile.Write(t, "secrets", client.NewWebhookSecret()),
	}
	if owner, _ := os.ReadFile(sink.StateFile + ".lock"); len(owner) > 0 { // Only later releases recorded the URL.
		sink.InitialCursor, _, _ = strings.Cut(testfile.Read(t, sink.StateFile), "\n")
	}
	exportUntil(t, cluster, sink, func() error {
		accepted, _ := endpoint.received()
		return compareEvents("the webhook", recorded+accepted, allExportedEvents)
	})
}

// continueTables checks that the exporter adds the missing columns and tables, and applies each change once.
func continueTables(t *testing.T, r *release, cluster *exporter.APICluster, url string) {
	rows := func(query string) []string {
		return queryValue[[]string](t, url, `SELECT coalesce(array_agg(line ORDER BY line COLLATE "C"), '{}') FROM (`+query+`) AS q (line)`)
	}
	const movementsQuery = `SELECT concat_ws(' ', type, r.reference, quantity)
		FROM stockade_movements LEFT JOIN stockade_reservations r ON id = reservation`
	movements := []string{
		"sold rejected 3", "returned returned-while-stopped 1", "restocked 5", "sold sold-while-stopped 3",
		"returned returned-after-upgrade 1", "sold sold-after-upgrade 3",
	}
	if queryValue[bool](t, url, `SELECT to_regclass('stockade_movements') IS NOT NULL`) { // The first releases wrote none.
		movements = append(movements, "present 100", "sold returned-after-upgrade 3", "sold returned-while-stopped 3")
	}
	slices.Sort(movements)
	returnedWhileStopped := "returned-while-stopped confirmed 2 1"
	if r.format < format.Version4 { // Its events have no totals, so only the quantity and the movement show the return.
		returnedWhileStopped = "returned-while-stopped confirmed 2 0"
	}
	queries := map[string][]string{
		`SELECT concat_ws(' ', reference, status, quantity, returned) FROM stockade_reservations JOIN stockade_lines ON reservation = id`: {
			"rejected confirmed 3 0", "returned-after-upgrade confirmed 2 1", returnedWhileStopped,
			"sold-after-upgrade confirmed 3 0", "sold-while-stopped confirmed 3 0",
		},
		`SELECT on_hand::text FROM stockade_skus`: {"105"},
		movementsQuery: movements,
		// The trigger stockade_clear_unshipped of some releases must not clear the column in the updated row.
		`SELECT concat_ws(' ', reference, unshipped) FROM stockade_reservations JOIN stockade_lines ON reservation = id
			WHERE reference LIKE '%-after-upgrade'`: {"returned-after-upgrade 2", "sold-after-upgrade 3"},
	}
	sink := &exporter.Postgres{URL: url, Timeout: clitest.Timeout, Cluster: cluster, Log: exportLog(t)}
	exportUntil(t, cluster, sink, func() error {
		if !queryValue[bool](t, url, `SELECT count(*) = 5 FROM stockade_reservations`) {
			return errors.New("the tables do not have five orders")
		}
		for query, want := range queries {
			if got := rows(query); !slices.Equal(got, want) {
				return fmt.Errorf("%s returned %q, want %q", query, got, want)
			}
		}
		return nil
	})
}

// exportUntil runs an exporter until its destination passes a check, which must also pass after the exporter has stopped.
// The stream must continue at the destination's cursor, without a gap.
func exportUntil(t *testing.T, cluster *exporter.APICluster, sink exporter.Sink, check func() error) {
	t.Helper()
	var log strings.Builder
	x := &exporter.Exporter{
		StreamEvents: cluster.Client.Events, Sink: sink,
		Log: slog.New(slog.NewTextHandler(io.MultiWriter(&log, t.Output()), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- x.Run(ctx) }()
	err := await.Poll(clitest.Timeout, func() error {
		time.Sleep(time.Second) // The time is virtual, but the check is not.
		return check()
	})
	cancel()
	noError(t, errors.Join(err, <-stopped))
	noError(t, check())
	if log.Len() > 0 {
		t.Errorf("the exporter logged %q, want no gap and no failure", log.String())
	}
}

func exportLog(t *testing.T) *slog.Logger { return slog.New(slog.NewTextHandler(t.Output(), nil)) }

// connectInVirtualTime returns a client of a virtual node. Unlike the driver, it can read a stream.
func connectInVirtualTime(t *testing.T, driver *scenarioDriver) *exporter.APICluster {
	t.Helper()
	address := driver.servers[0].HTTP
	network := memnet.New()
	listener, err := network.Host(address).Listen(address)
	noError(t, err)
	server := &http.Server{Handler: driver.client.Transport.(handlerTransport)[address]}
	go func() { _ = server.Serve(listener) }() // Close ends this goroutine.
	httpClient := &http.Client{Transport: &http.Transport{DialContext: network.Host("exporter").Dial}}
	c, err := client.New(client.Config{Nodes: []string{address}, HTTP: httpClient, FixedNodes: true})
	noError(t, err)
	t.Cleanup(func() {
		c.Close()
		noError(t, server.Close())
	})
	return &exporter.APICluster{Client: c, HTTP: httpClient}
}

// compareEvents returns an error unless a text has exactly the wanted events, one per line and in any order.
func compareEvents(destination, text string, want []string) error {
	got, err := describeEvents(text)
	if err == nil && !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("%s has the events %q, want %q", destination, got, want)
	}
	return err
}

// describeEvents returns the type of the event in each line, followed by the reference of its reservation.
func describeEvents(text string) (events []string, err error) {
	for line := range strings.Lines(text) {
		var e api.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			return nil, err
		}
		description := string(e.Type)
		if r := e.Data.Reservation; r != nil {
			description += " " + r.Reference
		}
		events = append(events, description)
	}
	return events, nil
}

// webhookEndpoint records the events that it receives.
type webhookEndpoint struct {
	url string

	mu                 sync.Mutex
	rejectedReference  string // If it is set, the endpoint rejects the events that contain it.
	accepted, rejected string // the request bodies, one per line
}

func startWebhookEndpoint(t *testing.T) *webhookEndpoint {
	endpoint := new(webhookEndpoint)
	server := httptest.NewServer(endpoint)
	t.Cleanup(server.Close)
	endpoint.url = server.URL
	return endpoint
}

func (e *webhookEndpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close") // Virtual time stands still while a real connection is open.
	body, err := io.ReadAll(r.Body)
	line := strings.TrimSpace(string(body)) + "\n"
	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil || e.rejectedReference != "" && strings.Contains(line, e.rejectedReference) {
		e.rejected += line
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	e.accepted += line
}

func (e *webhookEndpoint) reject(reference string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.rejectedReference = reference
}

func (e *webhookEndpoint) received() (accepted, rejected string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.accepted, e.rejected
}

// reserveThree reserves three units of the SKU "@mug". The reservation's ID then replaces "$" and the reference.
func (r *scenarioRun) reserveThree(reference string) {
	r.driver.t.Helper()
	r.reserve(`"sku":"@mug","quantity":3,"reference":"` + reference + `"`)
	r.Values[reference] = r.Values["id"]
}

func (r *scenarioRun) sellThree(reference string) {
	r.driver.t.Helper()
	r.reserveThree(reference)
	r.confirm()
}

func (r *scenarioRun) returnOne(reference string) {
	r.driver.t.Helper()
	r.post("/v1/reservations/$"+reference+"/return", `{"lines":[{"sku":"@mug","quantity":1}]}`)
}

// writeExportsFixture runs the three exporters of a release against its node. It stops them with an event that the webhook
// has rejected, and then lets the node emit further events.
func writeExportsFixture(t *testing.T, r *release) {
	node, driver := startFixtureNode(t, r)
	run := driver.startRun("exports")
	run.create("@mug", `{"on_hand":100}`)

	dir, db, endpoint := t.TempDir(), startPostgres(t), startWebhookEndpoint(t)
	db.waitUntilReady(t)
	endpoint.reject("rejected")
	file, state := filepath.Join(dir, exportedFile), filepath.Join(dir, webhookStateFile)
	secrets := testfile.Write(t, "secrets", client.NewWebhookSecret())
	var stops []func(*testing.T)
	for _, flags := range [][]string{{"--to", file}, {"--to", endpoint.url, "--secrets", secrets, "--state", state}, {"--to", db.URL}} {
		stops = append(stops, startExporter(t, node.Program, node, append(flags, "--after", client.Present)...).Stop)
	}
	awaitEvents := func(written, accepted []string, orders int) {
		await.Eventually(t, "the exporters catch up", func() error {
			text, err := os.ReadFile(file)
			bodies, _ := endpoint.received()
			const query = `SELECT count(*) || ' ' || (SELECT count(*) FROM stockade_skus) FROM stockade_reservations`
			return errors.Join(err, compareEvents("the file", string(text), written), compareEvents("the webhook", bodies, accepted),
				db.compareText(t.Context(), query, fmt.Sprint(orders, " 1")))
		})
	}
	awaitEvents(eventsBeforeRejection[:1], eventsBeforeRejection[:1], 0)
	time.Sleep(time.Second) // The snapshot of another shard would show the next orders.
	run.sellThree("returned-after-upgrade")
	run.sellThree("returned-while-stopped")
	awaitEvents(eventsBeforeRejection, eventsBeforeRejection, 2)
	run.reserveThree("rejected")
	awaitEvents(eventsBeforeStop, eventsBeforeRejection, 3)
	await.Eventually(t, "the exporter stores the rejected event", func() error {
		text, err := os.ReadFile(state)
		_, rejected := endpoint.received()
		storesEvents := r.format >= format.Version4 // The first release only keeps its cursor before the event.
		if rejected == "" || storesEvents && !strings.Contains(string(text), "rejected") {
			return fmt.Errorf("the endpoint has rejected %q, and the state file has %q", rejected, text)
		}
		return err
	})
	for _, stop := range stops {
		stop(t)
	}

	run.confirm()
	run.returnOne("returned-while-stopped")
	run.post("/v1/skus/@mug/restock", `{"quantity":5}`)
	run.sellThree("sold-while-stopped")

	accepted, _ := endpoint.received()
	noError(t, os.WriteFile(filepath.Join(dir, webhookAccepted), []byte(accepted), 0o600))
	noError(t, os.WriteFile(filepath.Join(dir, exportedTables), []byte(dumpTables(t, db.URL)), 0o600))
	stopAndPackFixture(t, node, r.exportsFixturePath(), dir, releaseManifest{Runs: driver.runs})
}

// dumpTables returns the schema and the rows of a database as SQL. It omits the settings and the commands for psql, which
// depend on the version of PostgreSQL.
func dumpTables(t *testing.T, url string) string {
	t.Helper()
	program := filepath.Join(pgtest.RequireInstallation(t), "pg_dump")
	dump, err := exec.Command(program, "--inserts", "--no-owner", "--no-privileges", url).Output()
	noError(t, err)
	var sql strings.Builder
	for line := range strings.Lines(string(dump)) {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(line, prefix) }
		if !slices.ContainsFunc([]string{"\n", "--", `\`, "SET ", "SELECT pg_catalog.set_config"}, hasPrefix) {
			sql.WriteString(line)
		}
	}
	return sql.String()
}
