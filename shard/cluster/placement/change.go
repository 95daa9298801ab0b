package placement

import "slices"

// Server is a member of a shard's Raft group.
type Server struct {
	Name     string
	Voter    bool
	CaughtUp bool // The server has nearly all of the leader's entries.
}

// Action is the next step that a leader takes to make its Raft group match the placement table.
type Action uint8

// These are the actions that NextAction can return.
const (
	Wait               Action = iota // The group is as wanted, or a new replica is catching up.
	AddNonvoter                      // Add the server as a non-voter.
	Promote                          // Make the server a voter.
	Remove                           // Remove the server.
	TransferLeadership               // The server leads, and must hand over before it can be removed.
)

// NextAction returns the next change to a Raft group and the server that it applies to. have lists the current
// members, and want lists the members that the placement table assigns.
//
// The group changes one server at a time. A new replica becomes a voter before an old one is removed, so fault
// tolerance never decreases. The result depends only on the arguments, so a new leader can continue an unfinished
// move.
func NextAction(have []Server, want []string, leader string) (Action, string) {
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
		return AddNonvoter, want[missing]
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
	return TransferLeadership, leader
}

func indexOfServer(all []Server, name string) int {
	return slices.IndexFunc(all, func(s Server) bool { return s.Name == name })
}
