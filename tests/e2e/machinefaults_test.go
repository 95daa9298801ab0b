package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	// pauseBetweenFaults keeps the alerts of consecutive faults apart.
	pauseBetweenFaults = 20 * time.Second
	// machineFaultBuyers is the number of buyers, which together send about 200 requests per second.
	machineFaultBuyers = 16
	// maxQuorumLoss is the longest time without a quorum. Clients give up after two minutes.
	maxQuorumLoss = 45 * time.Second
	// slowDiskDuration is how long a disk stays slow after its node has given up leadership.
	slowDiskDuration = 20 * time.Second
	// eventHistoryTimeout is how long a snapshot waits for the event history before the write counts as failed.
	eventHistoryTimeout = 5 * time.Second

	// chaosOnlyEnv sets a regular expression that selects faults by name.
	chaosOnlyEnv = "CHAOS_ONLY"
)

// TestMachineFaults runs a campaign against three simulated machines and a router for CHAOS_MINUTES. It injects the
// faults of TestChaos, cut and lossy links, full and slow disks, disks that were replaced by old copies and low memory,
// and it performs operator tasks. Backups run throughout. It checks that:
//   - the responses match the final state, as in TestChaos
//   - each alert that Prometheus fires has a matching fault, and each fault triggers its alerts
//   - all buyers behind HAProxy are served again after each fault
func TestMachineFaults(t *testing.T) {
	numberFromEnvOrSkip(t, chaosMinutesEnv, "chaos")
	m := newMachines(t)
	seed, duration := chaosSettings(t)
	l := newMachineFaultRun(t, m, seed)
	defer func() {
		for _, w := range l.problems {
			t.Errorf("problem during the run: %s", w)
		}
	}()
	l.campaign.start()
	l.injectFaults(duration)
	l.campaign.stop()
	l.verifyBackups(t)
	l.alerts.check(t)
	l.verify()
	l.checkLostWritesAreDetected(t)
}

// machineFaultRun is a cluster on simulated machines, with its clients and its monitoring.
type machineFaultRun struct {
	*chaosTest
	*machines
	t           *testing.T
	router      *proctest.Process
	certsDir    string
	backupDir   string
	rand        *rand.Rand
	alerts      *alertChecker
	haproxyLoad *buyerLoad
	problems    []string // reported when the test ends
}

func newMachineFaultRun(t *testing.T, m *machines, seed uint64) *machineFaultRun {
	t.Helper()
	dir := t.TempDir()
	l := &machineFaultRun{
		t:         t,
		machines:  m,
		certsDir:  filepath.Join(dir, "certs"),
		backupDir: filepath.Join(dir, "backups"),
		rand:      rand.New(rand.NewPCG(seed, 0)),
	}
	var nodes []*proctest.Process
	for _, n := range []string{"1", "2", "3"} {
		nodes = append(nodes, proctest.NewNode(dir, m.addressPrefix, n, "--in-use", "6"))
	}
	at := m.addressPrefix + "5"
	l.router = &proctest.Process{ID: "r1", Dir: filepath.Join(dir, "r1"), Args: []string{
		"router", "--id", "r1", "--http", at + ":8400", "--ops", at + ":8401", "--join", m.addressPrefix + "1:8403," + m.addressPrefix + "2:8403",
	}}
	all := append(slices.Clone(nodes), l.router)
	createCertificates(t, l.certsDir, all)
	for i, p := range all {
		m.place(p, []string{"1", "2", "3", "5"}[i])
		p.Args = append(p.Args, "--certs", filepath.Join(l.certsDir, p.ID), "--accept-plain", "--log-format", "json")
		if p != l.router {
			p.Args = append(p.Args, "--snapshot-entries", "2000") // This yields one snapshot per minute.
		}
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, all)
	l.chaosTest = &chaosTest{t: t, seed: seed, nodes: nodes, campaign: newCampaign(t, seed, nodes)}
	l.campaign.targets, l.campaign.buyerCount = all, machineFaultBuyers
	for sku, units := range map[string]int{"queue": 1_000_000, checkoutSKU: plentifulStock} {
		apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": units})
	}
	l.haproxyLoad = startBuyerLoad(t, m.addressPrefix+"254", filepath.Join(l.certsDir, "ca.crt"), l.haproxyBackends(), "queue", 10)
	l.startMonitoring(all)
	return l
}

