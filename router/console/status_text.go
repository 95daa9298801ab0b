package console

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"stockade/internal/wording"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/diagnose"
)

// demandWindowSeconds is the period over which demandRate averages.
const demandWindowSeconds = 10

// describeSaleState returns the status line for the selected SKU, such as "On sale". If there is a forecast, it
// also sets the expected sell-out time in m. It compares the sale window with the shard time of the read, which decides
// for buyers too.
func describeSaleState(m *api.Moment) string {
	v := m.SKU
	if v == nil {
		return ""
	}
	now := v.AsOf.Time()
	hasUnits := !api.IsTracked(v.Tracked) || v.Available+v.InTransit > 0
	effect := diagnose.EffectOnSales(&m.Cluster)
	switch at := v.AsOf; {
	case m.Cluster.SalesStopped != nil:
		return "All sales are stopped"
	case v.Paused:
		return "Paused"
	case v.SaleStartsAt > at && v.DrawSeconds > 0:
		return "Draw starts in " + formatCountdown(v.SaleStartsAt.Time().Sub(now))
	case v.SaleStartsAt > at:
		return "Sale starts in " + formatCountdown(v.SaleStartsAt.Time().Sub(now))
	case v.SaleEndsAt != 0 && v.SaleEndsAt <= at:
		return "Sale ended"
	case hasUnits && effect.RejectsAll():
		return diagnose.Capitalize(effect.Phrase())
	case hasUnits && isDrawing(v):
		return "Draw ends in " + formatCountdown(drawEnd(v).Sub(now))
	case !api.IsTracked(v.Tracked):
		return "On sale"
	case hasUnits:
		if left, ok := forecastOfShownStock(m); ok && (v.SaleEndsAt == 0 || now.Add(left).Before(v.SaleEndsAt.Time())) {
			m.GoneAt = m.At + api.Time(left.Milliseconds())
			return "Sells out in " + formatApproximately(left)
		}
		return "On sale"
	case len(v.Components) > 0:
		return "Sold out: a component is out of stock"
	case v.OnHand == 0:
		return "Out of stock"
	case v.Reserved > 0:
		return fmt.Sprintf("Sold out. %s may be released", wording.Count(v.Reserved, "reserved unit"))
	}
	return "Sold out"
}

// explainUncountedSales returns the reason why sales cannot be counted at the moment, or an empty string if they can.
// err is the result of reading the selected SKU, if there is one.
func explainUncountedSales(m *api.Moment, err error) string {
	if _, isRejected := errors.AsType[*router.Rejection](err); m.SKU != nil || isRejected {
		return "" // The SKU was read, or does not exist.
	}
	var leaderless []string
	active := diagnose.ActiveShards(&m.Cluster)
	for i := range active {
		if s := &active[i]; s.Leader == nil {
			leaderless = append(leaderless, strconv.Itoa(s.Shard))
		}
	}
	switch {
	case len(leaderless) == 1:
		return "shard " + leaderless[0] + " has no leader"
	case len(leaderless) > 1 && len(leaderless) == len(active):
		return "no shard has a leader"
	case len(leaderless) > 1:
		return fmt.Sprintf("%d of %s have no leader", len(leaderless), wording.Count(len(active), "shard"))
	case err != nil:
		return "the shards did not respond in time"
	case len(failedRequestProblems(m.Seconds)) > 0:
		return "reservation requests are failing"
	}
	return ""
}

// formatCountdown formats the time until a scheduled event, such as "1 min 30 s". It rounds up to a whole second.
func formatCountdown(d time.Duration) string {
	const secondsPerDay = 24 * 3600
	seconds := int64(math.Ceil(d.Seconds()))
	var parts []string
	if days := seconds / secondsPerDay; days > 0 {
		parts = append(parts, wording.Count(days, "day"))
	}
	for _, part := range []struct {
		value int64
		unit  string
	}{{seconds % secondsPerDay / 3600, "h"}, {seconds % 3600 / 60, "min"}, {seconds % 60, "s"}} {
		if part.value > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.value, part.unit))
		}
	}
	return strings.Join(parts, " ")
}

// formatApproximately formats an estimated duration. It rounds coarsely, so that the text does not change every
// second.
func formatApproximately(d time.Duration) string {
	switch s := d.Seconds(); {
	case s < 10:
		return "a few seconds"
	case s < 90:
		return fmt.Sprintf("about %.0f s", 5*math.Round(s/5))
	case d < 90*time.Minute:
		return fmt.Sprintf("about %.0f min", d.Minutes())
	case d < 2*maxForecastHorizon:
		return fmt.Sprintf("about %.0f h", d.Hours())
	}
	return fmt.Sprintf("about %.0f days", d.Hours()/24)
}

// summarizeHealth returns the most severe problem, or a summary of the healthy cluster if there are only
// informational notes.
func summarizeHealth(m *api.Moment) api.Trouble {
	if all := len(m.Problems); all > 0 && !m.Problems[0].Note {
		worst := m.Problems[0]
		if all > 1 && !m.Problems[1].Note {
			worst.Do += " The console's Cluster page lists more problems."
		}
		return worst
	}
	v := &m.Cluster
	up := 0
	for i := range v.Nodes {
		if v.Nodes[i].Alive {
			up++
		}
	}
	nodes := wording.Count(len(v.Nodes), "node")
	shards := wording.Count(len(diagnose.ActiveShards(v)), "active shard")
	p := api.Trouble{What: fmt.Sprintf("Healthy: %d of %s up, %s.", up, nodes, shards)}
	switch {
	case len(m.Operations.Operations) > 0:
		p.Do = wording.Count(len(m.Operations.Operations), "cluster operation") + " in progress."
	case v.FailureTolerance > 0:
		p.Do = "Can tolerate " + wording.Count(v.FailureTolerance, "node failure") + "." + describeZoneTolerance(v)
	}
	return p
}

// describeZoneTolerance returns a sentence with a leading space, or an empty string if the tolerance is unknown.
func describeZoneTolerance(cluster *api.Cluster) string {
	switch diagnose.CurrentPlacement(cluster).ZoneTolerance().Survives {
	case api.ZoneSurvivalYes:
		return " Survives the loss of a zone."
	case api.ZoneSurvivalNo:
		return " Does not survive the loss of a zone."
	case api.ZoneSurvivalUnknown:
	}
	return ""
}

var _ Router = (*router.Router)(nil)
