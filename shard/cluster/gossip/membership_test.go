package gossip

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/internal/sleep"
)

const testClusterID = "0123456789abcdef0123456789abcdef"

// testTiming is fast enough for tests and slow enough for a busy machine.
var testTiming = Timing{Probe: 200 * time.Millisecond, Gossip: 20 * time.Millisecond, Rejoin: 300 * time.Millisecond}

// waitTimeout limits waits; only failures take so long.
const waitTimeout = 30 * time.Second

// logBuffer is what was logged.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// testMember is a member under test.
type testMember struct {
	*Membership
	t        *testing.T
	log      *logBuffer
	registry *prometheus.Registry
}

// nodeConfig is the configuration of a node of a cluster of a, b and c.
func nodeConfig(id string, join ...string) Config {
	return Config{
		Facts: Facts{
			ID: id, Role: Node, Incarnation: "inc-" + id, Fingerprint: "3 shards",
			Peer: id + ":8402",
		},
		Cluster: testClusterID, Nodes: func() map[string]string { return map[string]string{"a": "inc-a", "b": "inc-b", "c": "inc-c"} },
		Join: join, Timing: testTiming,
	}
}

// routerConfig is the configuration of a router.
func routerConfig(id string, join ...string) Config {
	return Config{Facts: Facts{ID: id, Role: Router}, Cluster: testClusterID, Join: join, Timing: testTiming}
}