// haproxyBackends returns the processes to which HAProxy sends its buyers.
func (l *machineFaultRun) haproxyBackends() []*proctest.Process {
	return []*proctest.Process{l.router, l.nodes[0]}
}

// startMonitoring starts Prometheus, periodic backups, and readiness probes like those of a load balancer.
func (l *machineFaultRun) startMonitoring(all []*proctest.Process) {
	var targets []string
	for _, p := range all {
		targets = append(targets, strconv.Quote(p.Ops))
	}
	token := l.runAdminCommand("token", "create", "prometheus", "--role", "monitor")
	l.alerts = &alertChecker{processes: all, began: time.Now(), prometheusServer: startPrometheus(l.t, map[string]string{
		"ca.crt":               testfile.Read(l.t, filepath.Join(l.certsDir, "ca.crt")),
		"token":                token,
		"haproxy.yml":          fmt.Sprintf("- targets: [%q]\n", l.addressPrefix+"254:8405"),
		"targets/stockade.yml": fmt.Sprintf("- targets: [%s]\n", strings.Join(targets, ", ")),
	}, strings.NewReplacer())}
	l.campaign.onResponse = l.alerts.recordResponse
	if err := os.Mkdir(l.backupDir, 0o700); err != nil {
		l.t.Fatal(err)
	}
	timer := exec.Command(proctest.CurrentBinary(l.t), "backup", "--to", l.backupDir, "--every", "15s", "--keep", "5",
		"--certs", filepath.Join(l.certsDir, "n1"), "--ops-url", l.adminURLs())
	log, err := os.Create(filepath.Join(l.backupDir, "log"))
	if err == nil {
		timer.Stdout, timer.Stderr = log, log
		err = timer.Start()
	}
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() {
		_ = timer.Process.Kill()
		_ = timer.Wait() // The process was killed.
		_ = log.Close()
	})
	for _, p := range all {
		l.campaign.clients.Go(func() {
			for !l.campaign.stopping.Load() {
				// The result is ignored, because HAProxy runs its own checks.
				_, _ = apitest.CallWith(apitest.ImpatientClient, http.MethodGet, p.Ops, "/readyz", "", nil)
				time.Sleep(2 * time.Second)
			}
		})
	}
}

func (l *machineFaultRun) adminURLs() string {
	var all []string
	for _, p := range l.nodes {
		all = append(all, "https://"+p.Ops)
	}
	return strings.Join(all, ",")
}

// runAdminCommand retries a stockade command until it succeeds, and returns its standard output.
func (l *machineFaultRun) runAdminCommand(args ...string) (out string) {
	args = append(args, "--ops-url", l.adminURLs(), "--certs", filepath.Join(l.certsDir, "n1"))
	err := await.Poll(clitest.Timeout, func() error {
		r := proctest.RunCommand(l.t, args...)
		if out = r.Stdout; r.ExitCode != clitest.ExitOK {
			return errors.New(r.Stderr)
		}
		return nil
	})
	if err != nil {
		l.recordProblem("the command %v failed: %v", args, err)
	}
	return out
}

// machineFault is a fault or an operator task. Its inject function returns when it is over.
type machineFault struct {
	name   string
	inject func()
}

func (l *machineFaultRun) selectedFaults() []machineFault {
	only := regexp.MustCompile(os.Getenv(chaosOnlyEnv))
	return slices.DeleteFunc([]machineFault{
		{"processes are killed and stopped", l.killOrPauseNodes},
		{"a node is down", l.killOneNode},
		{"a node is paused", l.pauseNode},
		{"two nodes are down", l.killTwoNodes},
		{"a node is cut off from the others", l.partitionNode},
		{"a link is cut", l.cutOneLink},
		{"a machine is silent", l.dropAllPackets},
		{"a leader restarts and cannot open connections", l.blockNewConnectionsOfLeader},
		{"a follower reaches only the clients", l.cutOffFollower},
		{"a leader's link loses 5% of its packets", l.losePacketsOfLeader(5)},
		{"a leader's link loses 20% of its packets", l.losePacketsOfLeader(20)},
		{"a leader's link flaps", l.flapLinkOfLeader},
		{"a firewall forgets the webhook's connection", l.forgetWebhookConnection},
		{"a leader is lost while it sends a snapshot", l.loseLeaderDuringSnapshot},
		{"a disk is full", l.exhaustDisk},
		{"a leader's disk is slow", l.slowDownLeader},
		{"memory is full", l.exhaustMemory},
		{"SIGHUP, and all are restarted", l.rollingRestart},
		{"a node is replaced", l.replaceNode},
		{"an old copy comes back", l.restoreStaleDisk},
		{"an old copy comes back while another node is down", l.restoreStaleDiskWhilePeerDown},
		{"a copy runs beside its node", l.runDuplicateNode},
	}, func(e machineFault) bool { return !only.MatchString(e.name) })
}

