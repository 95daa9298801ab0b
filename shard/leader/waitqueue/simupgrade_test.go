package waitqueue

import (
	"cmp"
	"math/rand/v2"

	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
	"stockade/tests/harness/ledgertest"
)

// This file simulates clusters that start in an older format, and their upgrades.

// drawFormats makes half of the plans start in an older format. Most of those upgrade during the run, usually to the
// newest format.
func (p *plan) drawFormats(r *rand.Rand) {
	if r.IntN(2) == 0 {
		return
	}
	formats := formattest.Supported()
	first := r.IntN(len(formats) - 1)
	p.firstFormat = formats[first]
	switch r.IntN(4) {
	case 0: // The cluster stays in its format.
	case 1:
		newer := formats[first+1:]
		p.upgradeTo = newer[r.IntN(len(newer))]
	default:
		p.upgradeTo = format.Newest
	}
}

// reaches reports whether the cluster has at least a given format by the end of the run.
func (p *plan) reaches(v format.Version) bool {
	return p.firstFormat == 0 || max(p.firstFormat, p.upgradeTo) >= v
}

// newLedger returns a ledger as it was at the start of the run.
func (sim *simulation) newLedger(cfg ledger.Config) *ledger.State {
	return ledgertest.NewInFormat(sim.t, cfg, cmp.Or(sim.plan.firstFormat, format.Newest))
}

// scheduleUpgrade upgrades each shard at its own time, so that shards with different rules exchange units.
func (sim *simulation) scheduleUpgrade() {
	if sim.plan.upgradeTo == 0 {
		return
	}
	for _, sh := range sim.shards {
		sim.after(sim.randomDuration(sim.plan.arrivalSpread*2), sh.label("is upgraded"), sh.upgrade)
	}
}

func (sh *simShard) upgrade() {
	rules := sh.state.Rules()
	for _, command := range formattest.UpgradeCommands(sh.sim.plan.upgradeTo) {
		sh.mustApply(command)
	}
	sh.scheduleStep()
	if sh.state.Rules() > rules && sh.sim.openOrders > 0 {
		sh.sim.counts.upgrades++
	}
}
