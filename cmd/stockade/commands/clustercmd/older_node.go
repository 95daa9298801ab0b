package clustercmd

import (
	"errors"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/httpapi/problems"
)

// explainOlderNode rewords the error of a node whose release lacks the endpoint for an action. It returns any other
// error unchanged.
func explainOlderNode(err error, action string) error {
	if problem, _ := errors.AsType[*admin.Problem](err); problem != nil && problem.Code == problems.PathNotFound {
		return cli.WithMessage(err, "cannot "+action+": the node that received the request runs an older release, "+
			"so upgrade that node first. If it is up to date, check that --ops-url names its admin port")
	}
	return err
}