// injectFaults injects the selected faults in random order for the given duration, each equally often.
func (l *machineFaultRun) injectFaults(duration time.Duration) {
	all := l.selectedFaults()
	l.waitForPreferredLeaders()
	for end := time.Now().Add(duration); ; {
		for _, i := range l.rand.Perm(len(all)) {
			if time.Now().After(end) || l.t.Failed() {
				return
			}
			began := time.Now()
			l.t.Logf("%s %s", began.Format(time.TimeOnly), all[i].name)
			_, _ = l.shardProgress.readApplied(l.nodes) // Commands that were applied earlier do not count as progress.
			all[i].inject()
			served, err := l.haproxyLoad.waitUntilServed()
			if err != nil {
				l.recordProblem("%v", err)
			}
			l.t.Logf("all buyers at HAProxy were served after %v", served)
			l.t.Logf("%s the fault took %v, and all shards made progress after %v",
				time.Now().Format(time.TimeOnly), time.Since(began).Round(time.Second), l.waitForProgress())
			time.Sleep(pauseBetweenFaults)
			l.waitForPreferredLeaders()
		}
	}
}

// shuffledNodes returns the three nodes in random order.
func (l *machineFaultRun) shuffledNodes() (a, b, c *proctest.Process) {
	i := l.rand.Perm(3)
	return l.nodes[i[0]], l.nodes[i[1]], l.nodes[i[2]]
}

// randomFaultDuration returns the duration of a fault. The shortest faults end before an alert is due.
func (l *machineFaultRun) randomFaultDuration() time.Duration {
	return []time.Duration{10 * time.Second, 45 * time.Second, 100 * time.Second}[l.rand.IntN(3)]
}

func (l *machineFaultRun) killOrPauseNodes() {
	l.alerts.recordFault(faultBriefRestart, l.nodes, func() { l.injectProcessFault(l.rand) })
}

// killAndRestart kills nodes, and restarts them after the given duration.
func (l *machineFaultRun) killAndRestart(duration time.Duration, victims ...*proctest.Process) {
	l.alerts.recordFault(faultDown, victims, func() {
		for _, p := range victims {
			p.Kill(l.t)
		}
		time.Sleep(duration)
		proctest.StartAll(l.t, victims)
	})
}

func (l *machineFaultRun) killOneNode() {
	a, _, _ := l.shuffledNodes()
	l.killAndRestart([]time.Duration{l.randomFaultDuration(), 6 * time.Minute}[l.rand.IntN(2)], a)
}

func (l *machineFaultRun) killTwoNodes() {
	a, b, _ := l.shuffledNodes()
	l.killAndRestart(time.Duration(l.rand.Int64N(int64(maxQuorumLoss))), a, b)
}

func (l *machineFaultRun) pauseNode() {
	a, _, _ := l.shuffledNodes()
	l.alerts.recordFault(faultDown, []*proctest.Process{a}, func() {
		a.Signal(l.t, syscall.SIGSTOP)
		time.Sleep(l.randomFaultDuration())
		a.Signal(l.t, syscall.SIGCONT)
	})
}

func (l *machineFaultRun) partitionNode() {
	a, b, c := l.shuffledNodes()
	l.alerts.recordFault(faultPartitioned, []*proctest.Process{a}, func() {
		l.dropTraffic(a, hostOf(b), hostOf(c), hostOf(l.router))
		time.Sleep(l.randomFaultDuration())
		l.restoreTraffic(a)
	})
}

