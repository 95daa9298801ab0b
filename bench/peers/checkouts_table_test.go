package peers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// clientResult contains the rounds of one language in one case.
type clientResult struct {
	clientCase
	language    language
	versions    string
	ours, peers []*contender
}

// fastestPeer returns the configuration of the Redis library with the highest median rate, among the hand-batched or
// the ordinary ones. It returns nil if there is none.
func (r clientResult) fastestPeer(isHandBatched bool) *contender {
	peers := slices.DeleteFunc(slices.Clone(r.peers), func(c *contender) bool { return (c.mode == batchedMode) != isHandBatched })
	if len(peers) == 0 {
		return nil
	}
	return slices.MaxFunc(peers, func(x, y *contender) int { return cmp.Compare(x.rates.median(), y.rates.median()) })
}

// label returns the name of a configuration of Stockade's client in the tables.
func (r clientResult) label(ours *contender) string {
	if ours.mode == stockadeMode {
		return r.language.name
	}
	return fmt.Sprintf("%s with `%s`", r.language.name, ours.mode)
}

// rateRelativeTo formats the rate in each round, divided by that of a peer in the same round. The peer can be nil.
func (c *contender) rateRelativeTo(peer *contender) string {
	if peer == nil {
		return "n/a"
	}
	ratios := slices.Clone(c.rates)
	for round, rate := range peer.rates {
		ratios[round] /= rate
	}
	return ratios.String()
}

type clientResults []clientResult

// print prints the results as Markdown tables.
func (results clientResults) print() {
	results.printCloudRatios()
	results.printLoopbackRatios()
	results.printConfigurations()
	results.printVersions()
}

// printCloudRatios prints a row for each client that was measured with many callers.
func (results clientResults) printCloudRatios() {
	fmt.Printf("\n| Client | Compared with | 1 caller | %[1]d callers | Checkouts/s at %[1]d callers | %[1]d callers, hand-batched Redis |\n",
		manyCallers)
	fmt.Println("|---|---|---|---|---|---|")
	single := make(map[string]string)
	for _, r := range results {
		for _, c := range r.ours {
			ratio := c.rateRelativeTo(r.fastestPeer(false))
			switch r.clientCase {
			case clientCase{1, cloudDelays}:
				single[r.label(c)] = ratio
			case clientCase{manyCallers, cloudDelays}:
				fmt.Printf("| %s | %s | %s | %s | %s | %s |\n", r.label(c), r.language.redisLibrary,
					cmp.Or(single[r.label(c)], "Not measured"), ratio, c.rates.format(c.rates.median()), c.rateRelativeTo(r.fastestPeer(true)))
			}
		}
	}
}

func (results clientResults) printLoopbackRatios() {
	fmt.Println("\n| Client on loopback | Callers | Relative to Redis |\n|---|---|---|")
	for _, r := range results {
		if r.delays != loopbackDelays {
			continue
		}
		for _, c := range r.ours {
			fmt.Printf("| %s | %d | %s |\n", r.label(c), r.callers, c.rateRelativeTo(r.fastestPeer(false)))
		}
	}
}

func (results clientResults) printConfigurations() {
	fmt.Println("\n| Language | Setup | Callers | Client | Checkouts/s | p50, ms | p99, ms | Client memory, MiB | Failures |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|")
	for _, r := range results {
		for _, c := range slices.Concat(r.ours, r.peers) {
			fmt.Printf("| %s | %s | %d | %s | %s | %s | %s | %s | %d |\n",
				r.language.name, r.delays, r.callers, c.name, c.rates, c.p50s, c.p99s, c.memory, c.failures)
		}
	}
}

func (results clientResults) printVersions() {
	var versions []string
	for _, r := range results {
		versions = append(versions, r.versions)
	}
	fmt.Printf("\n| Versions |\n|---|\n| %s |\n\n", strings.Join(slices.Compact(versions), "; "))
}
