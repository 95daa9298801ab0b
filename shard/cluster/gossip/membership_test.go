package gossip

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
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
	"stockade/internal/testutil/pauses"
	"stockade/internal/testutil/testseed"
)

const testClusterID = "0123456789abcdef0123456789abcdef"

// testTiming is fast enough for tests and slow enough for a busy machine.
var testTiming = Timing{ProbeInterval: 200 * time.Millisecond, GossipInterval: 20 * time.Millisecond, RejoinInterval: 300 * time.Millisecond}

// waitTimeout limits each wait. Only a failing test reaches it.
const waitTimeout = 30 * time.Second

// logBuffer is an in-memory log that is safe for concurrent use.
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

// nodeConfig returns the configuration of a node in a cluster of a, b and c.
func nodeConfig(id string, join ...string) Config {
	return Config{
		Meta: Meta{
			ID: id, Role: Node, Incarnation: "inc-" + id, ClusterSettings: "3 shards",
			PeerAddr: id + ":8402",
		},
		ClusterID: testClusterID, NodeIncarnations: func() map[string]string { return map[string]string{"a": "inc-a", "b": "inc-b", "c": "inc-c"} },
		SeedAddrs: join, Timing: testTiming,
	}
}

// routerConfig returns the configuration of a router.
func routerConfig(id string, join ...string) Config {
	return Config{Meta: Meta{ID: id, Role: Router}, ClusterID: testClusterID, SeedAddrs: join, Timing: testTiming}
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
	pauses.SkipRealCluster(t)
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
	p.running.Wait()
	if err := p.list.Shutdown(); err != nil {
		p.t.Errorf("shut down: %v", err)
	}
}

// waitForView waits until wanted returns true for the member's view. what describes the condition for the failure
// message.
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
			p.t.Fatalf("%s does not see %s; it sees %+v; its log:\n%s", p.memberlistName, what, p.View(), p.log)
		}
	}
}

// exactlyAlive returns a condition that is true if exactly the given members are alive. The IDs must be sorted.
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

// nodeInState returns a condition that is true if a node is in the given state.
func nodeInState(id string, s State) func(*View) bool {
	return func(v *View) bool {
		m, ok := v.Member(Node, id)
		return ok && m.State == s
	}
}

// startThreeNodes starts a cluster in which b and c have only a as their seed.
func startThreeNodes(t *testing.T) (a, b, c *testMember) {
	t.Helper()
	a = startMember(t, nodeConfig("a"))
	last := nodeConfig("c", a.Addr())
	// On this address, no outgoing connection can take the port before c restarts.
	last.Port = openPort(t, "127.0.0.2:0")
	b, c = startMember(t, nodeConfig("b", a.Addr())), startMember(t, last)
	for _, p := range []*testMember{a, b, c} {
		p.waitForView("all three", exactlyAlive("a", "b", "c"))
	}
	return a, b, c
}