func (l *machineFaultRun) cutOneLink() {
	a, b, _ := l.shuffledNodes()
	l.alerts.recordFault(faultLinkCut, []*proctest.Process{a, b}, func() {
		l.dropTraffic(a, hostOf(b))
		time.Sleep(l.randomFaultDuration())
		l.restoreTraffic(a)
	})
}

func (l *machineFaultRun) dropAllPackets() {
	a, _, _ := l.shuffledNodes()
	l.silence(a, func() { time.Sleep(l.randomFaultDuration()) })
}

// silence drops all packets of a node's machine until during returns.
func (l *machineFaultRun) silence(p *proctest.Process, during func()) {
	began := time.Now()
	l.dropTraffic(p)
	during()
	l.restoreTraffic(p)
	l.alerts.recordFaultSince(began, faultDown, []*proctest.Process{p})
	l.alerts.recordFaultSince(began, faultUnreliableLink, []*proctest.Process{p})
}

// exhaustDisk first leaves a node with little disk space, and then with none. The node must exit.
func (l *machineFaultRun) exhaustDisk() {
	a, _, _ := l.shuffledNodes()
	l.alerts.recordFault(faultLowDisk, []*proctest.Process{a}, func() {
		l.fillDisk(a, "50000")
		time.Sleep(90 * time.Second)
	})
	l.alerts.recordFault(faultFullDisk, []*proctest.Process{a}, func() {
		l.fillDisk(a, "0")
		select {
		case <-a.Exited:
			l.expectLogLine(a, "the disk is full")
		case <-time.After(3 * clitest.Timeout):
			l.recordProblem("%s kept running with a full disk, want it to exit", a.ID)
		}
	})
	l.alerts.recordFault(faultDown, []*proctest.Process{a}, func() {
		time.Sleep(l.randomFaultDuration())
		l.freeDisk(a)
		proctest.StartAll(l.t, []*proctest.Process{a})
	})
}

// slowDownLeader delays the fsyncs of the node that leads shard 0. The other nodes must take over all its shards,
// keep them while the disk is slow, and return shard 0 afterward. The fault ends before StockadeSlowSync is due.
func (l *machineFaultRun) slowDownLeader() {
	leaders := l.readLeaders()
	i := slices.IndexFunc(l.nodes, func(p *proctest.Process) bool { return len(leaders) > 0 && p.ID == leaders[0] })
	if i < 0 {
		l.recordProblem("the leaders are %q, want one for shard 0", leaders)
		return
	}
	slow := l.nodes[i]
	delay := []time.Duration{150 * time.Millisecond, 1500 * time.Millisecond, 5 * time.Second}[l.rand.IntN(3)]
	checkOthersLead := func() error {
		if leaders := l.readLeaders(); slices.Contains(leaders, slow.ID) || slices.Contains(leaders, "") {
			return fmt.Errorf("the leaders are %q, want other nodes than %s, whose fsyncs take %v", leaders, slow.ID, delay)
		}
		return nil
	}
	began := time.Now()
	restore := l.delayFsyncs(slow, delay)
	err := await.Poll(clitest.Timeout, checkOthersLead)
	if err == nil {
		l.t.Logf("%s gave up its shards after %v of fsyncs of %v", slow.ID, time.Since(began).Round(time.Second), delay)
		time.Sleep(slowDiskDuration)
		err = checkOthersLead()
	}
	restore()
	if delay >= eventHistoryTimeout {
		l.alerts.recordFaultSince(began, faultStalledDisk, []*proctest.Process{slow})
	}
	if err == nil {
		err = await.Poll(clitest.Timeout, func() error {
			if leaders := l.readLeaders(); len(leaders) == 0 || leaders[0] != slow.ID {
				return fmt.Errorf("the leaders are %q, want %s to lead shard 0 again", leaders, slow.ID)
			}
			return nil
		})
	}
	if err != nil {
		l.recordProblem("%v", err)
		l.logLeadershipState()
	}
}

