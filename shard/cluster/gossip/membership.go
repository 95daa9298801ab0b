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

// announceWaitRounds is how many gossip rounds an announcement waits. After two rounds, several members have received
// it and pass it on. Waiting longer in a small cluster would only resend it to the same members.
const announceWaitRounds = 2

// Membership is this process's participation in the gossip. All methods are safe for concurrent use.
//
// Between Start and Close, it runs memberlist's goroutines, the readers of the port (transport.go) and the search
// for missing members (rejoin.go).
type Membership struct {
	cfg             Config
	memberlistName  string
	list            *memberlist.Memberlist
	transport       *transport
	claimBroadcasts memberlist.TransmitLimitedQueue
	metrics         *metrics
	log             *logAdapter
	stop            context.CancelFunc
	running         sync.WaitGroup

	view        atomic.Pointer[View]
	mu          sync.Mutex // Guards the following fields, and writes to view.
	localMeta   Meta       // The metadata that this member publishes.
	encodedMeta []byte     // localMeta, encoded.
	seedAddrs   []string   // The addresses at which to look for members.
	viewChanged chan struct{}

	configuredAddrs func() map[string]string // See SearchForNodes.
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
	meta, err := cfg.Meta.encode()
	if err != nil {
		return nil, err
	}
	m := &Membership{
		cfg:            cfg,
		memberlistName: formatMemberlistName(cfg.Meta.Role, cfg.Meta.ID, time.Now().UnixNano()),
		localMeta:      cfg.Meta,
		encodedMeta:    meta,
		seedAddrs:      cfg.SeedAddrs,
		viewChanged:    make(chan struct{}),

		configuredAddrs: func() map[string]string { return nil },
	}
	m.view.Store(new(View))
	m.metrics = newMetrics(cfg.Metrics, m.View)
	m.log = newLogAdapter(cfg.Log, m.metrics)
	m.claimBroadcasts = memberlist.TransmitLimitedQueue{RetransmitMult: retransmitMultiplier, NumNodes: m.countAlive}
	m.transport = newTransport(&m.cfg, m.serveHandshake, m.metrics)
	m.list, err = memberlist.Create(m.memberlistConfig())
	if err != nil {
		_ = m.transport.Shutdown() // The first error matters more.
		return nil, fmt.Errorf("start gossip on %s: %w", cfg.Port.addr(), err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	m.running.Go(func() { m.rejoinLoop(ctx) })
	return m, nil
}

// retransmitMultiplier determines how often a message is retransmitted. It is multiplied by the logarithm of the
// number of members.
const retransmitMultiplier = 4

// memberlistConfig returns the configuration for memberlist, based on its defaults for a local network.
func (m *Membership) memberlistConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Label = m.memberlistName, m.cfg.ClusterID
	c.Transport = m.transport
	c.AdvertiseAddr, c.AdvertisePort = m.advertisedAddr()
	c.BindPort = m.transport.addr().Port
	c.ProbeInterval, c.ProbeTimeout = m.cfg.Timing.ProbeInterval, m.cfg.Timing.ProbeInterval/2
	c.GossipInterval = m.cfg.Timing.GossipInterval
	c.TCPTimeout = joinTimeout
	c.EnableCompression = false // Messages are small, and compression would allow decompression bombs.
	c.Delegate = (*delegate)(m)
	c.Events = (*delegate)(m)
	c.Alive = (*delegate)(m)
	c.Logger = m.log.stdLogger()
	for _, p := range m.cfg.AllowedNetworks {
		network := net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
		c.CIDRsAllowed = append(c.CIDRsAllowed, network)
	}
	if m.cfg.Keys != nil {
		c.Keyring = m.cfg.Keys.ring
	}
	return c
}

// advertisedAddr returns the configured address for other members. If ip is empty, the transport chooses one.
func (m *Membership) advertisedAddr() (ip string, port int) {
	addr, err := netip.ParseAddrPort(m.cfg.AdvertiseAddr)
	if err != nil { // AdvertiseAddr is empty or has no port.
		return m.cfg.AdvertiseAddr, m.transport.addr().Port
	}
	return addr.Addr().String(), int(addr.Port())
}

// Close announces that this member is leaving, and stops the gossip.
func (m *Membership) Close() error {
	m.stop()
	m.running.Wait()
	// The flag lets other members distinguish a graceful shutdown from a crash.
	err := m.UpdateMeta(func(f *Meta) { f.Leaving = true })
	m.pushStateToAll()
	_ = m.list.Leave(announceWaitRounds * m.cfg.Timing.GossipInterval) // A timeout is harmless, as in UpdateMeta.
	if err = errors.Join(err, m.list.Shutdown()); err != nil {
		return fmt.Errorf("stop gossip: %w", err)
	}
	return nil
}

// pushTimeout limits how long an unresponsive member can delay Close.
const pushTimeout = time.Second

// pushStateToAll sends this member's state, including its metadata, to every live member over TCP. A broadcast is not
// enough before a leave message, because that message replaces the broadcast in every queue and carries no metadata.
// A push that outlasts pushTimeout ends by itself, because joinTimeout limits both its dial and its exchange.
func (m *Membership) pushStateToAll() {
	var pushes sync.WaitGroup
	for _, member := range m.View().Members {
		if member.State == Alive && member.memberlistName != m.memberlistName {
			pushes.Go(func() {
				_, _ = m.list.Join([]string{member.GossipAddr}) // An unreachable member must not fail the shutdown.
			})
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), pushTimeout)
	go func() {
		defer cancel()
		pushes.Wait()
	}()
	<-ctx.Done()
}

// Addr returns the address at which other members reach the gossip port.
func (m *Membership) Addr() string {
	ip, port, _ := m.transport.FinalAdvertiseAddr(m.advertisedAddr()) // The same call succeeded in Start.
	return net.JoinHostPort(ip.String(), strconv.Itoa(port))
}

// View returns the current view of the members and leaders.
func (m *Membership) View() *View { return m.view.Load() }

// Changed returns a channel that is closed when the view changes. To miss no change, call it before View.
func (m *Membership) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.viewChanged
}

