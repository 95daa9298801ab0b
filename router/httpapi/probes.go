package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// headerExcludeFallback makes GET /readyz fail on a fallback node, if its value is 1. It is a header because older
// releases ignore an unknown header but reject an unknown parameter, and one health check must work for all nodes.
const headerExcludeFallback = "X-Exclude-Fallback"

const fallbackNodeDetail = "This node is ready, but it is a fallback node because it leads an active shard. " +
	"Send requests to the other nodes while they are available."

// Health is what the probes ask of the process. Its methods are safe for
// concurrent use and answer at once, from what is known.
type Health interface {
	// Live gives an error only for what a restart of the process mends. It says
	// what is wrong. An election is no reason.
	Live() error
	// Started reports whether the start is over, whatever came after it.
	Started() bool
	// Ready reports whether requests should be sent to this process or, with strict, whether all is well,
	// so that another one may be restarted. Per shard it says what is missing.
	Ready(ctx context.Context, strict bool) api.Readiness
	// Balanced notes that a load balancer goes by Ready. A stop gives it time to notice.
	Balanced()
}

// probeLiveness is GET /livez.
func probeLiveness(c *call) error {
	if err := c.Health.Live(); err != nil {
		return &problems.Error{Code: problems.NotLive, Detail: "the process needs a restart: " + err.Error()}
	}
	c.writeText("live\n")
	return nil
}

// probeStartup is GET /startupz.
func probeStartup(c *call) error {
	if !c.Health.Started() {
		return &problems.Error{Code: problems.NotReady, Detail: "the node is still starting"}
	}
	c.writeText("started\n")
	return nil
}

// probeReadiness is GET /readyz. With verbose=1 the answer lists the shards, ready or not.
func probeReadiness(c *call) error {
	verbose, strict := c.boolParam("verbose"), c.boolParam("strict")
	if !verbose && !strict { // these are asked by people and tools
		c.Health.Balanced()
	}
	state := c.Health.Ready(c.ctx, strict)
	switch {
	case !state.Ready:
		problem := problems.New(problems.NotReady, notReadyDetail(state.Shards))
		if verbose {
			problem.Shards = state.Shards
		}
		c.writeProblem(problem)
	case c.r.Header.Get(headerExcludeFallback) == "1" && c.Router.IsFallback(c.ctx, c.Node):
		c.writeProblem(problems.New(problems.NotReady, fallbackNodeDetail))
	case verbose:
		c.writeJSON(http.StatusOK, state)
	default:
		c.writeText("ready\n")
	}
	return nil
}

// notReadyDetail names the first shard that is missing, and why.
func notReadyDetail(shards []api.ShardReadiness) string {
	missing := 0
	var first api.ShardReadiness
	for _, s := range shards {
		if s.Ready {
			continue
		}
		if missing++; missing == 1 {
			first = s
		}
	}
	if missing == 0 {
		return "The process is starting or stopping."
	}
	text := "Shard " + strconv.Itoa(first.Shard) + ": " + first.Missing + problems.Since(first.Since.Time())
	if missing > 1 {
		text += ". Other shards that are not ready: " + strconv.Itoa(missing-1)
	}
	return text + ". See /readyz?verbose=1 for details."
}