// logLeadershipState logs the cluster status, and what the nodes have logged about leadership, disks and links.
func (l *machineFaultRun) logLeadershipState() {
	l.t.Logf("cluster status: %s", l.runAdminCommand("cluster", "status", "--json"))
	relevant := regexp.MustCompile(`leadership|won the election|this node's (disk|network link)`)
	for _, p := range l.nodes {
		for line := range strings.Lines(testfile.Read(l.t, filepath.Join(p.Dir, p.ID+".log"))) {
			if relevant.MatchString(line) {
				l.t.Log(strings.TrimSpace(line))
			}
		}
	}
}

// readLeaders returns the ID of each shard's leader. It is empty for a shard without one.
func (l *machineFaultRun) readLeaders() (leaders []string) {
	var status struct{ Shards []struct{ Leader string } }
	if err := json.Unmarshal([]byte(l.runAdminCommand("cluster", "status", "--json")), &status); err != nil {
		l.recordProblem("the cluster status cannot be decoded: %v", err)
	}
	for _, s := range status.Shards {
		leaders = append(leaders, s.Leader)
	}
	return leaders
}

// exhaustMemory restarts a node with a memory limit that it already reaches, and later without that limit.
func (l *machineFaultRun) exhaustMemory() {
	a, _, _ := l.shuffledNodes()
	usual := a.CommandPrefix
	a.CommandPrefix = append(slices.Clone(usual), "env", "GOMEMLIMIT=10MiB")
	l.alerts.recordFault(faultLowMemory, []*proctest.Process{a}, func() {
		a.Restart(l.t)
		time.Sleep(90 * time.Second)
	})
	a.CommandPrefix = usual
	a.Restart(l.t)
}

// rollingRestart sends SIGHUP to all nodes, and then restarts all processes as the upgrade procedure describes.
func (l *machineFaultRun) rollingRestart() {
	for _, p := range l.nodes {
		p.Signal(l.t, syscall.SIGHUP)
	}
	l.router.Restart(l.t)
	for _, p := range l.nodes {
		l.runAdminCommand("cluster", "drain", p.ID, "--wait")
		p.Restart(l.t)
		proctest.WaitUntilHealthy(l.t, "--ops-url", "https://"+p.Ops, "--certs", filepath.Join(l.certsDir, p.ID))
		l.runAdminCommand("cluster", "undrain", p.ID)
	}
}

func (l *machineFaultRun) replaceNode() {
	a, _, _ := l.shuffledNodes()
	l.alerts.recordFault(faultDown, []*proctest.Process{a}, func() {
		a.Kill(l.t)
		l.replaceDisk(a, "")
		time.Sleep(5 * time.Second)
		l.runAdminCommand("cluster", "replace", a.ID)
		proctest.StartAll(l.t, []*proctest.Process{a})
	})
}

// takeStaleDiskCopy copies the disk of a node, and lets the node run on so that the copy becomes stale. It returns
// the directory of the copy.
func (l *machineFaultRun) takeStaleDiskCopy(p *proctest.Process) (dir string) {
	p.Signal(l.t, syscall.SIGTERM)
	p.Wait(l.t)
	dir = l.copyDisk(p)
	proctest.StartAll(l.t, []*proctest.Process{p})
	time.Sleep(20 * time.Second)
	return dir
}

func (l *machineFaultRun) restoreStaleDisk() {
	a, _, _ := l.shuffledNodes()
	l.restartFromStaleDisk(a, l.takeStaleDiskCopy(a))
}

func (l *machineFaultRun) restoreStaleDiskWhilePeerDown() {
	a, b, _ := l.shuffledNodes()
	dir := l.takeStaleDiskCopy(a)
	l.alerts.recordFault(faultDown, []*proctest.Process{a, b}, func() {
		b.Kill(l.t)
		time.Sleep(5 * time.Second)
		l.restartFromStaleDisk(a, dir)
		time.Sleep(5 * time.Second)
		proctest.StartAll(l.t, []*proctest.Process{b})
	})
}

// restartFromStaleDisk restarts a node from an old copy of its disk. The node must detect the missing entries.
func (l *machineFaultRun) restartFromStaleDisk(p *proctest.Process, dir string) {
	p.Kill(l.t)
	l.replaceDisk(p, dir)
	proctest.StartAll(l.t, []*proctest.Process{p})
	l.expectLogLine(p, "replica is missing entries that it had acknowledged")
}

