package e2e

import (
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

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

const (
	// troubleRest is between two troubles, so that alerts can be told apart.
	troubleRest = 20 * time.Second
	// troubleBuyers make some 200 requests a second.
	troubleBuyers = 16
	// majorityAway is how long no majority is there, at most: clients give up after two minutes.
	majorityAway = 45 * time.Second

	// chaosOnlyEnv has a regular expression for the names of the events to produce.
	chaosOnlyEnv = "CHAOS_ONLY"
)

// TestTroubles sells through three machines and a router for as long as is asked for, while they suffer what happens
// to machines in years: TestChaos's faults, cut links, disks that are full or were replaced by copies, little memory,
// and what operators do. Backups are taken all the time. In the end the answers must match the state, as in
// TestChaos, and each alert of a Prometheus beside it must have had its trouble, and each trouble its alerts.
// Buyers who come through HAProxy must all be served soon after each.
func TestTroubles(t *testing.T) {
	askedFor(t, chaosMinutesEnv, "chaos")
	m := newMachines(t)
	seed, lasts := chaosRun(t)
	l := newLab(t, m, seed)
	defer func() {
		for _, w := range l.wrong {
			t.Error(w)
		}
	}()
	l.campaign.start()
	l.suffer(lasts)
	l.campaign.stop()
	l.backups(t)
	l.pages.check(t)
	l.verify()
	l.losesHistory(t)
}

// lab is the cluster on its machines, and who watches it.
type lab struct {
	*chaos
	*machines
	t      *testing.T
	router *process
	certs  string
	saved  string // the directory of the backups
	rand   *rand.Rand
	pages  *pages
	queue  *queue   // of buyers at HAProxy
	wrong  []string // what was found until the end
}

func newLab(t *testing.T, m *machines, seed uint64) *lab {
	t.Helper()
	dir := t.TempDir()
	l := &lab{t: t, machines: m, certs: filepath.Join(dir, "certs"), saved: filepath.Join(dir, "backups"), rand: rand.New(rand.NewPCG(seed, 0))}
	var nodes []*process
	for _, n := range []string{"1", "2", "3"} {
		nodes = append(nodes, newNode(dir, m.network, n, "--in-use", "6"))
	}
	at := m.network + "5"
	l.router = &process{id: "r1", dir: filepath.Join(dir, "r1"), args: []string{
		"router", "--id", "r1", "--http", at + ":8400", "--ops", at + ":8401", "--join", m.network + "1:8403," + m.network + "2:8403",
	}}
	all := append(slices.Clone(nodes), l.router)
	certified(t, l.certs, all)
	for i, p := range all {
		m.put(p, []string{"1", "2", "3", "5"}[i])
		p.args = append(p.args, "--certs", filepath.Join(l.certs, p.id), "--accept-plain", "--log-format", "json")
		if p != l.router {
			p.args = append(p.args, "--snapshot-entries", "2000") // a snapshot every minute
		}
		p.startFor(t)
	}
	startAll(t, all)
	l.chaos = &chaos{t: t, seed: seed, nodes: nodes, campaign: newCampaign(t, seed, nodes, true)}
	l.campaign.doors, l.campaign.buyers = all, troubleBuyers
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/queue", "", map[string]any{"on_hand": 1_000_000})
	l.queue = startQueue(t, m.network+"254", filepath.Join(l.certs, "ca.crt"), []*process{l.router, nodes[0]}, "queue", 10)
	l.watch(all)
	return l
}

// watch starts what goes on all the time: Prometheus, backups, and the questions of a load balancer.
func (l *lab) watch(all []*process) {
	var targets []string
	for _, p := range all {
		targets = append(targets, strconv.Quote(p.Ops))
	}
	token := l.admin("token", "make", "prometheus", "--role", "read")
	l.pages = &pages{of: all, began: time.Now(), prom: startPrometheus(l.t, map[string]string{
		"ca.crt":               testfile.Read(l.t, filepath.Join(l.certs, "ca.crt")),
		"token":                token,
		"haproxy.yml":          fmt.Sprintf("- targets: [%q]\n", l.network+"254:8405"),
		"targets/stockade.yml": fmt.Sprintf("- targets: [%s]\n", strings.Join(targets, ", ")),
	}, strings.NewReplacer())}
	l.campaign.heard = l.pages.hear
	if err := os.Mkdir(l.saved, 0o700); err != nil {
		l.t.Fatal(err)
	}
	timer := exec.Command(currentBinary(l.t), "backup", "--to", l.saved, "--every", "15s", "--keep", "5", "--certs", filepath.Join(l.certs, "n1"), "--ops-url", l.urls())
	log, err := os.Create(filepath.Join(l.saved, "log"))
	if err == nil {
		timer.Stdout, timer.Stderr = log, log
		err = timer.Start()
	}
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() {
		_ = timer.Process.Kill()
		_ = timer.Wait() // it was killed
		_ = log.Close()
	})
	for _, p := range all {
		l.campaign.clients.Go(func() {
			for !l.campaign.over.Load() {
				_, _ = apitest.Call(http.MethodGet, p.Ops, "/readyz", "", nil) // as HAProxy, which has its own opinion
				<-time.After(2 * time.Second)
			}
		})
	}
}

