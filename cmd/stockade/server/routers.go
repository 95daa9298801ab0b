package server

import (
	"cmp"
	"net"
	"slices"
	"time"

	"stockade/router/api"
	"stockade/shard/cluster/gossip"
)

// listRouters returns the standalone routers that this process knows. Without gossip, a router knows only itself, and
// a node knows none.
func (s *Service) listRouters() []api.Router {
	if s.gossip != nil {
		return routersInView(s.gossip.members.View())
	}
	if s.ownRouterStatus != nil {
		return []api.Router{*s.ownRouterStatus}
	}
	return nil
}

// routersInView returns the routers that are alive or have failed. It omits a failed router if another one has taken
// its place, because a router without --id has a new ID after each restart.
func routersInView(view *gossip.View) (routers []api.Router) {
	alive := view.Alive(gossip.Router)
	for i := range view.Members {
		m := &view.Members[i]
		if m.Role != gossip.Router || m.State == gossip.Departed {
			continue
		}
		router := api.Router{
			ID:        m.ID,
			HTTP:      m.DataAddr,
			Ops:       m.AdminAddr,
			Alive:     m.State == gossip.Alive,
			Version:   m.Version,
			StartedAt: api.TimeOf(m.Started),
		}
		if !router.Alive {
			if slices.ContainsFunc(alive, func(other gossip.Member) bool { return haveSameAdminPort(m, &other) }) {
				continue
			}
			router.Seen = api.TimeOf(m.StateSince)
		}
		routers = append(routers, router)
	}
	return routers
}

// haveSameAdminPort reports whether two routers use the same admin address on the same machine. The address alone
// does not identify the machine if it is a loopback address, or if the router could not determine it.
func haveSameAdminPort(a, b *gossip.Member) bool {
	hostOfA, _, _ := net.SplitHostPort(a.GossipAddr)
	hostOfB, _, _ := net.SplitHostPort(b.GossipAddr)
	return hostOfA == hostOfB && a.AdminAddr == b.AdminAddr
}

// describeOwnRouter returns the status of this standalone router.
func (s *Service) describeOwnRouter() *api.Router {
	// The addresses are only informational, so a router also starts if it cannot determine them.
	dataAddr, _ := advertisedAddr(s.Addresses.HTTP, s.configuredAddrs.HTTP)
	adminAddr, _ := advertisedAddr(s.Addresses.Ops, s.configuredAddrs.Ops)
	return &api.Router{
		ID:        cmp.Or(s.process.settings.Text("id"), dataAddr, s.Addresses.HTTP),
		HTTP:      dataAddr,
		Ops:       adminAddr,
		Alive:     true,
		Version:   s.process.version,
		StartedAt: api.TimeOf(time.Now()),
	}
}