// runDuplicateNode runs a copy of a node on another machine. The copy must detect the original and exit.
func (l *machineFaultRun) runDuplicateNode() {
	a, b, _ := l.shuffledNodes()
	dir := l.takeStaleDiskCopy(a)
	copied := &proctest.Process{ID: a.ID, Dir: l.t.TempDir()}
	for _, arg := range a.Args {
		copied.Args = append(copied.Args, strings.ReplaceAll(strings.ReplaceAll(arg, hostOf(a)+":", l.addressPrefix+"4:"), a.Dir, copied.Dir))
	}
	l.place(copied, "4")
	l.replaceDisk(copied, dir)
	copied.StartWithCleanup(l.t)
	if code := copied.Wait(l.t); code == clitest.ExitOK || !strings.Contains(copied.LogTail(), "another process is running with the same node identity") {
		l.recordProblem("the copy of %s exited with code %d, want an error about the duplicate identity:\n%s", a.ID, code, copied.LogTail())
	}
	l.expectLogLine(b, "two processes are running as the same node")
	l.expectLogLine(b, fmt.Sprintf(`"connected":"%s:`, hostOf(a)))
	l.sh("ip netns delete m4")
}

// checkLostWritesAreDetected forms a quorum from a node with an old copy of its disk and a node that was down.
// Neither has the latest reservations. The new reservations must not reuse the IDs of the lost ones. When the third
// node returns, it must report the loss and exit.
func (l *machineFaultRun) checkLostWritesAreDetected(t *testing.T) {
	t.Helper()
	a := l.nodes[0] // keeps all writes
	b := l.nodes[1] // is down during the lost writes
	c := l.nodes[2] // restarts from an old copy of its disk
	reserve := func(at *proctest.Process, key string) (ids map[string]bool) {
		ids = map[string]bool{}
		for i := range 100 {
			got, err := sendWithRetries([]*proctest.Process{at}, 0, clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
				return apitest.Call(http.MethodPost, p.HTTP, "/v1/reservations", fmt.Sprint(key, i), map[string]any{"sku": plentifulSKU, "quantity": 1})
			})
			var reservation api.Reservation
			if err := decodeSuccess(got, err, &reservation); err == nil && reservation.ID != "" {
				ids[reservation.ID] = true
			} else {
				t.Errorf("a reserve request returned %s (error %v), want a reservation", got.Body, err)
			}
		}
		return ids
	}
	b.Kill(t)
	dir := l.takeStaleDiskCopy(c)
	lost := reserve(a, "lost")
	a.Kill(t)
	c.Kill(t)
	l.replaceDisk(c, dir)
	proctest.StartAll(t, []*proctest.Process{b, c})
	for id := range reserve(b, "new") {
		if lost[id] {
			t.Errorf("the reservation ID %s was issued twice", id)
		}
	}
	a.Start(t)
	if code := a.Wait(t); code != clitest.ExitNeedsOperator {
		t.Errorf("the node with the lost writes exited with code %d, want the code for operator action", code)
	}
	l.expectLogLine(a, "older copies of their disks")
}

// expectLogLine waits until the end of a process's log contains a text, and records a problem if it does not.
func (l *machineFaultRun) expectLogLine(p *proctest.Process, line string) {
	err := await.Poll(clitest.Timeout, func() error {
		if tail := p.LogTail(); !strings.Contains(tail, line) {
			return errors.New(tail)
		}
		return nil
	})
	if err != nil {
		l.recordProblem("%s did not log %q: %v", p.ID, line, err)
	}
}

// recordProblem records a failure for the end of the test. Failing the test at once would stop the clients.
func (l *machineFaultRun) recordProblem(format string, args ...any) {
	l.problems = append(l.problems, time.Now().Format(time.TimeOnly)+" "+fmt.Sprintf(format, args...))
	l.t.Log("PROBLEM: " + l.problems[len(l.problems)-1])
}

// verifyBackups verifies the backups that were taken during the run.
func (l *machineFaultRun) verifyBackups(t *testing.T) {
	t.Helper()
	r := proctest.RunCommand(t, "backup", "verify", l.backupDir)
	r.ExpectCodeAndStderr(t, clitest.ExitOK)
	t.Logf("backups:\n%s\n%s", r.Stdout, testfile.Read(t, filepath.Join(l.backupDir, "log")))
}
