package e2e

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"stockade/internal/sleep"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// This file has the faults of TestMachineFaults in which a node or a connection half works. They check outcomes, and
// only log times.

const (
	// healthyPeriod is how long checkouts run before a fault, and measuredPeriod is how long they run once the cluster
	// or the clients should have adapted to it.
	healthyPeriod  = 10 * time.Second
	measuredPeriod = 40 * time.Second
	// clientAdaptationTime and linkAdaptationTime are the times from the start of a fault to its measuredPeriod.
	clientAdaptationTime = 10 * time.Second
	linkAdaptationTime   = time.Minute
	// leaderSettlingTime is how long the other nodes may still balance their shards after a node is known to be unfit.
	leaderSettlingTime = 20 * time.Second
	// networkFaultTimeout ends the wait for an outcome. It is several times longer than any of them takes.
	networkFaultTimeout = 8 * time.Minute
)

// otherNodes returns all nodes except the given ones.
func (l *machineFaultRun) otherNodes(except ...*proctest.Process) []*proctest.Process {
	return slices.DeleteFunc(slices.Clone(l.nodes), func(p *proctest.Process) bool { return slices.Contains(except, p) })
}

// leaderOf waits until a shard has a leader, and returns it.
func (l *machineFaultRun) leaderOf(shard int) (leader *proctest.Process) {
	await.EventuallyWithin(l.t, "the shard has a leader", networkFaultTimeout, func() error {
		leaders := l.readLeaders()
		for _, p := range l.nodes {
			if shard < len(leaders) && leaders[shard] == p.ID {
				leader = p
				return nil
			}
		}
		return fmt.Errorf("the leaders are %q", leaders)
	})
	return leader
}

// awaitOutcome waits until check returns nil, and logs the time since began. It records a problem if the wait times out.
func (l *machineFaultRun) awaitOutcome(outcome string, began time.Time, check func() error) {
	err := await.Poll(networkFaultTimeout, func() error {
		err := check()
		if err != nil {
			time.Sleep(time.Second) // Many checks start a process, which would slow down the checkouts.
		}
		return err
	})
	if err != nil {
		l.recordProblem("timed out waiting until %s: %v", outcome, err)
		return
	}
	l.t.Logf("after %v, %s", time.Since(began).Round(time.Second), outcome)
}

// cutOffFollower lets a node reach the Go clients, but no other node. The clients must stop using the node.
func (l *machineFaultRun) cutOffFollower() {
	follower := l.otherNodes(l.leaderOf(0))[l.rand.IntN(2)]
	others := l.otherNodes(follower)
	var began time.Time
	all := l.runCheckouts(follower, func() {
		time.Sleep(healthyPeriod)
		began = time.Now()
		l.alerts.recordFault(faultPartitioned, []*proctest.Process{follower}, func() {
			l.dropTraffic(follower, hostOf(others[0]), hostOf(others[1]), hostOf(l.router))
			time.Sleep(clientAdaptationTime + measuredPeriod)
			l.restoreTraffic(follower)
		})
	})
	measured := all.after(began.Add(clientAdaptationTime))
	l.t.Logf("while %s was cut off: %v", follower.ID, all.after(began))
	l.t.Logf("without the first %v: %v", clientAdaptationTime, measured)
	l.expectNoFailures(all)
	l.expectNodeAvoided(measured, follower)
}