// UpdateMeta modifies and republishes this member's metadata. change must not modify the ID or role. It also must
// not block, because it runs under a lock that memberlist's callbacks need.
func (m *Membership) UpdateMeta(change func(*Meta)) error {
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
	// An error means only that the broadcast is still in progress.
	_ = m.list.UpdateNode(announceWaitRounds * m.cfg.Timing.GossipInterval)
	return nil
}

// AddSeeds adds addresses at which to look for other members.
func (m *Membership) AddSeeds(addrs ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seedAddrs = append(slices.Clone(m.seedAddrs), addrs...)
}

// SearchForNodes makes the member search for each node of the cluster that is not alive, also if the node has left
// gracefully. It tries the node's last address and its configured address, which may be a host name that follows the node.
// configuredAddrs returns the configured gossip address of each node by its ID, or "" for an unknown address.
func (m *Membership) SearchForNodes(configuredAddrs func() map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.configuredAddrs = configuredAddrs
}

// AnnounceLeadership announces that this node leads the given shards in the given terms. Losing leadership needs no
// announcement, because the next leader's claim has a higher term.
func (m *Membership) AnnounceLeadership(claims ...LeaderClaim) {
	for i := range claims {
		claims[i].Node = m.cfg.Meta.ID
	}
	m.mergeClaims(claims)
}

// mergeClaims adds leader claims to the view, and broadcasts those that are new.
func (m *Membership) mergeClaims(claims []LeaderClaim) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next, fresh := m.View().withClaims(claims)
	m.publish(next)
	// Queue under the lock, so that an older claim cannot replace a newer one.
	for _, c := range fresh {
		m.claimBroadcasts.QueueBroadcast(claimBroadcast{c, encodeClaims([]LeaderClaim{c})})
	}
}

// updateMember adds or updates a member in the view.
func (m *Membership) updateMember(member Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.publish(m.View().withMember(member))
}

// publish stores a new view and wakes the callers of Changed. It does nothing if v is nil. The caller must hold
// m.mu.
func (m *Membership) publish(v *View) {
	if v == nil {
		return
	}
	m.view.Store(v)
	close(m.viewChanged)
	m.viewChanged = make(chan struct{})
}

// countAlive returns the number of live nodes and routers.
func (m *Membership) countAlive() int {
	v := m.View()
	return len(v.Alive(Node)) + len(v.Alive(Router))
}

func addressOf(n *memberlist.Node) string {
	return net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
}
