package httpapi

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/raftfsm"
	"stockade/router/api"
	"stockade/shard/backup"
)

// TestInterruptedDrawMatchesMissedTurns sends random pauses, stops, edits and restores. A separate record has every second in which a SKU
// could not sell. A resume must meet the objection exactly if one of those seconds lies in the draw, and the SKU has unsold units.
func TestInterruptedDrawMatchesMissedTurns(t *testing.T) {
	suite.Require(t, suite.Slow)
	const runs, stepsPerRun = 10, 150
	outcomes := make(map[string]int)
	for seed := range testseed.Seeds(t, runs) {
		simtime.Test(t, func(t *testing.T) {
			w := newDrawWorld(t, seed, outcomes)
			defer func() {
				if t.Failed() {
					t.Log(strings.Join(w.requests, "\n"))
				}
			}()
			for range stepsPerRun {
				w.step()
			}
		})
	}
	t.Log("the outcomes are", outcomes)
	for _, request := range []string{"resume", "end of stop"} {
		for _, verdict := range []string{missedTurns, noMissedTurn, nothingAtStake} {
			if outcomes[request+": "+verdict] == 0 {
				t.Errorf("no %s had the verdict %q, want at least one", request, verdict)
			}
		}
	}
}

// These are the verdicts of the record about opening a SKU.
const (
	missedTurns    = "missed turns"
	noMissedTurn   = "no missed turn"
	nothingAtStake = "nothing at stake"
)

const oneSecond = api.Time(1000)

// notedSKU is what the test has noted about a SKU. It never comes from a read of the SKU.
type notedSKU struct {
	name               string
	drawStart, drawEnd api.Time
	pausedAt           api.Time // It is zero unless the SKU is paused.
	unsoldUnits        int      // The available and the reserved units.
	takesBackorders    bool
	closedSeconds      []api.Time // The seconds in which the SKU could not sell, and which no resume has settled.
}

func (s *notedSKU) verdict() string {
	isInDraw := func(second api.Time) bool { return second < s.drawEnd && s.drawStart < second+oneSecond }
	switch {
	case !slices.ContainsFunc(s.closedSeconds, isInDraw):
		return noMissedTurn
	case s.unsoldUnits == 0 && !s.takesBackorders:
		return nothingAtStake
	}
	return missedTurns
}

// drawRecord is the test's own record of a cluster.
type drawRecord struct {
	skus           []notedSKU
	isStopped      bool
	stoppedSeconds []api.Time // The seconds of the current stop.
}

func (d drawRecord) clone() drawRecord {
	d.skus = slices.Clone(d.skus)
	for i := range d.skus {
		d.skus[i].closedSeconds = slices.Clone(d.skus[i].closedSeconds)
	}
	d.stoppedSeconds = slices.Clone(d.stoppedSeconds)
	return d
}

// notePassing records the seconds between two times.
func (d *drawRecord) notePassing(from, until api.Time) {
	for second := from; second < until; second += oneSecond {
		if d.isStopped {
			d.stoppedSeconds = append(d.stoppedSeconds, second)
		}
		for i := range d.skus {
			if sku := &d.skus[i]; d.isStopped || sku.pausedAt != 0 {
				sku.closedSeconds = append(sku.closedSeconds, second)
			}
		}
	}
}

// drawWorld runs the requests of one seed.
type drawWorld struct {
	*harness
	rand     *rand.Rand
	record   drawRecord
	outcomes map[string]int
	requests []string

	// These fields are the last backup.
	backupHeader raftfsm.BackupHeader
	backupShards [][]byte
	backupRecord drawRecord
}

func newDrawWorld(t *testing.T, seed uint64, outcomes map[string]int) *drawWorld {
	w := &drawWorld{harness: newHarness(t), rand: testseed.NewRand(seed), outcomes: outcomes}
	sku := notedSKU{name: "created-paused", pausedAt: w.now(), unsoldUnits: 1}
	w.importFile("paused=true", "sku,on_hand\ncreated-paused,1\n")
	w.record.skus = append(w.record.skus, sku)
	for _, name := range []string{"shoe", "hat"} {
		w.createSKU(name, 1)
		w.record.skus = append(w.record.skus, notedSKU{name: name, unsoldUnits: 1})
	}
	for i := range w.record.skus {
		w.scheduleDraw(&w.record.skus[i])
	}
	w.takeBackup()
	w.wait(1)
	return w
}

