package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"stockade/router/api"
)

// These texts follow the name of a node in an event.
const (
	createsSegment = " creates a log segment"
	entersSegment  = " moves to its next log segment"
	beginsSnapshot = " begins a snapshot"
	endsSnapshot   = " completes a snapshot"
)

const (
	// segmentPrefill is how full the active log segment is at the start. A minute of the load then fills the rest, and
	// about a third of the next segment.
	segmentPrefill = 0.85
	// scrapeInterval is the time between two reads of a node's metrics.
	scrapeInterval = 15 * time.Second
	// setupBatch is the number of reservations in one request of the setup.
	setupBatch = 1000
)

// stockadeTail is a cluster whose requests go to the leader.
type stockadeTail struct {
	*benchmark
	*system
	program string
	events  *eventLog
}

// measureStockadeTail measures a new cluster. If backup is set, it restores that file first, and also measures a
// snapshot transfer and a backup.
func (b *benchmark) measureStockadeTail(binary build, backup string) []tailResult {
	s := b.stockadeSystem(binary, withTLS)
	s.backup = backup
	b.startAll(s)
	c := &stockadeTail{benchmark: b, system: s.viaLeader(), program: binary.program}
	b.Cleanup((&cluster{Servers: s.Servers}).kill)
	waveAt := c.prepareWave()
	c.prefillSegment()
	c.events = b.watchEvents(c.observe)
	c.scrapeMetrics()

	leader := nodeName(c.leader)
	required := []string{leader + entersSegment, leader + beginsSnapshot, leader + endsSnapshot}
	if backup == "" { // A restored cluster reuses the segments of the restore.
		required = append(required, leader+createsSegment)
	}
	run := b.startTailRun(c.system, c.protocol(), c.events, c.readUnits)
	run.measurePhase(salePhase, func() period { return run.awaitSale(waveAt, required) })
	b.recordFsync(s)
	if backup != "" {
		run.measurePhase(transferPhase, c.replaceFollower)
		run.measurePhase(backupPhase, c.takeBackup)
	}
	return run.finish()
}

func (c *stockadeTail) protocol() checkoutProtocol {
	const header = "POST /v1/reservations%s HTTP/1.1\r\nHost: bench\r\nAuthorization: Bearer %s\r\n"
	return checkoutProtocol{
		connections: 256,
		maxSteps:    1,
		encode: func(message []byte, steps []checkoutStep) []byte {
			step := steps[0]
			if step.isConfirm {
				return fmt.Appendf(message, header+"Content-Length: 0\r\n\r\n", "/"+step.reservationID+"/confirm", c.token)
			}
			body := fmt.Sprintf(`{"sku":"demo","quantity":1,"buyer_id":"buyer-%08d","reference":"cart-%08[1]d"}`, step.number)
			return fmt.Appendf(message, header+"Content-Type: application/json\r\nIdempotency-Key: %s\r\nContent-Length: %d\r\n\r\n%s",
				"", c.token, orderKey(step.number), len(body), body)
		},
		isComplete: func(response []byte) bool {
			_, _, isComplete := parseHTTPResponse(response)
			return isComplete
		},
		decode: func(response []byte, steps []checkoutStep) error {
			status, body, _ := parseHTTPResponse(response)
			if status != http.StatusOK && status != http.StatusCreated {
				return fmt.Errorf("%w: %s", errUnexpectedResponse, response)
			}
			_, id, _ := bytes.Cut(body, []byte(`"id":"`))
			id, _, _ = bytes.Cut(id, []byte(`"`))
			steps[0].reservationID = string(id)
			return nil
		},
	}
}

func (c *stockadeTail) readUnits() unitCounts {
	var sale, wave struct{ Available, Committed int }
	c.must(c.getAdmin(c.Context(), "/v1/skus/demo?consistency=strong", &sale))
	c.must(c.getAdmin(c.Context(), "/v1/skus/wave?consistency=strong", &wave))
	return unitCounts{sold: sale.Committed, reserved: hotUnits - sale.Available - sale.Committed, wave: waveSize - wave.Available}
}

// prepareWave makes the reservations of the expiry wave, and returns when they expire, to within a second.
func (c *stockadeTail) prepareWave() time.Time {
	c.must(c.createSKU(c.Context(), "wave", waveSize))
	waveAt := time.Now().Add(waveDelay)
	for range waveSize / setupBatch {
		c.reserveBatch("wave", time.Until(waveAt), "")
	}
	return waveAt
}

// prefillSegment makes reservations with long references until the leader's active log segment is nearly full.
func (c *stockadeTail) prefillSegment() {
	const maxBatches = 100
	c.must(c.createSKU(c.Context(), "filler", maxBatches*setupBatch))
	for range maxBatches {
		if c.activeSegmentFill() >= segmentPrefill {
			return
		}
		c.reserveBatch("filler", time.Hour, strings.Repeat("r", 255))
	}
	c.Fatalf("the active log segment is %.0f%% full after %d batches, want %.0f%%", 100*c.activeSegmentFill(), maxBatches, 100*segmentPrefill)
}

