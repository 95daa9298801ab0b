package placement

import (
	"cmp"
	"slices"
)

// Server is a current or wanted member of a shard's Raft group.
type Server struct {
	Name      string
	Node      string // A replacement has the same node as its predecessor, and another name.
	Zone      string // The zone of the server's node, or empty if it is unknown.
	Reachable bool   // The server is the leader, or is connected to it.
	Voter     bool
	CaughtUp  bool // The server has nearly all of the leader's entries.
}

// Action is the next step that a leader takes to make its Raft group match the placement table.
type Action uint8

// These are the steps of a move.
const (
	Wait               Action = iota // The group is as wanted, or a new replica is catching up.
	AddNonvoter                      // Add the server as a non-voter.
	Promote                          // Make the server a voter.
	Remove                           // Remove the server.
	TransferLeadership               // The server leads, and must hand over before it can be removed.
	Demote                           // Make the server a non-voter. The leader does this if it must postpone a Remove.
)

// NextAction returns the next change to a Raft group and the server that it applies to. have lists the current
// members, and want lists the members that the placement table assigns.
//
// The group changes one server at a time. A new replica becomes a voter before an old one is removed, so the group always
// tolerates as many node failures as before. The order of the changes keeps the voters spread over the zones. The result
// depends only on the arguments, so a new leader can continue an unfinished move.
func NextAction(have, want []Server, leader string) (Action, string) {
	var voters []Server
	for _, s := range have {
		if s.Voter {
			voters = append(voters, s)
		} else if !HasServer(want, s.Name) {
			return Remove, s.Name
		}
	}
	if len(voters) > len(want) {
		leaving := chooseVoterToRemove(voters, want, leader)
		if leaving == leader {
			return TransferLeadership, leader
		}
		return Remove, leaving
	}
	newcomer := chooseNewcomer(voters, want, leader)
	i := indexOfServer(have, newcomer)
	switch {
	case newcomer == "":
		return Wait, ""
	case i < 0:
		return AddNonvoter, newcomer
	case have[i].CaughtUp:
		return Promote, newcomer
	}
	return Wait, newcomer
}

// chooseVoterToRemove returns the unwanted voter that the group needs least. An unreachable voter comes first, then one
// whose replacement votes, and then one from the most crowded zone, which is normally the newcomer's. There must be more
// voters than wanted servers.
func chooseVoterToRemove(voters, want []Server, leader string) string {
	pairsWithout := func(s Server) int { return countZonePairs(withoutServers(voters, s)) }
	isReplaced := func(s Server) bool {
		return slices.ContainsFunc(voters, func(v Server) bool { return v.Node == s.Node && v.Name != s.Name })
	}
	return slices.MinFunc(withoutServers(voters, want...), func(a, b Server) int {
		return cmp.Or(
			trueFirst(!a.Reachable, !b.Reachable),
			trueFirst(isReplaced(a), isReplaced(b)), // A replacement is not ready while its predecessor votes.
			cmp.Compare(pairsWithout(a), pairsWithout(b)),
			trueFirst(a.Name != leader, b.Name != leader))
	}).Name
}

// chooseNewcomer returns the wanted server that should become a voter next, or "" if all of them vote. A reachable server
// comes first, so that a node that is down delays only its own replica. Among those, the choice leaves the voters best
// spread over the zones.
func chooseNewcomer(voters, want []Server, leader string) string {
	newcomers := withoutServers(want, voters...)
	if len(newcomers) == 0 {
		return ""
	}
	pairsWith := func(s Server) int {
		next := append(slices.Clone(voters), s)
		if len(next) > len(want) {
			next = withoutServers(next, Server{Name: chooseVoterToRemove(next, want, leader)})
		}
		return countZonePairs(next)
	}
	return slices.MinFunc(newcomers, func(a, b Server) int {
		return cmp.Or(trueFirst(a.Reachable, b.Reachable), cmp.Compare(pairsWith(a), pairsWith(b)))
	}).Name
}

// countZonePairs returns the number of pairs of servers that share a zone.
func countZonePairs(servers []Server) (pairs int) {
	for i, a := range servers {
		for _, b := range servers[:i] {
			if a.Zone != "" && a.Zone == b.Zone {
				pairs++
			}
		}
	}
	return pairs
}

// trueFirst compares two conditions like cmp.Compare, and orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// HasServer reports whether a list contains the server with the given name.
func HasServer(all []Server, name string) bool { return indexOfServer(all, name) >= 0 }

func indexOfServer(all []Server, name string) int {
	return slices.IndexFunc(all, func(s Server) bool { return s.Name == name })
}

func withoutServers(all []Server, omitted ...Server) []Server {
	return slices.DeleteFunc(slices.Clone(all), func(s Server) bool { return HasServer(omitted, s.Name) })
}
