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
	cfg     Config
	name    string
	list    *memberlist.Memberlist
	port    *transport
	queue   memberlist.TransmitLimitedQueue
	metrics *metrics
	log     *gossipLog
	stop    context.CancelFunc
	done    sync.WaitGroup

	view atomic.Pointer[View]
	mu   sync.Mutex // guards the following fields, and writes of view
	now  Facts      // as published
	meta []byte     // now, encoded
	meet []string   // addresses to try for members
	news chan struct{}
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
	m := &Membership{cfg: cfg, name: memberName(cfg.Facts.Role, cfg.Facts.ID, time.Now().UnixNano()), now: cfg.Facts, meta: meta, meet: cfg.Join, news: make(chan struct{})}
	m.view.Store(new(View))
	m.metrics = newMetrics(cfg.Metrics, m.View)
	m.log = newGossipLog(cfg.Log, m.metrics)
	m.queue = memberlist.TransmitLimitedQueue{RetransmitMult: retransmits, NumNodes: m.living}
	m.port = newTransport(&m.cfg, m.answer, m.metrics)
	if m.list, err = memberlist.Create(m.settings()); err != nil {
		_ = m.port.Shutdown() // the first error matters more
		return nil, fmt.Errorf("start gossip on %s: %w", cfg.Port.addr(), err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	m.done.Go(func() { m.lookForOthers(ctx) })
	return m, nil
}

// retransmits, times the logarithm of the number of members, is how often a message is
// passed on.
const retransmits = 4

// settings returns the configuration of memberlist, based on its defaults for a local
// network.
func (m *Membership) settings() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Label = m.name, m.cfg.Cluster
	c.Transport = m.port
	c.AdvertiseAddr, c.AdvertisePort = m.advertised()
	c.BindPort = m.port.addr().Port
	c.ProbeInterval, c.ProbeTimeout = m.cfg.Timing.Probe, m.cfg.Timing.Probe/2
	c.GossipInterval = m.cfg.Timing.Gossip
	c.TCPTimeout = joinTimeout
	c.EnableCompression = false // messages are small, and outsiders could send compressed bombs
	c.Delegate, c.Events, c.Alive = (*delegate)(m), (*delegate)(m), (*delegate)(m)
	c.Logger = m.log.std()
	for _, p := range m.cfg.Allow {
		c.CIDRsAllowed = append(c.CIDRsAllowed, net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())})
	}
	if m.cfg.Keys != nil {
		c.Keyring = m.cfg.Keys.ring
	}
	return c
}

// advertised is the address for other members; "" lets memberlist choose one.
func (m *Membership) advertised() (ip string, port int) {
	addr, err := netip.ParseAddrPort(m.cfg.Advertise)
	if err != nil { // it is empty, or has no port
		return m.cfg.Advertise, m.port.addr().Port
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
	ip, port, _ := m.port.FinalAdvertiseAddr(m.advertised()) // it worked at the start
	return net.JoinHostPort(ip.String(), strconv.Itoa(port))
}

// View is the current state of the cluster.
func (m *Membership) View() *View { return m.view.Load() }

// Changed returns a channel that is closed when View changes. Call it before View, to miss
// no change.
func (m *Membership) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.news
}

// Update changes the published facts, except ID and role. change runs under a lock that memberlist's
// callbacks take too: it must not wait for anything.
func (m *Membership) Update(change func(*Facts)) error {
	m.mu.Lock()
	facts := m.now
	change(&facts)
	meta, err := facts.encode()
	if err == nil {
		m.now, m.meta = facts, meta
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
	m.meet = append(slices.Clone(m.meet), addrs...)
}

// seeds returns the addresses to try for members.
func (m *Membership) seeds() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.meet
}

// Lead announces that this node leads shards in their terms. Losing a leadership needs no
// announcement: the next leader's has a higher term.
func (m *Membership) Lead(claims ...Claim) {
	for i := range claims {
		claims[i].Node = m.cfg.Facts.ID
	}
	m.learn(claims)
}

// learn processes claims and passes on the new ones.
func (m *Membership) learn(claims []Claim) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next, fresh := m.View().claimed(claims)
	m.publish(next)
	for _, c := range fresh { // under the lock: an older claim must not replace a newer one in the queue
		m.queue.QueueBroadcast(claimBroadcast{c, encodeClaims([]Claim{c})})
	}
}

// note updates a member.
func (m *Membership) note(member Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.publish(m.View().with(member))
}

// publish stores a view unless it is nil. The caller holds mu.
func (m *Membership) publish(v *View) {
	if v == nil {
		return
	}
	m.view.Store(v)
	close(m.news)
	m.news = make(chan struct{})
}

// living is the number of live members.
func (m *Membership) living() int {
	v := m.View()
	return len(v.Alive(Node)) + len(v.Alive(Router))
}

func addressOf(n *memberlist.Node) string {
	return net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
}