// blockNewConnectionsOfLeader restarts the leader of shard 0 behind a firewall that drops the connections that it opens.
// The node must be named and not be ready, and it must receive no leadership until the fault is over.
func (l *machineFaultRun) blockNewConnectionsOfLeader() {
	blocked := l.leaderOf(0)
	others := l.otherNodes(blocked)
	var named time.Time
	all := l.runCheckouts(others[0], func() {
		l.alerts.recordFault(faultCannotConnect, []*proctest.Process{blocked}, func() {
			began := time.Now()
			blocked.Kill(l.t)
			l.firewall(blocked, "-A OUTPUT -o eth0 -p tcp --syn -j DROP")
			blocked.Start(l.t)
			l.awaitOutcome("doctor names "+blocked.ID, began, func() error {
				return l.checkDoctorPrints(others[0], "node "+blocked.ID+" cannot open connections")
			})
			named = time.Now()
			time.Sleep(leaderSettlingTime)
			before := l.readTerms(others[0])
			time.Sleep(alertModels["StockadeCannotConnect"].pendingFor + alertTolerance + 2*scrapeInterval)
			if after := l.readTerms(others[0]); !slices.Equal(before, after) {
				l.recordProblem("the terms of the shards changed from %v to %v, want no election", before, after)
			}
			if r, err := apitest.Call(http.MethodGet, blocked.Ops, "/readyz", "", nil); err != nil || r.Status != http.StatusServiceUnavailable {
				l.recordProblem("/readyz of %s returned %d (error %v), want 503", blocked.ID, r.Status, err)
			}
			l.alerts.recordFaultSince(named, faultReportedCannotConnect, []*proctest.Process{blocked})
			l.restoreTraffic(blocked)
			blocked.WaitUntilReady(l.t)
		})
	})
	l.t.Logf("while %s could not connect: %v", blocked.ID, all.after(named))
	l.expectNoFailures(all)
	l.awaitOutcome(blocked.ID+" leads again", time.Now(), func() error { return l.checkLeadsAShard(blocked) })
}

// readTerms returns the Raft term of each shard, as a node sees it.
func (l *machineFaultRun) readTerms(p *proctest.Process) (terms []uint64) {
	var status api.Cluster
	if err := getJSON(p.Ops, "/v1/cluster", &status); err != nil {
		l.recordProblem("the cluster status cannot be read: %v", err)
	}
	for _, s := range status.Shards {
		terms = append(terms, s.Term)
	}
	return terms
}

// checkLeadsAShard returns an error unless a node leads a shard.
func (l *machineFaultRun) checkLeadsAShard(p *proctest.Process) error {
	if leaders := l.readLeaders(); !slices.Contains(leaders, p.ID) {
		return fmt.Errorf("the leaders are %q", leaders)
	}
	return nil
}

// losePacketsOfLeader returns a fault in which the link of a leader loses a percentage of its packets in each direction.
func (l *machineFaultRun) losePacketsOfLeader(percent int) func() {
	return func() {
		l.degradeLinkOfLeader(func(ctx context.Context, leader *proctest.Process) {
			restore := l.losePackets(leader, append(l.otherNodes(leader), l.router), percent)
			<-ctx.Done()
			restore()
		})
	}
}

// flapLinkOfLeader takes the link of a leader down repeatedly, each time for longer than an election.
func (l *machineFaultRun) flapLinkOfLeader() {
	const downTime, upTime = 3 * time.Second, 9 * time.Second
	l.degradeLinkOfLeader(func(ctx context.Context, leader *proctest.Process) {
		for ctx.Err() == nil {
			l.dropTraffic(leader)
			time.Sleep(downTime)
			l.restoreTraffic(leader)
			sleep.For(ctx, upTime)
		}
	})
}

// degradeLinkOfLeader runs degrade for the leader of shard 0, and stops it through its context. The doctor command must
// name the node, and the clients must stop using it. The other nodes must take over its shards, keep them during the
// fault, and return shards afterward.
func (l *machineFaultRun) degradeLinkOfLeader(degrade func(context.Context, *proctest.Process)) {
	poor := l.leaderOf(0)
	checkOthersLead := func() error {
		if leaders := l.readLeaders(); slices.Contains(leaders, poor.ID) || slices.Contains(leaders, "") {
			return fmt.Errorf("the leaders are %q, want other nodes than %s", leaders, poor.ID)
		}
		return nil
	}
	var began, named time.Time
	var all checkouts
	l.alerts.recordFault(faultUnreliableLink, []*proctest.Process{poor}, func() {
		ctx, stop := context.WithCancel(l.t.Context())
		var fault sync.WaitGroup
		defer fault.Wait()
		defer stop()
		all = l.runCheckouts(poor, func() {
			time.Sleep(healthyPeriod)
			began = time.Now()
			fault.Go(func() { degrade(ctx, poor) })
			l.awaitOutcome("doctor names "+poor.ID, began, func() error { return l.checkDoctorNames(poor) })
			named = time.Now()
			l.awaitOutcome("other nodes lead all shards", began, checkOthersLead)
			time.Sleep(max(time.Until(began.Add(linkAdaptationTime)), 0) + measuredPeriod)
		})
		if err := errors.Join(checkOthersLead(), l.checkDoctorNames(poor)); err != nil {
			l.recordProblem("at the end of the fault: %v", err)
		}
	})
	l.t.Logf("before the fault: %v", all.before(began))
	l.t.Logf("during the fault: %v", all.after(began))
	l.t.Logf("without the first %v: %v", linkAdaptationTime, all.after(began.Add(linkAdaptationTime)))
	l.expectNoFailures(all)
	l.expectNodeAvoided(all.after(named.Add(measuredPeriod/2)), poor)
	ended := time.Now()
	l.awaitOutcome("all links are good", ended, l.checkLinksAreGood)
	l.alerts.recordFaultSince(named, faultReportedLink, []*proctest.Process{poor})
	l.awaitOutcome(poor.ID+" leads again", ended, func() error { return l.checkLeadsAShard(poor) })
}