func (w *drawWorld) now() api.Time { return api.TimeOf(w.shards.Now()) }

func (w *drawWorld) send(method, path, body string) *testResponse {
	response := w.do(method, path, body, newKey())
	w.note("%s %s %s: %d", method, path, strings.TrimSpace(body), response.StatusCode)
	return response
}

func (w *drawWorld) note(format string, args ...any) {
	w.requests = append(w.requests, w.now().String()+" "+fmt.Sprintf(format, args...))
}

func (w *drawWorld) wait(seconds int) {
	until := w.now() + api.Time(seconds)*oneSecond
	w.record.notePassing(w.now(), until)
	w.advanceTo(until)
}

// step runs a random action, which takes a second, and then compares the pauses with the record.
func (w *drawWorld) step() {
	sku := &w.record.skus[w.rand.IntN(len(w.record.skus))]
	actions := []func(*notedSKU){
		w.pause, w.pause, w.resume, w.resume, w.resume, w.edit, w.scheduleDraw, w.scheduleDraw, w.changeStock, w.changeStock,
		func(*notedSKU) { w.wait(w.rand.IntN(30)) },
		func(*notedSKU) { w.stopSales() },
		func(*notedSKU) { w.resumeSales() },
		func(*notedSKU) { w.resumeSales() },
		func(*notedSKU) { w.takeBackup() },
		func(*notedSKU) { w.restoreBackup() },
	}
	actions[w.rand.IntN(len(actions))](sku)
	w.wait(1)
	for _, want := range w.record.skus {
		if got := w.skuDocument(want.name); got.Paused != (want.pausedAt != 0) || got.PausedAt != want.pausedAt {
			w.t.Fatalf("SKU %s has paused=%t and paused_at=%s, want %+v", want.name, got.Paused, got.PausedAt, want)
		}
	}
}

// setPaused sends a pause or a resume, through the single route or as a bulk change.
func (w *drawWorld) setPaused(sku *notedSKU, action, query string) *testResponse {
	if w.rand.IntN(2) == 0 {
		return w.send("POST", "/v1/skus/"+sku.name+"/"+action+query, "")
	}
	return w.send("POST", "/v1/bulk"+query, fmt.Sprintf(`{"skus":[%q],"paused":%t}`, sku.name, action == "pause"))
}

func (w *drawWorld) pause(sku *notedSKU) {
	w.setPaused(sku, "pause", "").wantStatus(http.StatusOK)
	if sku.pausedAt == 0 {
		sku.pausedAt = w.now()
	}
}

func (w *drawWorld) resume(sku *notedSKU) {
	response := w.setPaused(sku, "resume", "")
	if sku.pausedAt == 0 {
		response.wantStatus(http.StatusOK)
		return
	}
	w.outcomes["resume: "+sku.verdict()]++
	if sku.verdict() == missedTurns {
		response.wantProblem(http.StatusConflict, api.ObjectionInterruptedDraw)
		if w.rand.IntN(2) == 0 {
			return
		}
		response = w.setPaused(sku, "resume", "?allow="+api.ObjectionInterruptedDraw)
	}
	response.wantStatus(http.StatusOK)
	sku.pausedAt = 0
	sku.closedSeconds = slices.Clone(w.record.stoppedSeconds) // Only the end of the stop settles those.
}

// edit changes the length of the draw, or a field that has nothing to do with it.
func (w *drawWorld) edit(sku *notedSKU) {
	n := 1 + w.rand.IntN(20)
	field := "low_at"
	if w.rand.IntN(3) == 0 {
		field = "draw_seconds"
		sku.drawEnd = sku.drawStart + api.Time(n)*oneSecond
	}
	w.send("PATCH", "/v1/skus/"+sku.name, fmt.Sprintf(`{%q:%d}`, field, n)).wantStatus(http.StatusOK)
}

