package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// announceRounds is how many rounds of gossip an announcement waits for. In two of them it was sent to
// several members, and they pass it on; with few members memberlist would send it to the same ones for
// longer.
const announceRounds = 2

// Membership is this process's part in the gossip. All methods are safe for concurrent use.
//
// Goroutines from Start to Close: memberlist's own, one that reads from the port
// (transport.go), and one that searches for missing members (rejoin.go).
type Membership struct {
	cfg       Config
	name      string
	list      *memberlist.Memberlist
	transport *transport
	queue     memberlist.TransmitLimitedQueue
	metrics   *metrics
	log       *logAdapter
	stop      context.CancelFunc
	done      sync.WaitGroup

	view        atomic.Pointer[View]
	mu          sync.Mutex // guards the following fields, and writes of view
	localMeta   Facts      // as published
	encodedMeta []byte     // now, encoded
	seedAddrs   []string   // addresses to try for members
	viewChanged chan struct{}
}

// Start joins the gossip, and searches for other members in the background. It fails if the
// configuration is invalid.
func Start(cfg Config) (*Membership, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if cfg.Timing == (Timing{}) {
		cfg.Timing = DefaultTiming()
	}
	meta, err := cfg.Facts.encode()
	if err != nil {
		return nil, err
	}
	m := &Membership{cfg: cfg, name: memberName(cfg.Facts.Role, cfg.Facts.ID, time.Now().UnixNano()), localMeta: cfg.Facts, encodedMeta: meta, seedAddrs: cfg.Join, viewChanged: make(chan struct{})}
	m.view.Store(new(View))
	m.metrics = newMetrics(cfg.Metrics, m.View)
	m.log = newLogAdapter(cfg.Log, m.metrics)
	m.queue = memberlist.TransmitLimitedQueue{RetransmitMult: retransmitMultiplier, NumNodes: m.countAlive}
	m.transport = newTransport(&m.cfg, m.serveHandshake, m.metrics)
	if m.list, err = memberlist.Create(m.memberlistConfig()); err != nil {
		_ = m.transport.Shutdown() // the first error matters more
		return nil, fmt.Errorf("start gossip on %s: %w", cfg.Port.addr(), err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	m.done.Go(func() { m.rejoinLoop(ctx) })
	return m, nil
}

// retransmits, times the logarithm of the number of members, is how often a message is
// passed on.
const retransmitMultiplier = 4

// memberlistConfig returns the configuration of memberlist, based on its defaults for a local
// network.
func (m *Membership) memberlistConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Label = m.name, m.cfg.Cluster
	c.Transport = m.transport
	c.AdvertiseAddr, c.AdvertisePort = m.advertisedAddr()
	c.BindPort = m.transport.addr().Port
	c.ProbeInterval, c.ProbeTimeout = m.cfg.Timing.Probe, m.cfg.Timing.Probe/2
	c.GossipInterval = m.cfg.Timing.Gossip
	c.TCPTimeout = joinTimeout
	c.EnableCompression = false // messages are small, and outsiders could send compressed bombs
	c.Delegate, c.Events, c.Alive = (*delegate)(m), (*delegate)(m), (*delegate)(m)
	c.Logger = m.log.stdLogger()
	for _, p := range m.cfg.Allow {
		c.CIDRsAllowed = append(c.CIDRsAllowed, net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())})
	}
	if m.cfg.Keys != nil {
		c.Keyring = m.cfg.Keys.ring
	}
	return c
}

// advertisedAddr is the address for other members; "" lets memberlist choose one.
func (m *Membership) advertisedAddr() (ip string, port int) {
	addr, err := netip.ParseAddrPort(m.cfg.Advertise)
	if err != nil { // it is empty, or has no port
		return m.cfg.Advertise, m.transport.addr().Port
	}
	return addr.Addr().String(), int(addr.Port())
}

// Close announces the departure and ends all goroutines.
func (m *Membership) Close() error {
	m.stop()
	m.done.Wait()
	// Without this, others could not tell a departure from a crash.
	err := m.Update(func(f *Facts) { f.Leaving = true })
	_ = m.list.Leave(announceRounds * m.cfg.Timing.Gossip) // as in Update
	if err = errors.Join(err, m.list.Shutdown()); err != nil {
		return fmt.Errorf("stop gossip: %w", err)
	}
	return nil
}

// Addr is the address of the gossip port for other members.
func (m *Membership) Addr() string {
	ip, port, _ := m.transport.FinalAdvertiseAddr(m.advertisedAddr()) // it worked at the start
	return net.JoinHostPort(ip.String(), strconv.Itoa(port))
}

// View is the current state of the cluster.
func (m *Membership) View() *View { return m.view.Load() }

// Changed returns a channel that is closed when View changes. Call it before View, to miss
// no change.
func (m *Membership) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.viewChanged
}

// Update changes the published facts, except ID and role. change runs under a lock that memberlist's
// callbacks take too: it must not wait for anything.
func (m *Membership) Update(change func(*Facts)) error {
	m.mu.Lock()
	memberMeta := m.localMeta
	change(&memberMeta)
	meta, err := memberMeta.encode()
	if err == nil {
		m.localMeta, m.encodedMeta = memberMeta, meta
	}
	m.mu.Unlock()
	if err != nil {
		return err
	}
	_ = m.list.UpdateNode(announceRounds * m.cfg.Timing.Gossip) // its only error: it is still being sent
	return nil
}

// Meet adds addresses to try for members.
func (m *Membership) Meet(addrs ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seedAddrs = append(slices.Clone(m.seedAddrs), addrs...)
}

// seeds returns the addresses to try for members.
func (m *Membership) seeds() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.seedAddrs
}

// Lead announces that this node leads shards in their terms. Losing a leadership needs no
// announcement: the next leader's has a higher term.
func (m *Membership) Lead(claims ...Claim) {
	for i := range claims {
		claims[i].Node = m.cfg.Facts.ID
	}
	m.mergeClaims(claims)
}

// mergeClaims processes claims and passes on the new ones.
func (m *Membership) mergeClaims(claims []Claim) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next, fresh := m.View().withClaims(claims)
	m.publish(next)
	for _, c := range fresh { // under the lock: an older claim must not replace a newer one in the queue
		m.queue.QueueBroadcast(claimBroadcast{c, encodeClaims([]Claim{c})})
	}
}

// updateMember updates a member.
func (m *Membership) updateMember(member Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.publish(m.View().withMember(member))
}

// publish stores a view unless it is nil. The caller holds mu.
func (m *Membership) publish(v *View) {
	if v == nil {
		return
	}
	m.view.Store(v)
	close(m.viewChanged)
	m.viewChanged = make(chan struct{})
}

// countAlive is the number of live members.
func (m *Membership) countAlive() int {
	v := m.View()
	return len(v.Alive(Node)) + len(v.Alive(Router))
}

func addressOf(n *memberlist.Node) string {
	return net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
}
