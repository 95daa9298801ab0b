package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/doctor"
	"stockade/cmd/stockade/settings"
	"stockade/internal/sleep"
	"stockade/internal/wording"
	"stockade/router/api"
)

// This file has the checks that follow a restore.

const (
	// placementTimeout limits the wait for the shards to reach their nodes. The command can be repeated to wait longer.
	placementTimeout = 10 * time.Minute
	// routerTimeout limits the wait for the routers. A connected router learns of a restore within a second.
	routerTimeout = 30 * time.Second
	// reconcileTimeoutMs is the timeout for the reconciliation of one page of SKUs. It is longer than the default, because the
	// cluster may still be expiring the reservations of the backup.
	reconcileTimeoutMs = "10000"

	checkRetryInterval    = 200 * time.Millisecond
	checkProgressInterval = 5 * time.Second
)

// restoreReport is the result of a restore.
type restoreReport struct {
	*api.Restored // It is nil if an earlier run has loaded the backup.

	// UnconfirmedRouters has the reason for each router that may not know the restore, by ID.
	UnconfirmedRouters map[string]string `json:"unconfirmed_routers,omitempty"`
	// ReconciledSKUs is the number of SKUs whose stock balances.
	ReconciledSKUs int `json:"reconciled_skus"`
	// UnbalancedSKUs has the discrepancies of each other SKU.
	UnbalancedSKUs map[string][]string `json:"unbalanced_skus,omitempty"`
}

// checkCluster waits until the restored cluster is ready, and reconciles its stock. It records the results in report.
func (r *restore) checkCluster(report *restoreReport) error {
	err := r.waitForPlacement()
	if err == nil {
		report.UnconfirmedRouters, err = r.waitForRouters()
	}
	if err == nil {
		err = r.reconcileAllSKUs(report)
	}
	if err != nil {
		return fmt.Errorf("the backup is restored and sales are stopped, but the checks did not finish: %w; "+
			"run the same command again to repeat them", err)
	}
	if len(report.UnbalancedSKUs) > 0 {
		return fmt.Errorf("the stock of %s does not balance; pause each of them before you resume sales, "+
			"keep the backup, and report this as a bug", wording.Count(len(report.UnbalancedSKUs), "SKU"))
	}
	return nil
}

// newProgressPrinter returns a function that prints a line of progress, but at most one per checkProgressInterval.
func (r *restore) newProgressPrinter() func(line string) {
	printedAt := time.Now()
	return func(line string) {
		if !cli.WantsJSON(r.cmd) && time.Since(printedAt) >= checkProgressInterval {
			printedAt = time.Now()
			fmt.Fprintln(r.cmd.OutOrStdout(), line)
		}
	}
}

// waitForPlacement waits for the check of "stockade health --cluster", which requires every replica to be on its node.
func (r *restore) waitForPlacement() error {
	waiting, cancel := context.WithTimeout(r.cmd.Context(), placementTimeout)
	defer cancel()
	printProgress := r.newProgressPrinter()
	request := admin.Request{Method: http.MethodGet, Path: "/readyz", Query: map[string]string{"cluster": "1", "verbose": "1"}}
	for {
		_, err := r.node.Do(r.cmd.Context(), request)
		if problem, ok := errors.AsType[*admin.Problem](err); ok {
			err = errors.New(strings.TrimSuffix(problem.Detail, "."))
		}
		if err == nil || !sleep.For(waiting, checkRetryInterval) {
			return err
		}
		printProgress("Waiting: " + err.Error())
	}
}

// waitForRouters waits until the standalone routers have the backup's hash secret, without which they would not
// recognize a retry. It returns the reason for each router that has not confirmed that. Such a router is no error,
// because this machine may be unable to reach a router that works.
func (r *restore) waitForRouters() (unconfirmed map[string]string, err error) {
	ctx := r.cmd.Context()
	cluster, err := r.node.FetchCluster(ctx)
	if err != nil || len(cluster.Routers) == 0 {
		return nil, err
	}
	stopProgress := cli.ShowElapsed(r.cmd, "Waiting for the routers")
	defer stopProgress()
	routers, err := r.findRouters()
	if err != nil {
		return nil, err
	}
	unconfirmed = make(map[string]string)
	for _, router := range cluster.Routers {
		unconfirmed[router.ID] = "the nodes no longer list it"
	}
	errs := make([]error, len(routers))
	var waits sync.WaitGroup
	for i, router := range routers {
		errs[i] = router.Err
		if router.Err == nil {
			waits.Go(func() { errs[i] = waitForRouter(ctx, router.Client, &cluster) })
		}
	}
	waits.Wait()
	for i, router := range routers {
		if errs[i] == nil {
			delete(unconfirmed, router.ID)
		} else {
			unconfirmed[router.ID] = errs[i].Error()
		}
	}
	return unconfirmed, ctx.Err()
}