// TestMembersFindEachOther checks that nodes and a router discover all members and their metadata from a single
// seed.
func TestMembersFindEachOther(t *testing.T) {
	a, b, c := startThreeNodes(t)
	if m, _ := c.View().Member(Node, "b"); m.Meta != b.currentMeta() || m.GossipAddr != b.Addr() {
		t.Errorf("c sees b as %+v at %s, want %+v at %s", m.Meta, m.GossipAddr, b.currentMeta(), b.Addr())
	}
	id, err := DiscoverClusterID(t.Context(), []string{b.Addr()})
	if err != nil || id != testClusterID {
		t.Fatalf("discovery returned cluster %q and error %v, want %q", id, err, testClusterID)
	}
	r := startMember(t, routerConfig("r1", b.Addr()))
	for _, p := range []*testMember{a, b, c, r} {
		p.waitForView("the router", exactlyAlive("a", "b", "c", "r1"))
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	a.waitForView("that b has left", nodeInState("b", Departed))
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

// TestLeaderClaimsSpread checks that claims reach all members, including those that join later, and that the
// highest term wins.
func TestLeaderClaimsSpread(t *testing.T) {
	a, b, c := startThreeNodes(t)
	a.AnnounceLeadership(LeaderClaim{Shard: 0, Term: 2}, LeaderClaim{Shard: 1, Term: 5})
	b.AnnounceLeadership(LeaderClaim{Shard: 1, Term: 4}) // This is a deposed leader that has not noticed yet.
	c.AnnounceLeadership(LeaderClaim{Shard: 2, Term: 1})
	want := []LeaderClaim{{0, 2, "a"}, {1, 5, "a"}, {2, 1, "c"}}
	led := func(v *View) bool { return slices.Equal(v.Leaders, want) }
	late := startMember(t, routerConfig("r", c.Addr()))
	for _, p := range []*testMember{a, b, c, late} {
		p.waitForView("who leads", led)
	}
	b.AnnounceLeadership(LeaderClaim{Shard: 1, Term: 6})
	want[1] = LeaderClaim{1, 6, "b"}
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

// TestMetaUpdateSpreads checks that updated metadata reaches another member.
func TestMetaUpdateSpreads(t *testing.T) {
	a, b, _ := startThreeNodes(t)
	if err := b.UpdateMeta(func(f *Meta) { f.PeerAddr = "elsewhere:8402" }); err != nil {
		t.Fatal(err)
	}
	a.waitForView("the new address of b", func(v *View) bool {
		m, _ := v.Member(Node, "b")
		return m.PeerAddr == "elsewhere:8402" && m.State == Alive
	})
}

// TestMovedNodeIsFound checks that a restarted node is found at its new address before its old process is
// considered dead.
func TestMovedNodeIsFound(t *testing.T) {
	a, b, c := startThreeNodes(t)
	old := c.Addr()
	c.crash()
	moved := nodeConfig("c", b.Addr())
	moved.Meta.PeerAddr = "elsewhere:8402"
	again := startMember(t, moved)
	for _, p := range []*testMember{a, b} {
		p.waitForView("c elsewhere", func(v *View) bool {
			m, _ := v.Member(Node, "c")
			return m.State == Alive && m.PeerAddr == "elsewhere:8402" && m.GossipAddr == again.Addr() && m.GossipAddr != old
		})
	}
	a.waitForView("that all are there", exactlyAlive("a", "b", "c"))
}

// TestNodeOutlivesItsCopy starts and stops a second process with a node's ID. The original node must then return to
// the view.
func TestNodeOutlivesItsCopy(t *testing.T) {
	a, b, c := startThreeNodes(t)
	second := startMember(t, nodeConfig("c", b.Addr()))
	at := func(addr string) func(*View) bool {
		return func(v *View) bool {
			m, _ := v.Member(Node, "c")
			return m.State == Alive && m.GossipAddr == addr
		}
	}
	a.waitForView("the copy", at(second.Addr()))
	if err := second.Close(); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*testMember{a, b} {
		p.waitForView("the node again", at(c.Addr()))
	}
}

// TestDeadNodeIsTriedAgain checks that the other members reconnect to a restarted node that has no seeds.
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

// TestForeignMembersAreRejected checks that a member that does not belong to the cluster logs the reason for its
// rejection, and does not affect any view.
func TestForeignMembersAreRejected(t *testing.T) {
	a, b, c := startThreeNodes(t)
	twin := nodeConfig("c", a.Addr())
	twin.Meta.Incarnation, twin.NodeIncarnations = "inc-x", nil
	other := nodeConfig("b", a.Addr())
	other.ClusterID = strings.Repeat("f", 32)
	unknown := nodeConfig("d", a.Addr())
	unknown.NodeIncarnations = nil
	differs := nodeConfig("b", a.Addr())
	differs.Meta.ClusterSettings, differs.NodeIncarnations = "16 shards", nil
	encrypted := nodeConfig("b", a.Addr())
	encrypted.Keys = keysOf(t, newKey())
	for _, tt := range []struct {
		cfg  Config
		want string
	}{
		{twin, `node \"c\" is registered with data directory identity inc-c…, but this process has inc-x…`},
		{other, "it belongs to cluster " + testClusterID + ", not to cluster " + other.ClusterID},
		{unknown, `node \"d\" is not a cluster member`},
		{differs, `node \"b\" has 16 shards, but the cluster has 3 shards`},
		{encrypted, "use the same --gossip-key-file on all members"},
	} {
		p := startMember(t, tt.cfg)
		deadline := time.After(waitTimeout)
		tick := time.NewTicker(10 * time.Millisecond)
		for !strings.Contains(p.log.String(), tt.want) {
			select {
			case <-tick.C:
			case <-deadline:
				t.Fatalf("timed out waiting for the log to contain %q:\n%s", tt.want, p.log)
			}
		}
		tick.Stop()
		if !exactlyAlive(p.cfg.Meta.ID)(p.View()) {
			t.Errorf("%s: the rejected member sees %+v, want only itself", tt.want, p.View())
		}
		p.crash()
	}
	for _, p := range []*testMember{a, b, c} {
		if !exactlyAlive("a", "b", "c")(p.View()) {
			t.Errorf("%s sees %+v, want exactly a, b and c", p.memberlistName, p.View())
		}
		for _, m := range p.View().Members {
			if m.Incarnation != "inc-"+m.ID || m.ClusterSettings != "3 shards" {
				t.Errorf("%s accepted %+v, want only the original nodes", p.memberlistName, m)
			}
		}
	}
}

// TestDiscoverErrors checks that DiscoverClusterID explains what is wrong with the addresses.
func TestDiscoverErrors(t *testing.T) {
	a := startMember(t, nodeConfig("a"))
	cfg := nodeConfig("b")
	cfg.ClusterID = strings.Repeat("f", 32)
	b := startMember(t, cfg)
	if _, err := DiscoverClusterID(t.Context(), []string{a.Addr(), b.Addr()}); err == nil || !strings.Contains(err.Error(), "belong to different clusters") {
		t.Errorf("discovery of two clusters returned %v, want an error about different clusters", err)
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
		if _, err := DiscoverClusterID(t.Context(), []string{addr}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("discovery at %s returned %v, want an error containing %q", addr, err, want)
		}
	}
}

// TestHandshakeErrorWhenServerCloses covers a server that closes the connection, sometimes between two writes of
// the handshake.
func TestHandshakeErrorWhenServerCloses(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = io.ReadFull(c, make([]byte, len(handshakeMagic)))
			_ = c.(*net.TCPConn).SetLinger(0) // A reset discards unread data.
			_ = c.Close()
		}
	}()
	for range 500 {
		_, err := dialHandshake(t.Context(), l.Addr().String(), handshakeMessage{})
		if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
			continue // The machine stalled, so this attempt did not get as far as the reset.
		}
		if err == nil || !strings.Contains(err.Error(), "no response from the gossip port") || strings.Contains(err.Error(), "->") {
			t.Fatalf("dialHandshake returned %v, want a no-response error without the local port", err)
		}
	}
}