// scheduleDraw sets a start between two actions, because a turn at the very time of a resume is neither missed nor kept.
func (w *drawWorld) scheduleDraw(sku *notedSKU) {
	seconds := 1 + w.rand.IntN(20)
	sku.drawStart = w.now() + api.Time(w.rand.IntN(10))*oneSecond + oneSecond/2
	sku.drawEnd = sku.drawStart + api.Time(seconds)*oneSecond
	rules := fmt.Sprintf(`{"sale_starts_at":"%s","draw_seconds":%d}`, sku.drawStart, seconds)
	w.send("PATCH", "/v1/skus/"+sku.name, rules).wantStatus(http.StatusOK)
}

func (w *drawWorld) changeStock(sku *notedSKU) {
	path := "/v1/skus/" + sku.name
	switch choice := w.rand.IntN(8); {
	case choice == 0 || sku.takesBackorders:
		sku.takesBackorders = !sku.takesBackorders
		limit := map[bool]int{true: 5}[sku.takesBackorders]
		w.send("PATCH", path, fmt.Sprintf(`{"backorder_limit":%d}`, limit)).wantStatus(http.StatusOK)
	case choice <= 2:
		w.send("POST", path+"/restock", `{"quantity":1}`).wantStatus(http.StatusOK)
		sku.unsoldUnits++
	case choice <= 5:
		if w.send("POST", path+"/adjust", `{"delta":-1,"reason":"lost"}`).StatusCode == http.StatusOK {
			sku.unsoldUnits--
		}
	default:
		response := w.send("POST", "/v1/reservations", fmt.Sprintf(`{"sku":%q,"quantity":1,"buyer_id":"ann"}`, sku.name))
		if response.StatusCode == http.StatusCreated && choice == 7 {
			var reservation api.Reservation
			response.decode(&reservation)
			w.send("POST", "/v1/reservations/"+reservation.ID+"/confirm", "").wantStatus(http.StatusOK)
			sku.unsoldUnits--
		}
	}
}

func (w *drawWorld) stopSales() {
	w.send("POST", "/v1/cluster/stop-sales", "").wantStatus(http.StatusOK)
	w.record.isStopped = true
}

// resumeSales ends a stop. step then checks which SKUs the request has paused.
func (w *drawWorld) resumeSales() {
	allow := api.ObjectionMissingOrders
	checksDraws := w.rand.IntN(5) > 0
	if !checksDraws {
		allow += "," + api.ObjectionInterruptedDraw
	}
	w.send("POST", "/v1/cluster/resume-sales?allow="+allow, "").wantStatus(http.StatusOK)
	for i := range w.record.skus {
		sku := &w.record.skus[i]
		if !w.record.isStopped || sku.pausedAt != 0 {
			continue
		}
		if checksDraws {
			w.outcomes["end of stop: "+sku.verdict()]++
		}
		if checksDraws && sku.verdict() == missedTurns {
			sku.pausedAt = w.now()
		} else {
			sku.closedSeconds = nil
		}
	}
	w.record = drawRecord{skus: w.record.skus}
}

func (w *drawWorld) takeBackup() {
	w.note("backup")
	w.backupHeader = raftfsm.BackupHeader{TakenAt: w.shards.Now(), StoppedSince: w.members.Cluster().Sales.StoppedSince()}
	w.backupRecord = w.record.clone()
	w.backupShards = nil
	w.shards.Mu.Lock()
	defer w.shards.Mu.Unlock()
	for _, state := range w.shards.Ledgers {
		var snapshot bytes.Buffer
		if _, err := state.Freeze().WriteTo(&snapshot); err != nil {
			w.t.Fatal(err)
		}
		w.backupShards = append(w.backupShards, snapshot.Bytes())
	}
}

// restoreBackup replaces the ledgers. The cluster keeps its sales state, as if the empty cluster had been given that state.
func (w *drawWorld) restoreBackup() {
	w.note("restore")
	if _, err := w.members.Change(w.t.Context(), backup.StopOfRestore(&w.backupHeader)); err != nil {
		w.t.Fatal(err)
	}
	w.record = w.backupRecord.clone()
	w.record.isStopped = true
	w.record.notePassing(api.TimeOf(w.backupHeader.TakenAt), w.now())
	w.shards.Mu.Lock()
	defer w.shards.Mu.Unlock()
	for shard, snapshot := range w.backupShards {
		state, err := ledger.Restore(bytes.NewReader(snapshot))
		if err != nil {
			w.t.Fatal(err)
		}
		w.shards.Ledgers[shard] = state
	}
}
