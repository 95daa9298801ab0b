package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Config configures a member. Meta, ClusterID, Port and Log are required.
type Config struct {
	Meta Meta
	// ClusterID is the cluster's ID. Messages with another one are dropped.
	ClusterID string
	// NodeIncarnations returns the incarnation of each node in the cluster, by node ID. Other nodes are rejected.
	// If the function is nil, this check is skipped.
	NodeIncarnations func() map[string]string

	// Port is the open gossip port.
	Port *Port
	// AdvertiseAddr is the address at which other members reach the gossip port, as IP or IP:PORT. It defaults to the
	// listen address, or to a private address of this machine if the listen address is a wildcard.
	AdvertiseAddr string
	// SeedAddrs lists addresses of other members, as HOST:PORT. Host names are resolved again for each attempt.
	SeedAddrs []string
	// Keys encrypts all messages. If it is nil, messages are not encrypted.
	Keys *Keys
	// AllowedNetworks lists the networks from which traffic is accepted. If it is empty, all networks are allowed.
	AllowedNetworks []netip.Prefix

	Timing  Timing
	Log     *slog.Logger
	Metrics prometheus.Registerer // May be nil.
}

// Timing sets how fast changes are detected and spread.
type Timing struct {
	// ProbeInterval is the interval between probes of random members. A member that does not respond is considered dead
	// after four to ten intervals.
	ProbeInterval time.Duration
	// GossipInterval is the interval at which updates are passed on.
	GossipInterval time.Duration
	// RejoinInterval is the interval between attempts to contact missing members and the seed addresses.
	RejoinInterval time.Duration
}

// DefaultTiming returns intervals that suit members within one region.
func DefaultTiming() Timing {
	return Timing{ProbeInterval: time.Second, GossipInterval: 200 * time.Millisecond, RejoinInterval: 10 * time.Second}
}

// knownNodes returns the result of c.NodeIncarnations, or nil if that function is not set.
func (c *Config) knownNodes() map[string]string {
	if c.NodeIncarnations == nil {
		return nil
	}
	return c.NodeIncarnations()
}

func (c *Config) validate() error {
	switch {
	case c.ClusterID == "" || len(c.ClusterID) > maxClusterIDLen:
		return fmt.Errorf("gossip requires a cluster ID of 1 to %d bytes", maxClusterIDLen)
	case c.Meta.ID == "" || c.Meta.Role != Node && c.Meta.Role != Router:
		return errors.New("gossip requires a member ID and role")
	case c.Port == nil || c.Log == nil:
		return errors.New("gossip requires an open port and a logger")
	}
	if _, err := netip.ParseAddr(c.AdvertiseAddr); err != nil && c.AdvertiseAddr != "" {
		if _, err := netip.ParseAddrPort(c.AdvertiseAddr); err != nil {
			return fmt.Errorf("invalid advertised gossip address %q: must be IP or IP:PORT: %w", c.AdvertiseAddr, err)
		}
	}
	_, err := c.Meta.encode()
	return err
}

// maxClusterIDLen is memberlist's limit for the length of a label. The cluster ID is used as the label.
const maxClusterIDLen = 255