// TestKeysRotate rotates the key while members communicate. It also checks that the primary key cannot be removed,
// and that an unknown key cannot become the primary.
func TestKeysRotate(t *testing.T) {
	first, second := newKey(), newKey()
	var all []*testMember
	for i, id := range []string{"a", "b", "c"} {
		cfg := nodeConfig(id)
		if i > 0 {
			cfg.SeedAddrs = []string{all[0].Addr()}
		}
		cfg.Keys = keysOf(t, first)
		all = append(all, startMember(t, cfg))
	}
	for _, p := range all {
		p.waitForView("the others", exactlyAlive("a", "b", "c"))
	}
	for _, step := range []func(*Keys) error{
		func(k *Keys) error { return k.Add(second) },
		func(k *Keys) error { return k.SetPrimary(second) },
		func(k *Keys) error { return k.Remove(first) },
	} {
		for _, p := range all {
			if err := step(p.cfg.Keys); err != nil {
				t.Fatal(err)
			}
		}
	}
	all[2].AnnounceLeadership(LeaderClaim{Shard: 7, Term: 1})
	all[0].waitForView("a claim that was sent with the new key", func(v *View) bool { return len(v.Leaders) == 1 })
	if err := all[0].cfg.Keys.Remove(second); err == nil {
		t.Error("removing the primary key succeeded, want an error")
	}
	if err := all[0].cfg.Keys.SetPrimary(first); err == nil {
		t.Error("switching to a removed key succeeded, want an error")
	}
}

