package reentry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/raftfsm"
	"stockade/router/api"
	"stockade/router/diagnose"
)

// These errors say why a cluster does not accept a re-entry.
var (
	errSalesNotStopped = errors.New("sales are not stopped, so the cluster can sell the units of the missing orders again: " +
		`run "stockade cluster stop-sales" first`)
	errBackupTooOld = errors.New("the backup is older than the return window, so the cluster may have purged the idempotency " +
		`keys of an earlier re-entry: if there was none, lengthen the window with "stockade cluster set returns-for"`)
)

// Plan is a re-entry that was checked against a cluster, and has not changed anything yet.
type Plan struct {
	*missing.Changes
	ClusterID string
	// Unpaid lists the open reservations that Apply may cancel to free their units.
	Unpaid []api.Reservation

	cluster      API
	keysExpireAt time.Time // By the local clock. Until then, the cluster has the keys of all earlier runs.
	progress     *Progress
	// unpaidBySKU has indexes of Unpaid. The last one is canceled first.
	unpaidBySKU map[string][]int

	awaitedReentry   bool            // The cluster's api.Sales.AwaitsReentry before the run.
	hadGap           bool            // The cluster's api.Sales.HasReentryGap before the run.
	hasSeveralShards bool            // Several shards are active.
	allowsBackorders map[string]bool // It is true for the SKUs of the missing orders that have a backorder limit.
}

// NewPlan checks that the changes can be applied to a cluster. now is the cluster's current time.
func NewPlan(ctx context.Context, cluster API, changes *missing.Changes, now time.Time, progress *Progress) (*Plan, error) {
	startedAt := time.Now()
	status, err := readStatus(ctx, cluster)
	if err != nil {
		return nil, err
	}
	if err := checkCluster(status, &changes.Backup); err != nil {
		return nil, err
	}
	returnWindow := time.Duration(status.ReturnsForSeconds) * time.Second
	timeLeft := returnWindow - now.Sub(status.RestoredBackupAt.Time())
	if timeLeft <= 0 {
		return nil, errBackupTooOld
	}
	p := &Plan{
		Changes:      changes,
		ClusterID:    status.ClusterID,
		cluster:      cluster,
		keysExpireAt: startedAt.Add(timeLeft),
		progress:     progress,

		awaitedReentry:   status.SalesStopped.AwaitsReentry,
		hadGap:           status.SalesStopped.HasReentryGap,
		hasSeveralShards: len(diagnose.ActiveShards(status)) > 1,
	}
	return p, p.inspectSKUs(ctx)
}

func readStatus(ctx context.Context, cluster API) (*api.Cluster, error) {
	status := new(api.Cluster)
	return status, retry(ctx, func() error {
		return sendOnce(ctx, cluster, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"}, status)
	})
}

// checkCluster returns an error unless the cluster was restored from the backup, and sells nothing.
func checkCluster(status *api.Cluster, backup *raftfsm.BackupHeader) error {
	isSameBackup := status.RestoredBackupID == strconv.FormatUint(backup.BackupID, 10)
	switch {
	case status.RestoredBackupAt == 0:
		return fmt.Errorf(`cluster %s was not restored from a backup: check --ops-url, or run "stockade restore" first`,
			status.ClusterID)
	case status.RestoredBackupID == "":
		return fmt.Errorf("cluster %s was restored before format 11, so it cannot identify its backup: "+
			"restore the backup into a new cluster of this release", status.ClusterID)
	case !isSameBackup: // The cluster keeps only the backup's log time, which stands still while a shard is idle.
		return fmt.Errorf("cluster %s was restored from another backup, which was taken at %s or within the next hour, "+
			"so it may have some of these changes already: pass the file that you restored", status.ClusterID, cli.FormatLocalTime(status.RestoredBackupAt))
	case status.SalesStatus == api.SalesRestoring:
		return errors.New(`the restore has not completed: run "stockade restore" again`)
	case status.SalesStopped == nil:
		return errSalesNotStopped
	case status.ReturnsForSeconds == 0:
		return errors.New(`the cluster has not reported its return window: run "stockade health --cluster --wait 10m", and try again`)
	}
	return nil
}

// inspectSKUs reads the SKUs of the missing orders. It lists the unpaid reservations of each SKU that may lack units.
func (p *Plan) inspectSKUs(ctx context.Context) error {
	needed, isPaid := make(map[string]int64), make(map[string]bool)
	for i := range p.Orders {
		if o := &p.Orders[i]; o.StatusInBackup != api.StatusConfirmed {
			isPaid[o.ID] = true
			addSoldUnits(needed, o)
		}
	}
	for i := range p.Listed {
		isPaid[p.Listed[i].OrderID] = true // An order that cannot be re-entered was paid too.
	}
	p.progress.Start("Checking the stock", len(needed))
	stocks, err := readSKUs(ctx, p.cluster, slices.Sorted(maps.Keys(needed)))
	if err != nil {
		return err
	}
	p.progress.Add(len(needed))
	p.allowsBackorders = make(map[string]bool)
	mayLackUnits := make(map[string]bool)
	for sku, stock := range stocks {
		p.allowsBackorders[sku] = stock.BackorderLimit > 0
		if stock.Reserved != 0 && stock.Available < needed[sku] {
			mayLackUnits[sku] = true
		}
	}
	if len(mayLackUnits) == 0 {
		return nil
	}
	unpaid, err := listOpenReservations(ctx, p.cluster, func(r *api.Reservation) bool {
		hasNeededUnits := slices.ContainsFunc(r.Lines, func(l api.Line) bool { return mayLackUnits[l.SKU] })
		return hasNeededUnits && r.Status == api.StatusReserved && !isPaid[r.ID]
	})
	p.Unpaid = p.sortForCancellation(unpaid)
	p.unpaidBySKU = make(map[string][]int)
	for i := range p.Unpaid {
		for _, l := range p.Unpaid[i].Lines {
			if mayLackUnits[l.SKU] {
				p.unpaidBySKU[l.SKU] = append(p.unpaidBySKU[l.SKU], i)
			}
		}
	}
	return err
}

// sortForCancellation moves the reservations that have ended in the old cluster to the end of a list, which is oldest first.
func (p *Plan) sortForCancellation(reservations []api.Reservation) []api.Reservation {
	var valid, ended []api.Reservation
	for i := range reservations {
		if p.EndedUnpaid[reservations[i].ID] {
			ended = append(ended, reservations[i])
		} else {
			valid = append(valid, reservations[i])
		}
	}
	return append(valid, ended...)
}
