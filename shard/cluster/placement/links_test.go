package placement

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const pollInterval = 5 * time.Second

var (
	goodPath     = Path{Sent: 100}
	lossyPath    = Path{Sent: 100, Lost: 5, LossySeconds: 5}
	flappingPath = Path{Sent: 100, Outages: 2}
)

// reportsOf returns the reports of nodes whose names are single letters. The key "ab" sets what a measures on its path
// to b, and "a-b" sets both ends. All other paths are good.
func reportsOf(nodes string, paths map[string]Path) map[string]LinkReport {
	reports := make(map[string]LinkReport)
	for from := range strings.SplitSeq(nodes, "") {
		reports[from] = LinkReport{Paths: make(map[string]Path)}
		for to := range strings.SplitSeq(strings.ReplaceAll(nodes, from, ""), "") {
			reports[from].Paths[to] = goodPath
			for _, key := range []string{from + to, from + "-" + to, to + "-" + from} {
				if path, ok := paths[key]; ok {
					reports[from].Paths[to] = path
				}
			}
		}
	}
	return reports
}

// pathsOfA returns three nodes, in which both paths of node a have the given measurements.
func pathsOfA(path Path) map[string]LinkReport {
	return reportsOf("abc", map[string]Path{"a-b": path, "a-c": path})
}

func withoutNodes(reports map[string]LinkReport, nodes ...string) map[string]LinkReport {
	for _, node := range nodes {
		delete(reports, node)
	}
	return reports
}

func TestFindPoorLinks(t *testing.T) {
	type paths = map[string]Path
	veryLossy, slightlyLossy := Path{Sent: 100, Lost: 20, LossySeconds: 15}, Path{Sent: 100, Lost: 2, LossySeconds: 2}
	// Outages are retained for longer than packet counts, so only the path to a is still measured for the stopped d.
	stoppedPeer := paths{"a-b": flappingPath, "a-c": flappingPath, "a-d": {Outages: 2}, "b-d": {}, "c-d": {}}
	twoOfFive := paths{}
	for key := range strings.FieldsSeq("a-b a-c a-d a-e b-c b-d b-e") {
		twoOfFive[key] = lossyPath
	}
	for name, c := range map[string]struct {
		reports map[string]LinkReport
		want    string
	}{
		"all paths are good":             {reportsOf("abc", nil), ""},
		"a link loses packets":           {pathsOfA(lossyPath), "a"},
		"only outgoing packets are lost": {reportsOf("abc", paths{"ab": lossyPath, "ac": lossyPath}), "a"},
		"only incoming packets are lost": {reportsOf("abc", paths{"ba": lossyPath, "ca": lossyPath}), "a"},
		"a link flaps":                   {pathsOfA(flappingPath), "a"},
		"a link was down once":           {pathsOfA(Path{Sent: 100, Outages: 1}), ""},
		"a link lost one burst":          {pathsOfA(Path{Sent: 100, Lost: 30, LossySeconds: 2}), ""},
		"a busy link loses a few":        {pathsOfA(Path{Sent: 100_000, Lost: 500, LossySeconds: 30}), ""},
		"only one path is poor":          {reportsOf("abc", paths{"a-b": lossyPath}), ""},
		"all paths are poor":             {reportsOf("abc", paths{"a-b": lossyPath, "a-c": lossyPath, "b-c": lossyPath}), "abc"},
		"the third path is nearly poor":  {reportsOf("abc", paths{"a-b": lossyPath, "a-c": lossyPath, "b-c": slightlyLossy}), ""},
		"one link is far worse":          {reportsOf("abc", paths{"a-b": veryLossy, "a-c": veryLossy, "b-c": slightlyLossy}), "a"},
		"the third path is not measured": {withoutNodes(reportsOf("abc", paths{"a-b": lossyPath, "a-c": lossyPath, "b-c": {Sent: 3}}), "c"), ""},
		"the node does not respond":      {withoutNodes(pathsOfA(lossyPath), "a"), "a"},
		"the node gets no response":      {withoutNodes(pathsOfA(lossyPath), "b", "c"), ""},
		"a stopped node had a poor peer": {withoutNodes(reportsOf("abcd", stoppedPeer), "d"), "a"},
		"two of five links are poor":     {reportsOf("abcde", twoOfFive), "ab"},
		"two of four links are poor":     {reportsOf("abcd", twoOfFive), "ab"},
	} {
		if got := strings.Join(slices.Sorted(slices.Values(LinkState{}.findPoorLinks(c.reports))), ""); got != c.want {
			t.Errorf("%s: findPoorLinks returned %q, want %q", name, got, c.want)
		}
	}
}