// TestGarbageIsCounted checks that invalid traffic is counted and has no other effect, with and without encryption.
func TestGarbageIsCounted(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		t.Run(fmt.Sprint("sealed=", encrypted), func(t *testing.T) {
			cfg := nodeConfig("a")
			if encrypted {
				cfg.Keys = keysOf(t, newKey())
			}
			a := startMember(t, cfg)
			cfg = nodeConfig("b", a.Addr())
			cfg.Keys = a.cfg.Keys
			b := startMember(t, cfg)
			a.waitForView("b", exactlyAlive("a", "b"))
			sendGarbage(t, a.Addr())
			b.AnnounceLeadership(LeaderClaim{Shard: 1, Term: 1}) // The members must still be connected.
			a.waitForView("the claim of b", func(v *View) bool { return len(v.Leaders) == 1 })
			if !exactlyAlive("a", "b")(a.View()) {
				t.Errorf("a sees %+v, want exactly a and b", a.View())
			}
			if n := countRejections(t, a); n < 50 {
				t.Errorf("%v rejections were counted, want at least 50", n)
			}
			if n := testutil.ToFloat64(a.metrics.rejected.WithLabelValues(rejectedOversize)); n == 0 {
				t.Error("no packet was counted as oversize, want at least one")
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
	garbage := testseed.Reader(t)
	for i := range 200 {
		b := make([]byte, 1+i*i) // Up to 39 KiB.
		_, _ = garbage.Read(b)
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
		_, _ = garbage.Read(b)
		switch i % 4 {
		case 0:
			b = append([]byte(handshakeMagic), b...)
		case 1:
			b = append([]byte(handshakeMagic), 0xff, 0xff) // An invalid length.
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
		next := count()
		if next > 0 && next == n {
			return n
		}
		n = next
		if ctx.Err() != nil {
			break
		}
	}
	return count()
}

// TestNetworksThatAreNotAllowed checks that a connection from outside the allowed networks is dropped and counted.
func TestNetworksThatAreNotAllowed(t *testing.T) {
	cfg := nodeConfig("a")
	cfg.AllowedNetworks = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}
	cfg.AdvertiseAddr = "10.1.2.3:8403"
	a := startMember(t, cfg)
	addr := fmt.Sprintf("127.0.0.1:%d", a.transport.addr().Port)
	if _, err := DiscoverClusterID(t.Context(), []string{addr}); err == nil {
		t.Error("a handshake from outside the allowed networks succeeded, want an error")
	}
	if n := testutil.ToFloat64(a.metrics.rejected.WithLabelValues(rejectedNetwork)); n == 0 {
		t.Error("no rejection was counted, want at least one")
	}
}

// TestInvalidConfigIsRejected checks the errors of Start for invalid configurations.
func TestInvalidConfigIsRejected(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"a cluster ID":           func(c *Config) { c.ClusterID = "" },
		"a member ID and role":   func(c *Config) { c.Meta.Role = "king" },
		"open port and a logger": func(c *Config) { c.Port = nil },
		"must be IP or IP:PORT":  func(c *Config) { c.AdvertiseAddr = "host:1" },
		"the limit is 512":       func(c *Config) { c.Meta.PeerAddr = strings.Repeat("z", 500) },
	} {
		cfg := nodeConfig("a")
		cfg.Log, cfg.Port = slog.New(slog.DiscardHandler), openPort(t, "127.0.0.1:0")
		defer cfg.Port.Close()
		change(&cfg)
		if _, err := Start(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Start returned %v, want an error containing %q", err, want)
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

// TestKeyFiles checks that the error for an invalid key file says what is wrong.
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
			t.Errorf("ReadKeys returned %v, want an error containing %q", err, want)
		}
	}
}

// TestAddrNeedsNoLock calls Addr from a memberlist callback during an update, which must not deadlock.
func TestAddrNeedsNoLock(t *testing.T) {
	cfg := nodeConfig("a")
	var started atomic.Pointer[testMember]
	cfg.NodeIncarnations = func() map[string]string {
		if m := started.Load(); m != nil {
			_ = m.Addr()
		}
		return map[string]string{"a": "inc-a"}
	}
	m := startMember(t, cfg)
	started.Store(m)
	updated := make(chan error)
	go func() { updated <- m.UpdateMeta(func(f *Meta) { f.PeerAddr = "elsewhere:8402" }) }()
	select {
	case err := <-updated:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(waitTimeout):
		t.Fatal("the metadata update is deadlocked, want it to return")
	}
}