// findRouters returns a client for each router that this machine can reach.
func (r *restore) findRouters() ([]doctor.RouterAccess, error) {
	loaded, err := settings.Load(r.cmd.Flags(), settings.ForClientCommands)
	if err != nil {
		return nil, err
	}
	client, err := admin.NewHTTPClient(loaded)
	if err != nil {
		return nil, err
	}
	return doctor.FindRouters(r.cmd.Context(), client, loaded.AdminURLs()), nil
}

// waitForRouter waits until a router reports the same cluster and the same restore as a node.
func waitForRouter(ctx context.Context, router *admin.Client, ofNode *api.Cluster) error {
	waiting, cancel := context.WithTimeout(ctx, routerTimeout)
	defer cancel()
	for {
		ofRouter, err := router.FetchCluster(ctx)
		switch {
		case err != nil:
		case ofRouter.ClusterID != ofNode.ClusterID:
			return fmt.Errorf("its address belongs to cluster %s", ofRouter.ClusterID)
		case ofRouter.RestoredBackupAt != ofNode.RestoredBackupAt:
			err = errors.New("it has not received the restore from the nodes")
		}
		if err == nil || !sleep.For(waiting, checkRetryInterval) {
			return err
		}
	}
}

// reconcileAllSKUs runs the stock reconciliation of every SKU.
func (r *restore) reconcileAllSKUs(report *restoreReport) error {
	report.UnbalancedSKUs = make(map[string][]string)
	printProgress := r.newProgressPrinter()
	query := map[string]string{"limit": strconv.Itoa(cli.ListPageSize)}
	return cli.FetchAllPages(r.cmd, "/v1/skus", query, func(page *api.SKUPage) (*string, error) {
		if len(page.Data) == 0 {
			return page.NextCursor, nil
		}
		summary, err := r.reconcile(page.Data)
		if err != nil {
			return nil, fmt.Errorf("cannot reconcile the SKUs from %s on: %w", page.Data[0].SKU, err)
		}
		report.ReconciledSKUs += summary.Balanced
		for _, audit := range summary.Unbalanced {
			report.UnbalancedSKUs[audit.SKU] = audit.Problems
		}
		printProgress("Reconciling the stock: " + wording.Count(report.ReconciledSKUs, "SKU") + " so far")
		return page.NextCursor, nil
	})
}

// reconcile requests the stock reconciliations of a page of SKUs.
func (r *restore) reconcile(skus []api.SKUSummary) (summary api.AuditSummary, err error) {
	var request api.AvailabilityRequest
	for i := range skus {
		request.SKUs = append(request.SKUs, skus[i].SKU)
	}
	header := map[string]string{"X-Timeout-Ms": reconcileTimeoutMs}
	body, err := r.node.Do(r.cmd.Context(), admin.Request{Method: http.MethodPost, Path: "/v1/stock/audit", Header: header, Body: request})
	if err == nil {
		err = cli.DecodeResponse(body, &summary)
	}
	return summary, err
}

// showChecks prints the results of checkCluster.
func showChecks(w io.Writer, report *restoreReport) {
	for _, id := range slices.Sorted(maps.Keys(report.UnconfirmedRouters)) {
		fmt.Fprintf(w, "Warning: cannot confirm that router %s knows the restore (%s). Restart that router before you resume sales.\n",
			id, report.UnconfirmedRouters[id])
	}
	for _, sku := range slices.Sorted(maps.Keys(report.UnbalancedSKUs)) {
		fmt.Fprintf(w, "NOT BALANCED: SKU %s: %s\n", sku, strings.Join(report.UnbalancedSKUs[sku], "; "))
	}
	fmt.Fprintf(w, "Reconciled the stock of %s.\n", wording.Count(report.ReconciledSKUs, "SKU"))
}
