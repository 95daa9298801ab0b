package exporter

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/client"
)

// Cluster reads the state of the cluster whose events are exported. It is safe for concurrent use.
type Cluster interface {
	// CreatedReservation reports whether this cluster created a reservation ID. Restoring a backup does not change
	// the result.
	CreatedReservation(ctx context.Context, id string) (bool, error)
	// RestoredBackup describes the cluster's restore. The result is zero if the cluster reports none.
	RestoredBackup(ctx context.Context) (Restore, error)
	// Reservations returns the current state of each reservation.
	Reservations(ctx context.Context, ids []string) ([]ReservationState, error)
	// LacksSKUs reports for each SKU whether it certainly does not exist.
	LacksSKUs(ctx context.Context, skus []string) ([]bool, error)
}

// ReservationState is the result of reading a reservation. It is zero if the token does not cover the reservation, which
// the event stream then omits too.
type ReservationState struct {
	Reservation *api.Reservation
	IsMissing   bool // The cluster does not have the reservation.
}

// Restore describes a cluster that was restored from a backup.
type Restore struct {
	BackupAt      api.Time // See api.Cluster.RestoredBackupAt.
	ReturnWindow  time.Duration
	AwaitsReentry bool // See api.Sales.AwaitsReentry.
}

// APICluster implements Cluster. It needs only the data port and a token with the read role, like the event stream.
type APICluster struct {
	Client *client.Client
	HTTP   *http.Client // It has the same certificates and token as Client.

	failedReads atomic.Uint32 // It selects the node for a batch of reads.
}

// isForeignID reports whether err rejects a reservation ID that another cluster issued. The cluster returns a field
// error only for such an ID.
func isForeignID(err error) bool {
	rejection, ok := errors.AsType[*client.Error](err)
	return ok && errors.Is(err, client.ReservationNotFound) && len(rejection.Problem.Errors) > 0
}

// isForbidden reports whether err means that the token is restricted to other SKUs.
func isForbidden(err error) bool {
	rejection, ok := errors.AsType[*client.Error](err)
	return ok && rejection.Problem.Status == http.StatusForbidden
}

// CreatedReservation implements Cluster. The result includes reservations that have been purged, or that the token may
// not read.
func (c *APICluster) CreatedReservation(ctx context.Context, id string) (bool, error) {
	_, err := c.Client.Reservation(ctx, id)
	if errors.Is(err, client.ReservationNotFound) || isForbidden(err) {
		return !isForeignID(err), nil
	}
	return true, err
}

// RestoredBackup implements Cluster. It asks all nodes until one reports a restore, because a standalone router that
// was started before the restore may not know of it.
func (c *APICluster) RestoredBackup(ctx context.Context) (Restore, error) {
	var errs []error
	nodes := c.Client.Nodes()
	for _, node := range nodes {
		var list api.NodeList
		body, err := admin.New(node, c.HTTP).Do(ctx, admin.Request{Method: http.MethodGet, Path: "/v1/nodes"})
		if err == nil {
			err = json.Unmarshal(body, &list)
		}
		switch {
		case err != nil:
			errs = append(errs, err)
		case list.RestoredBackupAt != 0 && list.ReturnsForSeconds == 0:
			return Restore{}, errors.New("no shard has reported its return window yet")
		case list.RestoredBackupAt != 0:
			returnWindow := time.Duration(list.ReturnsForSeconds) * time.Second
			return Restore{BackupAt: list.RestoredBackupAt, ReturnWindow: returnWindow, AwaitsReentry: list.AwaitsReentry}, nil
		}
	}
	if len(errs) < len(nodes) {
		return Restore{}, nil
	}
	return Restore{}, errors.Join(errs...)
}