// checkDoctorNames returns an error unless the doctor command reports a poor link for exactly the given node.
func (l *machineFaultRun) checkDoctorNames(poor *proctest.Process) error {
	return l.checkDoctorPrints(l.otherNodes(poor)[0], "network link of node "+poor.ID+" ")
}

// checkDoctorPrints returns an error unless the doctor command prints a text when it starts from the given node.
func (l *machineFaultRun) checkDoctorPrints(asked *proctest.Process, want string) error {
	r := proctest.RunCommand(l.t, "doctor", "--ops-url", "https://"+asked.Ops, "--certs", filepath.Join(l.certsDir, asked.ID))
	if !strings.Contains(strings.Join(strings.Fields(r.Stdout), " "), want) {
		return fmt.Errorf("doctor does not print %q:\n%s%s", want, r.Stdout, r.Stderr)
	}
	return nil
}

// checkLinksAreGood returns an error if the cluster status reports a poor link.
func (l *machineFaultRun) checkLinksAreGood() error {
	var status api.Cluster
	if err := json.Unmarshal([]byte(l.runAdminCommand("cluster", "status", "--json")), &status); err != nil {
		return err
	}
	if i := slices.IndexFunc(status.Nodes, func(n api.Node) bool { return n.PoorLink }); i >= 0 {
		return fmt.Errorf("the link of %s is poor", status.Nodes[i].ID)
	}
	return nil
}

// waitForPreferredLeaders waits until leadership has stopped moving, so that one fault does not disturb the next. After
// consecutive faults, a node avoids leading because its link seems to flap, or waits for the end of a backoff.
func (l *machineFaultRun) waitForPreferredLeaders() {
	began := time.Now()
	l.awaitOutcome("all links are good", began, l.checkLinksAreGood)
	l.awaitOutcome("all shards have their preferred leaders", began, func() error {
		var pending api.Operations
		if err := getJSON(l.nodes[0].Ops, "/v1/cluster/operations", &pending); err != nil {
			return err
		}
		if slices.ContainsFunc(pending.Operations, func(op api.Operation) bool { return op.Kind == "leads" }) {
			return fmt.Errorf("the pending operations are %+v", pending.Operations)
		}
		return nil
	})
}

// forgetWebhookConnection silently drops the HTTP/2 connection of a webhook exporter, as a firewall does that has lost
// its state. The exporter must deliver events on a new connection.
func (l *machineFaultRun) forgetWebhookConnection() {
	var mu sync.Mutex
	var ports []string // The exporter's ports from which events have arrived over HTTP/2.
	receiver := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(io.Discard, req.Body)
		_, port, _ := net.SplitHostPort(req.RemoteAddr)
		mu.Lock()
		defer mu.Unlock()
		if req.ProtoMajor == 2 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}))
	receiver.EnableHTTP2 = true
	receiver.StartTLS()
	defer receiver.Close()
	defer receiver.CloseClientConnections()
	var forgotten []string
	checkNewConnection := func() error {
		mu.Lock()
		defer mu.Unlock()
		if len(ports) == len(forgotten) {
			return errors.New("no event has arrived on a new HTTP/2 connection")
		}
		return nil
	}

	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: receiver.Certificate().Raw})
	exporter := &proctest.Process{ID: "webhook-exporter", Dir: l.t.TempDir(), Command: []string{
		"env", "SSL_CERT_FILE=" + testfile.Write(l.t, "receiver.crt", string(certificate)),
		proctest.CurrentBinary(l.t), "events", "--target", l.router.HTTP, "--to", receiver.URL, "--after", client.Oldest,
		"--secrets", testfile.Write(l.t, "secrets", client.NewWebhookSecret()), "--state", filepath.Join(l.t.TempDir(), "state"),
	}}
	exporter.StartWithCleanup(l.t)
	defer exporter.Kill(l.t)
	l.awaitOutcome("webhooks arrive", time.Now(), checkNewConnection)
	time.Sleep(healthyPeriod)

	mu.Lock()
	forgotten = slices.Clone(ports)
	mu.Unlock()
	restore := l.forgetLocalConnections(forgotten)
	defer restore()
	l.awaitOutcome("webhooks resume", time.Now(), checkNewConnection)
}

