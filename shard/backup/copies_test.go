package backup

import (
	"strings"
	"testing"

	"stockade/shard/shardrpc"
)

// runningCopy returns the copy of a running replica. Each letter of voters is a node.
func runningCopy(node shardrpc.NodeID, index uint64, voters string) *frozenCopy {
	info := &CopyInfo{Term: 1, Index: index}
	for voter := range strings.SplitSeq(voters, "") {
		info.Voters = append(info.Voters, shardrpc.NodeID(voter))
	}
	return &frozenCopy{node: node, response: response{Copy: info}}
}

// stoppedCopy is like runningCopy, for a stopped replica that has applied its whole log.
func stoppedCopy(node shardrpc.NodeID, index uint64, voters string) *frozenCopy {
	c := runningCopy(node, index, voters)
	c.response.Copy.IsStopped = true
	c.response.Copy.HasAllAcknowledged = true
	return c
}

func TestCopiesHaveAllAcknowledged(t *testing.T) {
	type copies = []*frozenCopy
	for name, tt := range map[string]struct {
		copies copies
		want   bool
	}{
		"the only voter":           {copies{stoppedCopy("a", 5, "a")}, true},
		"two of three":             {copies{stoppedCopy("a", 5, "abc"), stoppedCopy("b", 4, "abc")}, true},
		"one of three":             {copies{stoppedCopy("a", 5, "abc"), runningCopy("b", 5, "abc")}, false},
		"no stopped replica":       {copies{runningCopy("a", 5, "a")}, false},
		"a former voter":           {copies{stoppedCopy("a", 5, "abc"), stoppedCopy("d", 4, "abcd")}, false},
		"half, and another agrees": {copies{stoppedCopy("a", 5, "ab"), runningCopy("b", 4, "ab")}, true},
		// a and b can remove d without c and d, and then have a quorum of their own.
		"half alone": {copies{stoppedCopy("c", 5, "abcd"), stoppedCopy("d", 5, "abcd")}, false},
		"half, and another has removed a voter": {
			copies{stoppedCopy("c", 5, "abcd"), stoppedCopy("d", 5, "abcd"), runningCopy("a", 4, "abc")}, false,
		},
		// a and b may have acknowledged writes before d became a voter, which a has not applied yet.
		"voters from an unapplied entry": {
			copies{stoppedCopy("c", 4, "abc"), stoppedCopy("d", 4, "abc"), runningCopy("a", 5, "abcd")}, false,
		},
	} {
		if got := haveAllAcknowledged(tt.copies); got != tt.want {
			t.Errorf("%s: haveAllAcknowledged = %t, want %t", name, got, tt.want)
		}
	}
}
