package gossip

import (
	"cmp"
	"slices"
	"time"
)

// State is the liveness of a member, as far as this process knows.
type State string

// These are the states of a member.
const (
	Alive    State = "alive"
	Departed State = "left" // The member announced that it was leaving.
	Dead     State = "dead" // The member does not respond.
)

// Member is a node or a router known by gossip.
type Member struct {
	Meta
	GossipAddr     string // The address of the member's gossip port.
	State          State
	StateSince     time.Time // When State last changed, by this process's clock.
	Started        time.Time // When the member started, by its own clock.
	memberlistName string
}

// LeaderClaim is a node's announcement that it leads a shard in a term.
type LeaderClaim struct {
	Shard uint16 `json:"s"`
	Term  uint64 `json:"t"`
	Node  string `json:"n"`
}

// View is an immutable snapshot of the cluster.
type View struct {
	Members []Member      // Nodes and then routers, each sorted by ID.
	Leaders []LeaderClaim // The newest claim for each shard, sorted by shard.
}

// Alive returns the live members with a role.
func (v *View) Alive(role Role) []Member {
	var all []Member
	for i := range v.Members {
		if v.Members[i].Role == role && v.Members[i].State == Alive {
			all = append(all, v.Members[i])
		}
	}
	return all
}

// isDead reports whether the view lists the process with the given name as dead.
func (v *View) isDead(memberlistName string) bool {
	return slices.ContainsFunc(v.Members, func(m Member) bool { return m.memberlistName == memberlistName && m.State == Dead })
}

// hasLiveMemberAt reports whether a live member has the given gossip address.
func (v *View) hasLiveMemberAt(addr string) bool {
	return slices.ContainsFunc(v.Members, func(m Member) bool { return m.GossipAddr == addr && m.State == Alive })
}

func (v *View) find(role Role, id string) (int, bool) {
	return slices.BinarySearchFunc(v.Members, Member{Meta: Meta{ID: id, Role: role}}, compareMembers)
}

func compareMembers(a, b Member) int {
	return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.ID, b.ID))
}

// withMember returns a copy of the view in which m is added or updated, or nil if nothing changes. If several
// processes have the same ID, the one that started last wins, unless it is gone and an earlier one is alive.
func (v *View) withMember(m Member) *View {
	i, ok := v.find(m.Role, m.ID)
	next := &View{Leaders: v.Leaders}
	old := v.memberOrZero(i, ok)
	if m.State == old.State && m.memberlistName == old.memberlistName {
		m.StateSince = old.StateSince
	}
	switch earlier := m.Started.Before(old.Started); {
	case !ok:
		next.Members = slices.Insert(slices.Clone(v.Members), i, m)
	case earlier && (old.State == Alive || m.State != Alive), m == old:
		return nil
	default:
		next.Members = slices.Clone(v.Members)
		next.Members[i] = m
	}
	return next
}

func (v *View) memberOrZero(i int, ok bool) Member {
	if !ok {
		return Member{}
	}
	return v.Members[i]
}

// withClaims returns a copy of the view that includes the claims, and the claims that were new. Both are nil if no
// claim was new. For each shard, the highest term wins, because its leader was elected last.
func (v *View) withClaims(claims []LeaderClaim) (next *View, fresh []LeaderClaim) {
	leaders := slices.Clone(v.Leaders)
	for _, c := range claims {
		i, ok := slices.BinarySearchFunc(leaders, c, func(a, b LeaderClaim) int { return cmp.Compare(a.Shard, b.Shard) })
		switch {
		case !ok:
			leaders = slices.Insert(leaders, i, c)
		case leaders[i].Term < c.Term:
			leaders[i] = c
		default:
			continue
		}
		fresh = append(fresh, c)
	}
	if len(fresh) == 0 {
		return nil, nil
	}
	return &View{Members: v.Members, Leaders: leaders}, fresh
}
