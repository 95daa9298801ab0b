package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"stockade/internal/testutil/testseed"
)

// TestNextActionConverges checks that a group gets from any hosts to any others, even if the leader changes at every
// step. The group must never have fewer voters than at the start. Between two exchanges of a voter, it must survive the
// loss of a zone if it does so at the start and at the end.
func TestNextActionConverges(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		replicas := rapid.SampledFrom([]int{3, 5}).Draw(t, "replicas")
		zones := rapid.IntRange(1, 4).Draw(t, "zones")
		var all []Server
		for i := range 2 * replicas {
			all = append(all, Server{Name: fmt.Sprint("n", i), Node: fmt.Sprint("n", i), Zone: fmt.Sprint("z", i%zones), Reachable: true})
		}
		have := slices.Clone(rapid.Permutation(all).Draw(t, "have")[:replicas])
		for i := range have {
			have[i].Voter = true
		}
		want := rapid.Permutation(all).Draw(t, "want")[:replicas]
		maxInOneZone := max(countInLargestZone(have), countInLargestZone(want))
		leader := have[0].Name
		for range 60 {
			voters := slices.DeleteFunc(slices.Clone(have), func(s Server) bool { return !s.Voter })
			if len(voters) < replicas || len(voters) > replicas+1 {
				t.Fatalf("the group has the voters %v, want %d or one more", voters, replicas)
			}
			if len(voters) == replicas && maxInOneZone <= replicas/2 && countInLargestZone(voters) > replicas/2 {
				t.Fatalf("the voters %v depend on one zone, want them spread", voters)
			}
			if rapid.IntRange(0, 3).Draw(t, "the leader is lost if 3") == 3 {
				leader = rapid.SampledFrom(voters).Draw(t, "next").Name
			}
			action, server := NextAction(have, want, leader)
			i := indexOfServer(have, server)
			switch action {
			case AddNonvoter:
				have = append(have, want[indexOfServer(want, server)])
			case Promote:
				have[i].Voter = true
			case Remove, Demote:
				if server == leader {
					t.Fatal("the leader removes itself, want it to transfer leadership first")
				}
				have = slices.Delete(have, i, i+1)
			case TransferLeadership:
				leader = rapid.SampledFrom(withoutServers(voters, have[i])).Draw(t, "successor").Name
			case Wait:
				if server == "" {
					if len(have) != replicas || len(withoutServers(want, voters...)) > 0 {
						t.Fatalf("the group ends as %v, want the voters %v", have, want)
					}
					return
				}
				have[i].CaughtUp = true
			}
		}
		t.Fatalf("the group is %v after 60 steps, want %v", have, want)
	})
}

func countInLargestZone(servers []Server) (largest int) {
	counts := make(map[string]int)
	for _, s := range servers {
		counts[s.Zone]++
		largest = max(largest, counts[s.Zone])
	}
	return largest
}

// parseServers reads servers such as "a1" (server a in zone 1). A "!" marks an unreachable server, and a "?" a non-voter.
// Server A is the replacement of server a.
func parseServers(list string) (servers []Server) {
	for s := range strings.FieldsSeq(list) {
		servers = append(servers, Server{
			Name: s[:1], Node: strings.ToLower(s[:1]), Zone: s[1:2],
			Reachable: !strings.Contains(s, "!"), Voter: !strings.Contains(s, "?"),
		})
	}
	return servers
}

func TestOrderOfMove(t *testing.T) {
	const leader = "a"
	for _, test := range []struct {
		name, have, want string
		action           Action
		server           string
	}{
		{"the voter in the newcomer's zone leaves", "a1 b2 c3 f3", "d1 e2 f3", Remove, "c"},
		{"the leader is in the newcomer's zone", "a1 b2 c3 d1", "d1 e2 f3", TransferLeadership, "a"},
		{"the leader stays if the zones allow it", "a1 b1 c1 d1", "d1 e1 f1", Remove, "b"},
		{"an unreachable voter leaves first", "a1 b2 c3! e2", "d1 e2 f3", Remove, "c"},
		{"the zone of an unreachable voter is filled first", "a1 b2 c3!", "d1 e2 f3", AddNonvoter, "f"},
		{"a zone is given up last", "a1 b2 c3", "d1 a1 e2", AddNonvoter, "e"},
		{"an unreachable newcomer delays no other", "a1 b2 c3 d1!?", "d1! e2 f3", AddNonvoter, "e"},
		{"an unreachable newcomer delays no removal", "a1 b2 c3 d1!? e2", "d1! e2 f3", Remove, "b"},
		{"a replacement does not wait for another one", "a1 b1! c3! d1 e2 C3", "a1 B1! C3 d1 e2", Remove, "c"},
		{"a demoted voter leaves", "a1 b2? c3 e2", "d1 e2 f3", Remove, "b"},
	} {
		action, server := NextAction(parseServers(test.have), parseServers(test.want), leader)
		if action != test.action || server != test.server {
			t.Errorf("%s: NextAction returned action %d for %s, want %d for %s", test.name, action, server, test.action, test.server)
		}
	}
}