// linkPoller feeds polls to a LinkState.
type linkPoller struct {
	t     *testing.T
	state LinkState
	now   time.Time
}

// expect repeats a poll for the given time, and checks after each one that exactly the nodes in want have a poor link.
func (p *linkPoller) expect(want string, duration time.Duration, reports map[string]LinkReport) {
	p.t.Helper()
	for elapsed := time.Duration(0); elapsed < duration; elapsed += pollInterval {
		p.now = p.now.Add(pollInterval)
		p.state = p.state.Next(p.now, reports)
		poor := slices.DeleteFunc([]string{"a", "b", "c"}, func(node string) bool { return !p.state.IsPoor(node) })
		if got := strings.Join(poor, ""); got != want {
			p.t.Fatalf("after %v, the poor links are %q, want %q", elapsed, got, want)
		}
	}
}

func TestPoorLinkMustStayGoodToRecover(t *testing.T) {
	p := linkPoller{t: t}
	p.expect("", pollInterval, pathsOfA(lossyPath))
	p.expect("", pollInterval, pathsOfA(goodPath))
	p.expect("", pollInterval, pathsOfA(lossyPath))
	p.expect("a", pollInterval, pathsOfA(lossyPath))
	p.expect("a", poorLinkHold/2, pathsOfA(goodPath))
	p.expect("a", pollInterval, pathsOfA(lossyPath))
	p.expect("a", poorLinkHold-pollInterval, pathsOfA(goodPath))
	p.expect("", pollInterval, pathsOfA(goodPath))
}

// TestLinkStaysPoorWithoutGoodPathToCompare checks that a node does not regain leadership while it still loses packets.
func TestLinkStaysPoorWithoutGoodPathToCompare(t *testing.T) {
	type paths = map[string]Path
	slightlyLossy := Path{Sent: 100, Lost: 2, LossySeconds: 2}
	for name, later := range map[string]map[string]LinkReport{
		"another node stops":            withoutNodes(reportsOf("abc", paths{"a-b": lossyPath, "a-c": {}, "b-c": {}}), "c"),
		"the third path is nearly poor": reportsOf("abc", paths{"a-b": lossyPath, "a-c": lossyPath, "b-c": slightlyLossy}),
		"the third path is poor":        reportsOf("abc", paths{"a-b": lossyPath, "a-c": lossyPath, "b-c": lossyPath}),
	} {
		t.Run(name, func(t *testing.T) {
			p := linkPoller{t: t}
			p.expect("", pollInterval, pathsOfA(lossyPath))
			p.expect("a", pollInterval, pathsOfA(lossyPath))
			p.expect("a", 2*poorLinkHold, later)

			later["a"] = LinkReport{Paths: later["a"].Paths, Verdict: p.state.Verdict()}
			restarted := linkPoller{t: t}
			restarted.expect("a", poorLinkHold, later)
		})
	}
}

func TestAllLinksBecomePoorAndRecoverTogether(t *testing.T) {
	allPoor := reportsOf("abc", map[string]Path{"a-b": lossyPath, "a-c": lossyPath, "b-c": lossyPath})
	p := linkPoller{t: t}
	p.expect("", pollInterval, pathsOfA(lossyPath))
	p.expect("", pollInterval, allPoor)
	p.expect("abc", pollInterval, allPoor)
	p.expect("abc", poorLinkHold-pollInterval, pathsOfA(goodPath))
	p.expect("", pollInterval, pathsOfA(goodPath))
}

// TestVerdictOfPeerAppliesButIsNotRepeated checks that two nodes cannot keep each other's verdicts alive.
func TestVerdictOfPeerAppliesButIsNotRepeated(t *testing.T) {
	named := pathsOfA(goodPath)
	named["b"] = LinkReport{Paths: named["b"].Paths, Verdict: []string{"a"}}
	p := linkPoller{t: t}
	p.expect("a", pollInterval, named)
	if verdict := p.state.Verdict(); len(verdict) > 0 {
		t.Errorf("Verdict returned %q, want no nodes", verdict)
	}
	p.expect("a", peerVerdictHold-pollInterval, withoutNodes(named, "b"))
	p.expect("", pollInterval, named)
}