func openPort(t *testing.T, addr string) *Port {
	t.Helper()
	port, err := Listen(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

func startMember(t *testing.T, cfg Config) *testMember {
	t.Helper()
	p := &testMember{t: t, log: new(logBuffer), registry: prometheus.NewRegistry()}
	cfg.Log = slog.New(slog.NewTextHandler(p.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	cfg.Metrics = p.registry
	if cfg.Port == nil {
		cfg.Port = openPort(t, "127.0.0.1:0")
	}
	m, err := Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p.Membership = m
	t.Cleanup(p.crash)
	return p
}

// crash stops a member without an announcement, like a crash.
func (p *testMember) crash() {
	p.stop()
	p.done.Wait()
	if err := p.list.Shutdown(); err != nil {
		p.t.Errorf("shut down: %v", err)
	}
}

// waitForView waits for a view.
func (p *testMember) waitForView(what string, wanted func(*View) bool) {
	p.t.Helper()
	timeout := time.After(waitTimeout)
	for {
		changed := p.Changed()
		if wanted(p.View()) {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			p.t.Fatalf("%s does not see %s; it sees %+v; its log:\n%s", p.name, what, p.View(), p.log)
		}
	}
}

// exactlyAlive reports whether exactly these nodes and routers are alive.
func exactlyAlive(ids ...string) func(*View) bool {
	return func(v *View) bool {
		var got []string
		for _, m := range v.Members {
			if m.State == Alive {
				got = append(got, m.ID)
			}
		}
		slices.Sort(got)
		return slices.Equal(got, ids)
	}
}

// nodeInState reports whether a node is in a state.
func nodeInState(id string, s State) func(*View) bool {
	return func(v *View) bool { m, ok := v.Member(Node, id); return ok && m.State == s }
}

// startThreeNodes starts a cluster in which b and c know only a.
func startThreeNodes(t *testing.T) (a, b, c *testMember) {
	t.Helper()
	a = startMember(t, nodeConfig("a"))
	last := nodeConfig("c", a.Addr())
	last.Port = openPort(t, "127.0.0.2:0") // it may come back at this port, which no connection takes there meanwhile
	b, c = startMember(t, nodeConfig("b", a.Addr())), startMember(t, last)
	for _, p := range []*testMember{a, b, c} {
		p.waitForView("all three", exactlyAlive("a", "b", "c"))
	}
	return a, b, c
}

// TestMembersFindEachOther starting from one address, with their facts; so does a router.
func TestMembersFindEachOther(t *testing.T) {
	a, b, c := startThreeNodes(t)
	if m, _ := c.View().Member(Node, "b"); m.Facts != b.currentMeta() || m.Gossip != b.Addr() {
		t.Errorf("c knows of b %+v at %s, and b is %+v at %s", m.Facts, m.Gossip, b.currentMeta(), b.Addr())
	}
	id, err := Discover(t.Context(), []string{b.Addr()})
	if err != nil || id != testClusterID {
		t.Fatalf("discovered %q, %v", id, err)
	}
	r := startMember(t, routerConfig("r1", b.Addr()))
	for _, p := range []*testMember{a, b, c, r} {
		p.waitForView("the router", exactlyAlive("a", "b", "c", "r1"))
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	a.waitForView("that b said goodbye", nodeInState("b", Departed))
	if err := testutil.GatherAndCompare(a.registry, strings.NewReader(`
# HELP stockade_gossip_members Known gossip members, by role and state: alive, left (shut down gracefully) or dead (not responding).
# TYPE stockade_gossip_members gauge
stockade_gossip_members{role="node",state="alive"} 2
stockade_gossip_members{role="node",state="dead"} 0
stockade_gossip_members{role="node",state="left"} 1
stockade_gossip_members{role="router",state="alive"} 1
stockade_gossip_members{role="router",state="dead"} 0
stockade_gossip_members{role="router",state="left"} 0
`), "stockade_gossip_members"); err != nil {
		t.Error(err)
	}
}

// TestLeaderClaimsSpread to all members, also to later ones; the highest term counts.
func TestLeaderClaimsSpread(t *testing.T) {
	a, b, c := startThreeNodes(t)
	a.Lead(Claim{Shard: 0, Term: 2}, Claim{Shard: 1, Term: 5})
	b.Lead(Claim{Shard: 1, Term: 4}) // a former leader that does not know yet
	c.Lead(Claim{Shard: 2, Term: 1})
	want := []Claim{{0, 2, "a"}, {1, 5, "a"}, {2, 1, "c"}}
	led := func(v *View) bool { return slices.Equal(v.Leaders, want) }
	late := startMember(t, routerConfig("r", c.Addr()))
	for _, p := range []*testMember{a, b, c, late} {
		p.waitForView("who leads", led)
	}
	b.Lead(Claim{Shard: 1, Term: 6})
	want[1] = Claim{1, 6, "b"}
	for _, p := range []*testMember{a, b, c, late} {
		p.waitForView("the new leader", led)
	}
}

// Member returns a member by its role and ID.
func (v *View) Member(role Role, id string) (Member, bool) {
	i, ok := v.find(role, id)
	if !ok {
		return Member{}, false
	}
	return v.Members[i], true
}

// TestMetaUpdateSpreads to the others.
func TestMetaUpdateSpreads(t *testing.T) {
	a, b, _ := startThreeNodes(t)
	if err := b.Update(func(f *Facts) { f.Peer = "elsewhere:8402" }); err != nil {
		t.Fatal(err)
	}
	a.waitForView("where b is", func(v *View) bool { m, _ := v.Member(Node, "b"); return m.Peer == "elsewhere:8402" && m.State == Alive })
}

// TestMovedNodeIsFound at its new address before the old one is considered dead.
func TestMovedNodeIsFound(t *testing.T) {
	a, b, c := startThreeNodes(t)
	old := c.Addr()
	c.crash()
	moved := nodeConfig("c", b.Addr())
	moved.Facts.Peer = "elsewhere:8402"
	again := startMember(t, moved)
	for _, p := range []*testMember{a, b} {
		p.waitForView("c elsewhere", func(v *View) bool {
			m, _ := v.Member(Node, "c")
			return m.State == Alive && m.Peer == "elsewhere:8402" && m.Gossip == again.Addr() && m.Gossip != old
		})
	}
	a.waitForView("that all are there", exactlyAlive("a", "b", "c"))
}

// TestNodeOutlivesItsCopy: a second process with its id starts later, at another address, and ends.
func TestNodeOutlivesItsCopy(t *testing.T) {
	a, b, c := startThreeNodes(t)
	second := startMember(t, nodeConfig("c", b.Addr()))
	at := func(addr string) func(*View) bool {
		return func(v *View) bool { m, _ := v.Member(Node, "c"); return m.State == Alive && m.Gossip == addr }
	}
	a.waitForView("the copy", at(second.Addr()))
	if err := second.Close(); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*testMember{a, b} {
		p.waitForView("the node again", at(c.Addr()))
	}
}

// TestDeadNodeIsTriedAgain by the others, although it knows none of them.
func TestDeadNodeIsTriedAgain(t *testing.T) {
	a, b, c := startThreeNodes(t)
	at := c.Addr()
	c.crash()
	for _, p := range []*testMember{a, b} {
		p.waitForView("that c is gone", nodeInState("c", Dead))
	}
	cfg := nodeConfig("c")
	cfg.Port = openPort(t, at)
	again := startMember(t, cfg)
	for _, p := range []*testMember{a, b, again} {
		p.waitForView("c again", exactlyAlive("a", "b", "c"))
	}
}

// TestForeignMembersAreRejected with an error that names the difference, and without effect.
func TestForeignMembersAreRejected(t *testing.T) {
	a, b, c := startThreeNodes(t)
	twin := nodeConfig("c", a.Addr())
	twin.Facts.Incarnation, twin.Nodes = "inc-x", nil
	other := nodeConfig("b", a.Addr())
	other.Cluster = strings.Repeat("f", 32)
	unknown := nodeConfig("d", a.Addr())
	unknown.Nodes = nil
	differs := nodeConfig("b", a.Addr())
	differs.Facts.Fingerprint, differs.Nodes = "16 shards", nil
	sealed := nodeConfig("b", a.Addr())
	sealed.Keys = keysOf(t, newKey())
	for _, tt := range []struct {
		cfg  Config
		want string
	}{
		{twin, `node \"c\" is registered with data directory identity inc-c…, but this process has inc-x…`},
		{other, "it belongs to cluster " + testClusterID + ", not to cluster " + other.Cluster},
		{unknown, `node \"d\" is not a cluster member`},
		{differs, `node \"b\" has 16 shards, but the cluster has 3 shards`},
		{sealed, "use the same --gossip-key-file on all members"},
	} {
		p := startMember(t, tt.cfg)
		deadline := time.After(waitTimeout)
		tick := time.NewTicker(10 * time.Millisecond)
		for !strings.Contains(p.log.String(), tt.want) {
			select {
			case <-tick.C:
			case <-deadline:
				t.Fatalf("nobody says %q:\n%s", tt.want, p.log)
			}
		}
		tick.Stop()
		if !exactlyAlive(p.cfg.Facts.ID)(p.View()) {
			t.Errorf("%s: it sees %+v", tt.want, p.View())
		}
		p.crash()
	}
	for _, p := range []*testMember{a, b, c} {
		if !exactlyAlive("a", "b", "c")(p.View()) {
			t.Errorf("%s sees %+v", p.name, p.View())
		}
		for _, m := range p.View().Members {
			if m.Incarnation != "inc-"+m.ID || m.Fingerprint != "3 shards" {
				t.Errorf("%s took in %+v", p.name, m)
			}
		}
	}
}

// TestDiscoverErrors with the addresses.
func TestDiscoverErrors(t *testing.T) {
	a := startMember(t, nodeConfig("a"))
	cfg := nodeConfig("b")
	cfg.Cluster = strings.Repeat("f", 32)
	b := startMember(t, cfg)
	if _, err := Discover(t.Context(), []string{a.Addr(), b.Addr()}); err == nil || !strings.Contains(err.Error(), "belong to different clusters") {
		t.Errorf("two clusters: %v", err)
	}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = io.WriteString(c, "HTTP/1.1 400 Bad Request\r\n\r\n")
			_ = c.Close()
		}
	}()
	for addr, want := range map[string]string{l.Addr().String(): "no response from the gossip port", "no-such-host.invalid:1": "no-such-host.invalid", "port": "missing port"} {
		if _, err := Discover(t.Context(), []string{addr}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", addr, err)
		}
	}
}

// TestHandshakeErrorWhenServerCloses covers servers that close the connection, sometimes between
// two writes of a greeting.
func TestHandshakeErrorWhenServerCloses(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = io.ReadFull(c, make([]byte, len(handshakeMagic)))
			_ = c.(*net.TCPConn).SetLinger(0) // a reset discards unread data
			_ = c.Close()
		}
	}()
	for range 500 {
		_, err := dialHandshake(t.Context(), l.Addr().String(), handshakeMessage{})
		if err == nil || !strings.Contains(err.Error(), "no response from the gossip port") || strings.Contains(err.Error(), "->") {
			t.Fatal(err) // also when it names its own port, which differs each time
		}
	}
}

// TestKeysRotate while members communicate; one without a key is ignored.
func TestKeysRotate(t *testing.T) {
	first, second := newKey(), newKey()
	var all []*testMember
	for i, id := range []string{"a", "b", "c"} {
		cfg := nodeConfig(id)
		if i > 0 {
			cfg.Join = []string{all[0].Addr()}
		}
		cfg.Keys = keysOf(t, first)
		all = append(all, startMember(t, cfg))
	}
	for _, p := range all {
		p.waitForView("the others", exactlyAlive("a", "b", "c"))
	}
	for _, step := range []func(*Keys) error{
		func(k *Keys) error { return k.Add(second) },
		func(k *Keys) error { return k.Use(second) },
		func(k *Keys) error { return k.Remove(first) },
	} {
		for _, p := range all {
			if err := step(p.cfg.Keys); err != nil {
				t.Fatal(err)
			}
		}
	}
	all[2].Lead(Claim{Shard: 7, Term: 1})
	all[0].waitForView("news under the new key", func(v *View) bool { return len(v.Leaders) == 1 })
	if err := all[0].cfg.Keys.Remove(second); err == nil {
		t.Error("the key in use was removed")
	}
	if err := all[0].cfg.Keys.Use(first); err == nil {
		t.Error("a key that nobody has is used")
	}
}

// TestGarbageIsCounted and has no effect, with and without a key.
func TestGarbageIsCounted(t *testing.T) {
	for _, sealed := range []bool{false, true} {
		t.Run(fmt.Sprint("sealed=", sealed), func(t *testing.T) {
			cfg := nodeConfig("a")
			if sealed {
				cfg.Keys = keysOf(t, newKey())
			}
			a := startMember(t, cfg)
			cfg = nodeConfig("b", a.Addr())
			cfg.Keys = a.cfg.Keys
			b := startMember(t, cfg)
			a.waitForView("b", exactlyAlive("a", "b"))
			sendGarbage(t, a.Addr())
			b.Lead(Claim{Shard: 1, Term: 1}) // still connected after all of it
			a.waitForView("what b says", func(v *View) bool { return len(v.Leaders) == 1 })
			if !exactlyAlive("a", "b")(a.View()) {
				t.Errorf("it sees %+v", a.View())
			}
			if n := countRejections(t, a); n < 50 {
				t.Errorf("%v were counted", n)
			}
			if n := testutil.ToFloat64(a.metrics.rejected.WithLabelValues(rejectedOversize)); n == 0 {
				t.Error("no packet counted as too large")
			}
		})
	}
}

// sendGarbage sends invalid packets and connections.
func sendGarbage(t *testing.T, addr string) {
	t.Helper()
	var dialer net.Dialer
	udp, err := dialer.DialContext(t.Context(), "udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	label := append([]byte{244, byte(len(testClusterID))}, testClusterID...)
	for i := range 200 {
		b := make([]byte, 1+i*i) // up to 39 KiB
		_, _ = rand.Read(b)
		if i%2 == 0 {
			b = append(slices.Clone(label), b...)
		}
		_, _ = udp.Write(b)
	}
	for i := range 60 {
		c, err := dialer.DialContext(t.Context(), "tcp", addr)
		if err != nil {
			continue
		}
		b := make([]byte, 1000)
		_, _ = rand.Read(b)
		switch i % 4 {
		case 0:
			b = append([]byte(handshakeMagic), b...)
		case 1:
			b = append([]byte(handshakeMagic), 0xff, 0xff) // an invalid length
		case 2:
			b = append(slices.Clone(label), b...)
		}
		_, _ = c.Write(b)
		_ = c.Close()
	}
}

// countRejections waits until the count of rejected messages is stable, and returns it.
func countRejections(t *testing.T, p *testMember) float64 {
	t.Helper()
	count := func() (n float64) {
		for _, reason := range rejectionReasons {
			n += testutil.ToFloat64(p.metrics.rejected.WithLabelValues(reason))
		}
		return n
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for n := count(); sleep.For(ctx, 200*time.Millisecond); {
		if next := count(); next > 0 && next == n {
			return n
		} else if n = next; ctx.Err() != nil {
			break
		}
	}
	return count()
}

// TestNetworksThatAreNotAllowed are ignored.
func TestNetworksThatAreNotAllowed(t *testing.T) {
	cfg := nodeConfig("a")
	cfg.Allow = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}
	cfg.Advertise = "10.1.2.3:8403"
	a := startMember(t, cfg)
	addr := fmt.Sprintf("127.0.0.1:%d", a.transport.addr().Port)
	if _, err := Discover(t.Context(), []string{addr}); err == nil {
		t.Error("it answers a greeting from elsewhere")
	}
	if n := testutil.ToFloat64(a.metrics.rejected.WithLabelValues(rejectedNetwork)); n == 0 {
		t.Error("nothing was counted")
	}
}

// TestInvalidConfigIsRejected are rejected.
func TestInvalidConfigIsRejected(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"a cluster ID":           func(c *Config) { c.Cluster = "" },
		"a member ID and role":   func(c *Config) { c.Facts.Role = "king" },
		"open port and a logger": func(c *Config) { c.Port = nil },
		"must be IP or IP:PORT":  func(c *Config) { c.Advertise = "host:1" },
		"the limit is 512":       func(c *Config) { c.Facts.Peer = strings.Repeat("z", 500) },
	} {
		cfg := nodeConfig("a")
		cfg.Log, cfg.Port = slog.New(slog.DiscardHandler), openPort(t, "127.0.0.1:0")
		defer cfg.Port.Close()
		change(&cfg)
		if _, err := Start(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func newKey() []byte {
	key := make([]byte, 32)
	_, _ = rand.Read(key)
	return key
}

func keysOf(t *testing.T, keys ...[]byte) *Keys {
	t.Helper()
	text := "# for a test\n"
	for _, k := range keys {
		text += base64.StdEncoding.EncodeToString(k) + "\n"
	}
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := ReadKeys(path)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// TestKeyFiles: the error for an invalid file says what is wrong.
func TestKeyFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	good := base64.StdEncoding.EncodeToString(newKey())
	for want, path := range map[string]string{
		"no such file":        filepath.Join(dir, "missing"),
		"is world-readable":   write("open", good, 0o644),
		"no key found":        write("empty", "\n# nothing\n", 0o600),
		"line 2: invalid key": write("short", good+"\nYWJj\n", 0o600),
	} {
		if _, err := ReadKeys(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// TestAddrNeedsNoLock asks for the address while memberlist calls back, as an update that names it may
// have to.
func TestAddrNeedsNoLock(t *testing.T) {
	cfg := nodeConfig("a")
	var started atomic.Pointer[testMember]
	cfg.Nodes = func() map[string]string {
		if m := started.Load(); m != nil {
			_ = m.Addr()
		}
		return map[string]string{"a": "inc-a"}
	}
	m := startMember(t, cfg)
	started.Store(m)
	updated := make(chan error)
	go func() { updated <- m.Update(func(f *Facts) { f.Peer = "elsewhere:8402" }) }()
	select {
	case err := <-updated:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(waitTimeout):
		t.Fatal("the update waits for itself")
	}
}