func (l *lab) urls() string {
	var all []string
	for _, p := range l.nodes {
		all = append(all, "https://"+p.Ops)
	}
	return strings.Join(all, ",")
}

// admin runs a command until it succeeds, and gives what it prints.
func (l *lab) admin(args ...string) (out string) {
	args = append(args, "--ops-url", l.urls(), "--certs", filepath.Join(l.certs, "n1"))
	err := await.Poll(clitest.Timeout, func() error {
		r := runCommand(l.t, args...)
		if out = r.Stdout; r.Code != clitest.ExitOK {
			return errors.New(r.Stderr)
		}
		return nil
	})
	if err != nil {
		l.found("%v: %v", args, err)
	}
	return out
}

// event is something that happens to the machines.
type event struct {
	name string
	do   func()
}

func (l *lab) events() []event {
	only := regexp.MustCompile(os.Getenv(chaosOnlyEnv))
	return slices.DeleteFunc([]event{
		{"processes are killed and stopped", l.killed},
		{"a node is away", l.away},
		{"a node stands still", l.still},
		{"two nodes are away", l.twoAway},
		{"a node is cut off from the others", l.cutOff},
		{"a link is cut", l.oneLink},
		{"a machine is silent", l.silent},
		{"a disk is full", l.fullDisk},
		{"memory is full", l.fullMemory},
		{"SIGHUP, and all are restarted", l.upgraded},
		{"a node is replaced", l.replaced},
		{"an old copy comes back", l.oldCopy},
		{"an old copy comes back while another node is away", l.oldCopyAndAway},
		{"a copy runs beside its node", l.twin},
	}, func(e event) bool { return !only.MatchString(e.name) })
}

// suffer has one event after the other, each as often as the others.
func (l *lab) suffer(lasts time.Duration) {
	all := l.events()
	for end := time.Now().Add(lasts); ; {
		for _, i := range l.rand.Perm(len(all)) {
			if time.Now().After(end) || l.t.Failed() {
				return
			}
			began := time.Now()
			l.t.Logf("%s %s", began.Format(time.TimeOnly), all[i].name)
			_, _ = l.shards.look(l.nodes) // commands applied so far do not count as progress
			all[i].do()
			served, err := l.queue.served()
			if err != nil {
				l.found("%v", err)
			}
			l.t.Logf("all buyers at HAProxy were served after %v", served)
			l.t.Logf("%s it took %v, and all worked after %v",
				time.Now().Format(time.TimeOnly), time.Since(began).Round(time.Second), l.progress(clitest.Timeout))
			<-time.After(troubleRest)
		}
	}
}

// any gives the nodes in a random order.
func (l *lab) any() (a, b, c *process) {
	i := l.rand.Perm(3)
	return l.nodes[i[0]], l.nodes[i[1]], l.nodes[i[2]]
}

// long is how long a trouble lasts: some are over before anybody has to be told.
func (l *lab) long() time.Duration {
	return []time.Duration{10 * time.Second, 45 * time.Second, 100 * time.Second}[l.rand.IntN(3)]
}

func (l *lab) killed() {
	l.pages.during(briefly, l.nodes, func() { l.killOrStop(l.rand) })
}

