package gossip

import (
	"cmp"
	"slices"
	"time"
)

// State is the known state of a member.
type State string

// States.
const (
	Alive    State = "alive"
	Departed State = "left" // it announced its departure
	Dead     State = "dead" // it does not answer
)

// Member is a node or a router known by gossip.
type Member struct {
	Facts
	Gossip  string // the address of its gossip port
	State   State
	Since   time.Time // start of the state, by this process's clock
	Started time.Time // by the member's own clock
	name    string
}

// Claim is a node's statement that it leads a shard in a term.
type Claim struct {
	Shard uint16 `json:"s"`
	Term  uint64 `json:"t"`
	Node  string `json:"n"`
}

// View is an immutable snapshot of the cluster.
type View struct {
	Members []Member // nodes, then routers, in order of their ids
	Leaders []Claim  // the newest claim for each shard, in order of the shards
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

func (v *View) find(role Role, id string) (int, bool) {
	return slices.BinarySearchFunc(v.Members, Member{Facts: Facts{ID: id, Role: role}}, compareMembers)
}

func compareMembers(a, b Member) int {
	return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.ID, b.ID))
}

// withMember returns a view with an updated member, or nil if nothing has changed. The latest
// start of an ID counts, of those that are alive.
func (v *View) withMember(m Member) *View {
	i, ok := v.find(m.Role, m.ID)
	next := &View{Leaders: v.Leaders}
	old := v.memberOrZero(i, ok)
	if m.State == old.State && m.name == old.name {
		m.Since = old.Since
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

// withClaims returns a view with newer claims, and these claims. The highest term counts,
// because its leader was elected by a majority.
func (v *View) withClaims(claims []Claim) (next *View, fresh []Claim) {
	leaders := slices.Clone(v.Leaders)
	for _, c := range claims {
		i, ok := slices.BinarySearchFunc(leaders, c, func(a, b Claim) int { return cmp.Compare(a.Shard, b.Shard) })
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
