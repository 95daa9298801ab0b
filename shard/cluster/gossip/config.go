package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Config configures a member. Facts, Cluster, Port and Log are required.
type Config struct {
	Facts Facts
	// Cluster is the cluster's ID. Messages with another one are dropped.
	Cluster string
	// Nodes gives the incarnations of the cluster's nodes, by id: a node that is not among them is
	// refused. Nil: this member does not know them.
	Nodes func() map[string]string

	// Port is the open gossip port.
	Port *Port
	// Advertise is the IP address, and the port if that differs, at which others reach the gossip port. The
	// default is where it listens, or a private address of this machine if that is
	// unspecified.
	Advertise string
	// Join has addresses of any members, as HOST:PORT. Names are resolved for each attempt.
	Join []string
	// Keys encrypt all messages; nil for none.
	Keys *Keys
	// Allow has the networks that members may be in; empty for all.
	Allow []netip.Prefix

	Timing  Timing
	Log     *slog.Logger
	Metrics prometheus.Registerer // may be nil
}

// Timing sets how fast changes are detected and spread.
type Timing struct {
	// Probe is the interval of probes to random members. One that does not answer is
	// considered dead after four to ten intervals.
	Probe time.Duration
	// Gossip is the interval at which updates are passed on.
	Gossip time.Duration
	// Rejoin is how often missing members and the addresses of Join are tried.
	Rejoin time.Duration
}

// DefaultTiming is for members within one region.
func DefaultTiming() Timing {
	return Timing{Probe: time.Second, Gossip: 200 * time.Millisecond, Rejoin: 10 * time.Second}
}

// knownNodes are the cluster's nodes, if they are known.
func (c *Config) knownNodes() map[string]string {
	if c.Nodes == nil {
		return nil
	}
	return c.Nodes()
}

func (c *Config) validate() error {
	switch {
	case c.Cluster == "" || len(c.Cluster) > maxLabelLen:
		return fmt.Errorf("gossip requires a cluster ID of 1 to %d bytes", maxLabelLen)
	case c.Facts.ID == "" || c.Facts.Role != Node && c.Facts.Role != Router:
		return errors.New("gossip requires a member ID and role")
	case c.Port == nil || c.Log == nil:
		return errors.New("gossip requires an open port and a logger")
	}
	if _, err := netip.ParseAddr(c.Advertise); err != nil && c.Advertise != "" {
		if _, err := netip.ParseAddrPort(c.Advertise); err != nil {
			return fmt.Errorf("invalid advertised gossip address %q: must be IP or IP:PORT: %w", c.Advertise, err)
		}
	}
	_, err := c.Facts.encode()
	return err
}

// maxLabelLen is memberlist's limit for a label.
const maxLabelLen = 255