// down has nodes killed, and started again after a while.
func (l *lab) down(lasts time.Duration, hit ...*process) {
	l.pages.during(away, hit, func() {
		for _, p := range hit {
			p.kill(l.t)
		}
		<-time.After(lasts)
		startAll(l.t, hit)
	})
}

func (l *lab) away() {
	a, _, _ := l.any()
	l.down([]time.Duration{l.long(), 6 * time.Minute}[l.rand.IntN(2)], a)
}

func (l *lab) twoAway() {
	a, b, _ := l.any()
	l.down(time.Duration(l.rand.Int64N(int64(majorityAway))), a, b)
}

func (l *lab) still() {
	a, _, _ := l.any()
	l.pages.during(away, []*process{a}, func() {
		a.signal(l.t, syscall.SIGSTOP)
		<-time.After(l.long())
		a.signal(l.t, syscall.SIGCONT)
	})
}

func (l *lab) cutOff() {
	a, b, c := l.any()
	l.pages.during(cut, []*process{a}, func() {
		l.cut(a, host(b), host(c), host(l.router))
		<-time.After(l.long())
		l.join(a)
	})
}

func (l *lab) oneLink() {
	a, b, _ := l.any()
	l.pages.during(oneLink, []*process{a, b}, func() {
		l.cut(a, host(b))
		<-time.After(l.long())
		l.join(a)
	})
}

func (l *lab) silent() {
	a, _, _ := l.any()
	l.pages.during(away, []*process{a}, func() {
		l.cut(a)
		<-time.After(l.long())
		l.join(a)
	})
}

// fullDisk leaves a disk with little room, and then with none.
func (l *lab) fullDisk() {
	a, _, _ := l.any()
	l.pages.during(littleDisk, []*process{a}, func() {
		l.fill(a, "50000")
		<-time.After(90 * time.Second)
	})
	l.pages.during(fullDisk, []*process{a}, func() {
		l.fill(a, "0")
		select {
		case <-a.exited:
			l.says(a, "no space left on device")
		case <-time.After(3 * time.Minute):
			l.found("%s goes on without room on its disk", a.id)
		}
	})
	l.pages.during(away, []*process{a}, func() {
		<-time.After(l.long())
		l.empty(a)
		startAll(l.t, []*process{a})
	})
}

var memoryUsed = regexp.MustCompile(`(?m)^stockade_memory_used_ratio(?:{.*})? (\S+)$`)

// fullMemory restarts a node with as much memory as it uses.
func (l *lab) fullMemory() {
	a, _, _ := l.any()
	usual := a.within
	a.within = append(slices.Clone(usual), "env", "GOMEMLIMIT=10MiB")
	l.pages.during(littleMemory, []*process{a}, func() {
		a.restart(l.t)
		<-time.After(90 * time.Second)
	})
	page, err := apitest.Call(http.MethodGet, a.Ops, "/metrics", "", nil)
	l.t.Logf("%s uses %s of its memory (%v)", a.id, memoryUsed.FindSubmatch(page.Body), err)
	a.within = usual
	a.restart(l.t)
}

// upgraded does what operations.md says for upgrades.
func (l *lab) upgraded() {
	for _, p := range l.nodes {
		p.signal(l.t, syscall.SIGHUP)
	}
	l.router.restart(l.t)
	for _, p := range l.nodes {
		l.admin("cluster", "drain", p.id, "--wait")
		p.restart(l.t)
		runCommand(l.t, "health", "--wait", "60s", "--ops-url", "https://"+p.Ops, "--certs", filepath.Join(l.certs, p.id)).Expect(l.t, clitest.ExitOK)
		l.admin("cluster", "undrain", p.id)
	}
}

func (l *lab) replaced() {
	a, _, _ := l.any()
	l.pages.during(away, []*process{a}, func() {
		a.kill(l.t)
		l.putBack(a, "")
		<-time.After(5 * time.Second)
		l.admin("cluster", "replace", a.id)
		startAll(l.t, []*process{a})
	})
}

// old copies the disk of a node, which then goes on for a while.
func (l *lab) old(p *process) (dir string) {
	p.signal(l.t, syscall.SIGTERM)
	p.wait(l.t)
	dir = l.copyDisk(p)
	startAll(l.t, []*process{p})
	<-time.After(20 * time.Second)
	return dir
}