// activeSegmentFill returns the used share of the leader's active segment. Before the first snapshot, that is the last
// segment with any data, and its unused part contains zeros.
func (c *stockadeTail) activeSegmentFill() (fill float64) {
	for _, path := range c.segments(nodeName(c.leader)) {
		if readSegmentHead(path) == "" {
			continue
		}
		data, err := os.ReadFile(path)
		c.must(err)
		fill = float64(len(bytes.TrimRight(data, "\x00"))) / float64(len(data))
	}
	return fill
}

func (c *stockadeTail) segments(node string) []string {
	paths, _ := filepath.Glob(filepath.Join(c.dataDir(node), "journal", "*.log")) // The pattern is valid.
	return paths
}

// readSegmentHead returns the first bytes of a segment, which change whenever the log moves to the segment. The result is
// empty for a segment that is unused or has been deleted.
func readSegmentHead(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	var head [32]byte
	n, _ := file.Read(head[:])
	return strings.Trim(string(head[:n]), "\x00")
}

func (c *stockadeTail) reserveBatch(sku string, ttl time.Duration, reference string) {
	items := make([]map[string]any, setupBatch)
	batch := time.Now().UnixNano()
	for i := range items {
		items[i] = map[string]any{
			"idempotency_key": fmt.Sprintf("setup-%d-%d", batch, i), "sku": sku, "quantity": 1,
			"ttl_seconds": max(1, int(ttl.Round(time.Second).Seconds())),
		}
		if reference != "" {
			items[i]["reference"] = reference
		}
	}
	request, err := json.Marshal(map[string]any{"reservations": items})
	c.must(err)
	status, body, err := sendHTTP(c.Context(), c.adminClient(), http.MethodPost, "https://"+c.addr+"/v1/reservations/batch", "", string(request))
	c.must(err)
	if status != http.StatusOK {
		c.Fatalf("a batch of the setup returned %d: %.400s", status, body)
	}
}

// observe lists the log segments of each node, and its snapshots of the active shard.
func (c *stockadeTail) observe() (all []observation) {
	for i := range c.StockadeAddrs {
		node := nodeName(i)
		for _, path := range c.segments(node) {
			all = append(all, observation{node + createsSegment, path})
			if head := readSegmentHead(path); head != "" {
				all = append(all, observation{node + entersSegment, path + head})
			}
		}
		for _, path := range c.snapshots(node) {
			path, isIncomplete := strings.CutSuffix(path, ".tmp")
			all = append(all, observation{node + beginsSnapshot, path})
			if !isIncomplete {
				all = append(all, observation{node + endsSnapshot, path})
			}
		}
	}
	return all
}

func (c *stockadeTail) snapshots(node string) []string {
	return filesIn(c.dataDir(node), "shards", "0000", "snapshots")
}

// scrapeMetrics reads the metrics of the nodes in turn, as a monitoring system does.
func (c *stockadeTail) scrapeMetrics() {
	node := 0
	c.repeat(scrapeInterval/time.Duration(len(c.StockadeAddrs)), func(ctx context.Context) {
		node = (node + 1) % len(c.StockadeAddrs)
		c.events.add(time.Now(), nodeName(node)+" is asked for its metrics")
		_, _, _ = sendHTTP(ctx, c.adminClient(), http.MethodGet, c.StockadeAdminURLs[node]+"/metrics", "", "") // The node may be down.
	})
}

// replaceFollower replaces a follower with an empty node. It returns the period in which that node received its snapshot.
func (c *stockadeTail) replaceFollower() period {
	leader := nodeName(c.leader)
	follower := nodeName(3 - c.leader)                       // The first node is a follower too, but serves the benchmark's admin requests.
	c.awaitEvent(c.events, time.Time{}, leader+endsSnapshot) // Until then, the log would suffice.
	startAgain, err := c.destroyServer(follower)
	c.must(err)
	c.must(c.awaitEvery(c.Context(), 250*time.Millisecond, func(ctx context.Context) error {
		return c.runCommand(ctx, c.program, 0, "cluster", "replace", follower)
	}))
	started := time.Now()
	c.must(startAgain())
	transfer := period{c.awaitEvent(c.events, started, follower+beginsSnapshot), c.awaitEvent(c.events, started, follower+endsSnapshot)}

	c.must(c.awaitEvery(c.Context(), 250*time.Millisecond, c.checkRecovered))
	admin := &cluster{benchmark: c.benchmark, Servers: c.Servers}
	if admin.sumSeries(c.StockadeAdminURLs[c.leader:c.leader+1], "stockade_snapshots_sent_total", `shard="0"`) == 0 {
		c.Fatalf("the leader %s has sent no snapshot", leader)
	}
	return transfer
}

// checkRecovered is a check for await. It succeeds once all three nodes count toward the quorum again.
func (c *stockadeTail) checkRecovered(ctx context.Context) error {
	var status api.Cluster
	err := c.getAdmin(ctx, "/v1/cluster", &status)
	if err == nil && (status.FailureTolerance < 1 || len(status.Operations) > 0) {
		err = fmt.Errorf("the cluster tolerates %d failures, and has the pending operations %v", status.FailureTolerance, status.Operations)
	}
	return err
}

// takeBackup downloads a backup from the leader, and returns the period that it took.
func (c *stockadeTail) takeBackup() period {
	start := time.Now()
	c.must(c.runCommand(c.Context(), c.program, c.leader, "backup", "--to", "-"))
	return period{start, time.Now()}
}
