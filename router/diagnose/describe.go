package diagnose

import (
	"stockade/router/api"
)

// finding is a problem without any claim about whether sales work. Only describe adds that, because it depends on all
// other problems. The fields without a comment are those of api.Trouble.
type finding struct {
	// Condition says what is wrong. It starts in lower case, and has no final period.
	Condition string
	// Causes is the status to which the condition can bring a shard. It is empty if the condition does not affect sales.
	Causes api.SalesStatus
	// Link says how the condition follows the statement that sales continue.
	Link link

	Check        string
	Severe, Note bool
	Since        api.Time
	Do           string
	Command      string
	Nodes        []string
	Runbook      string
}

type link int

const (
	linkBut  link = iota
	linkAnd       // The condition is expected, such as an upgrade.
	linkNone      // The condition stands alone, for example because it names its own effect.
)

// describe joins a finding with the effect on buyers. A finding names a harmful effect only if it is the cause.
func describe(effect SalesEffect, f *finding) api.Trouble {
	what := f.Condition
	switch {
	case effect.shardsByStatus[f.Causes] > 0:
		what = effect.phraseFor(f.Causes) + ": " + f.Condition
	case !effect.salesContinue():
	case f.Link == linkBut:
		what = effect.phraseFor(api.SalesNormal) + ", but " + f.Condition
	case f.Link == linkAnd:
		what = effect.phraseFor(api.SalesNormal) + ", and " + f.Condition
	}
	return api.Trouble{
		Check: f.Check, Severe: f.Severe, Note: f.Note, Since: f.Since, What: Capitalize(what) + ".",
		Do: f.Do, Command: f.Command, Nodes: f.Nodes, Runbook: f.Runbook,
	}
}

func describeAll(cluster *api.Cluster, findings []finding) (troubles []api.Trouble) {
	effect := EffectOnSales(cluster)
	for i := range findings {
		troubles = append(troubles, describe(effect, &findings[i]))
	}
	return troubles
}

// describeIfFound returns nil if f is nil.
func describeIfFound(cluster *api.Cluster, f *finding) *api.Trouble {
	if f == nil {
		return nil
	}
	return new(describe(EffectOnSales(cluster), f))
}