func (l *lab) oldCopy() {
	a, _, _ := l.any()
	l.comesBackOld(a, l.old(a))
}

func (l *lab) oldCopyAndAway() {
	a, b, _ := l.any()
	dir := l.old(a)
	l.pages.during(away, []*process{a, b}, func() {
		b.kill(l.t)
		<-time.After(5 * time.Second)
		l.comesBackOld(a, dir)
		<-time.After(5 * time.Second)
		startAll(l.t, []*process{b})
	})
}

// comesBackOld has a node start from an old copy of its disk. It must notice.
func (l *lab) comesBackOld(p *process, dir string) {
	p.kill(l.t)
	l.putBack(p, dir)
	startAll(l.t, []*process{p})
	l.says(p, "replica is missing entries that it had acknowledged")
}

// twin runs a copy of a node on another machine, until it ends by itself.
func (l *lab) twin() {
	a, b, _ := l.any()
	dir := l.old(a)
	copied := &process{id: a.id, dir: l.t.TempDir()}
	for _, arg := range a.args {
		copied.args = append(copied.args, strings.ReplaceAll(strings.ReplaceAll(arg, host(a)+":", l.network+"4:"), a.dir, copied.dir))
	}
	l.put(copied, "4")
	l.putBack(copied, dir)
	copied.startFor(l.t)
	if code := copied.wait(l.t); code == clitest.ExitOK || !strings.Contains(copied.logTail(), "another process is running with the same node identity") {
		l.found("the copy of %s ended with %d:\n%s", a.id, code, copied.logTail())
	}
	l.says(b, "two processes are running as the same node")
	l.says(b, fmt.Sprintf(`"connected":"%s:`, host(a)))
	l.sh("ip netns delete m4")
}

// losesHistory brings one node back from an old copy of its disk beside one that was away, without the third: nobody who
// is there can know what was sold meanwhile. When the third returns it must say so, and no reservation may have the id
// of another.
func (l *lab) losesHistory(t *testing.T) {
	t.Helper()
	a, b, c := l.nodes[0], l.nodes[1], l.nodes[2]
	reserve := func(at *process, key string) (ids map[string]bool) {
		ids = map[string]bool{}
		for i := range 100 {
			got, err := insist([]*process{at}, 0, clitest.Timeout, func(p *process) (apitest.Response, error) {
				return apitest.Call(http.MethodPost, p.HTTP, "/v1/reservations", fmt.Sprint(key, i), map[string]any{"sku": plenty, "quantity": 1})
			})
			if id := reservationID.FindSubmatch(got.Body); err == nil && id != nil {
				ids[string(id[1])] = true
			} else {
				t.Errorf("reserve: %s %v", got.Body, err)
			}
		}
		return ids
	}
	b.kill(t)
	dir := l.old(c)
	lost := reserve(a, "lost")
	a.kill(t)
	c.kill(t)
	l.putBack(c, dir)
	startAll(t, []*process{b, c})
	for id := range reserve(b, "new") {
		if lost[id] {
			t.Errorf("%s was given out twice", id)
		}
	}
	a.start(t)
	if code := a.wait(t); code != clitest.ExitNeedsOperator {
		t.Errorf("the node that has what was lost ended with %d", code)
	}
	l.says(a, "older copies of their disks")
}

// says waits until a process has a line in the end of its log.
func (l *lab) says(p *process, line string) {
	err := await.Poll(clitest.Timeout, func() error {
		if tail := p.logTail(); !strings.Contains(tail, line) {
			return errors.New(tail)
		}
		return nil
	})
	if err != nil {
		l.found("%s does not say %q: %v", p.id, line, err)
	}
}

// found notes what is wrong, and goes on: clients stop when the test has failed.
func (l *lab) found(format string, args ...any) {
	l.wrong = append(l.wrong, time.Now().Format(time.TimeOnly)+" "+fmt.Sprintf(format, args...))
	l.t.Log("WRONG: " + l.wrong[len(l.wrong)-1])
}

// backups checks those that were taken.
func (l *lab) backups(t *testing.T) {
	t.Helper()
	r := runCommand(t, "backup", "verify", l.saved)
	r.Expect(t, clitest.ExitOK)
	t.Logf("backups:\n%s\n%s", r.Stdout, testfile.Read(t, filepath.Join(l.saved, "log")))
}
