package placement

import "slices"

// Server is a replica as its shard's Raft group has it.
type Server struct {
	Name     string
	Voter    bool
	CaughtUp bool // it has nearly all that the leader has
}

// Action is what a shard's leader does next to bring its group to where the table wants it.
type Action uint8

// Actions.
const (
	Wait     Action = iota // nothing is to be done, or what was begun takes time
	Learn                  // add a replica that does not vote
	Promote                // let it vote
	Remove                 // remove a replica
	HandOver               // let this one lead
)

// Next decides the next change of a group, and which replica it is about. want is the group's row
// of the table.
//
// There is one change at a time: a new replica votes before an old one leaves, so the group never
// tolerates less than before. Everything follows from what is there: a leader that takes over in
// the middle goes on.
func Next(have []Server, want []string, leader string) (Action, string) {
	for _, s := range have {
		wanted := slices.Contains(want, s.Name)
		switch {
		case s.Voter:
		case !wanted:
			return Remove, s.Name
		case s.CaughtUp:
			return Promote, s.Name
		default:
			return Wait, s.Name
		}
	}
	missing := slices.IndexFunc(want, func(name string) bool { return indexOfServer(have, name) < 0 })
	if len(have) <= len(want) && missing >= 0 {
		return Learn, want[missing]
	}
	unwanted := slices.DeleteFunc(slices.Clone(have), func(s Server) bool { return slices.Contains(want, s.Name) })
	switch {
	case len(unwanted) == 0:
		return Wait, ""
	case unwanted[0].Name != leader:
		return Remove, unwanted[0].Name
	case len(unwanted) > 1:
		return Remove, unwanted[1].Name
	}
	successor := slices.IndexFunc(want, func(name string) bool { return indexOfServer(have, name) >= 0 })
	return HandOver, want[successor]
}

func indexOfServer(all []Server, name string) int {
	return slices.IndexFunc(all, func(s Server) bool { return s.Name == name })
}