// loseLeaderDuringSnapshot silences a leader's machine while it sends a snapshot. The follower must give up the
// transfer and vote, so that no checkout fails.
func (l *machineFaultRun) loseLeaderDuringSnapshot() {
	const transferRate = "4mbit"
	follower, _, _ := l.shuffledNodes()
	l.alerts.recordFault(faultDown, []*proctest.Process{follower}, func() {
		follower.Kill(l.t)
		l.outgrowLogs(l.otherNodes(follower))
	})
	var began time.Time
	all := l.runCheckouts(l.otherNodes(follower)[0], func() {
		var leader *proctest.Process
		restoreRate := l.limitIncomingRate(follower, transferRate)
		l.alerts.recordFault(faultDown, []*proctest.Process{follower}, func() {
			var leaders []*proctest.Process
			for shard := range proctest.ActiveShardCount {
				leaders = append(leaders, l.leaderOf(shard))
			}
			follower.Start(l.t)
			leader = leaders[l.waitForIncomingSnapshot(follower)]
		})
		began = time.Now()
		l.silence(leader, func() {
			restoreRate()
			time.Sleep(measuredPeriod)
		})
	})
	follower.WaitUntilReady(l.t)
	l.t.Logf("after the leader was lost: %v", all.after(began))
	l.expectNoFailures(all.after(began))
}

// outgrowLogs waits until one of the given nodes has dropped log entries that a stopped node needs. It first adds
// reservations, so that the snapshots are large enough to interrupt.
func (l *machineFaultRun) outgrowLogs(nodes []*proctest.Process) {
	const batches, batchSize = 15, 1000
	reservations := slices.Repeat([]map[string]any{{"sku": checkoutSKU, "quantity": 1, "reference": strings.Repeat("r", 250)}}, batchSize)
	time.Sleep(healthyPeriod) // The shards of the stopped node need new leaders.
	for range batches {
		if _, err := apitest.Call(http.MethodPost, nodes[0].HTTP, "/v1/reservations/batch", "", map[string]any{"reservations": reservations}); err != nil {
			l.recordProblem("a batch of reservations failed: %v", err)
		}
	}
	countAttempts := func() (count int) {
		for _, p := range nodes {
			count += strings.Count(testfile.Read(l.t, filepath.Join(p.Dir, p.ID+".log")), "failed to install snapshot")
		}
		return count
	}
	before := countAttempts()
	l.awaitOutcome("a leader tries to send a snapshot", time.Now(), func() error {
		if countAttempts() == before {
			return errors.New("no node has logged an attempt")
		}
		return nil
	})
}

// waitForIncomingSnapshot waits until a node has an unfinished snapshot, and returns the shard.
func (l *machineFaultRun) waitForIncomingSnapshot(p *proctest.Process) (shard int) {
	await.EventuallyWithin(l.t, "the node receives a snapshot", networkFaultTimeout, func() error {
		unfinished, err := filepath.Glob(filepath.Join(p.DataDir(), "shards", "*", "snapshots", "*.tmp"))
		if len(unfinished) == 0 {
			return errors.Join(errors.New("there is no unfinished snapshot"), err)
		}
		shard, err = strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(unfinished[0]))))
		return err
	})
	return shard
}
