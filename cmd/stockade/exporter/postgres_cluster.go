package exporter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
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
	// Reservation returns the current state of a reservation, or nil if the cluster does not have it. The error has
	// the status 403 if the token does not cover the reservation.
	Reservation(ctx context.Context, id string) (*api.Reservation, error)
	// LacksSKU reports whether a SKU certainly does not exist.
	LacksSKU(ctx context.Context, sku string) (bool, error)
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

// Reservation implements Cluster.
func (c *APICluster) Reservation(ctx context.Context, id string) (*api.Reservation, error) {
	r, err := c.Client.Reservation(ctx, id)
	switch {
	case isForeignID(err):
		return nil, fmt.Errorf("the cluster does not recognize the ID %s: restart the standalone routers if they were started before the restore", id)
	case errors.Is(err, client.ReservationNotFound):
		return nil, nil //nolint:nilnil // A missing reservation is an expected result.
	}
	return r, err
}

// LacksSKU implements Cluster.
func (c *APICluster) LacksSKU(ctx context.Context, sku string) (bool, error) {
	_, err := c.Client.StrongAvailability(ctx, sku)
	if errors.Is(err, client.SKUNotFound) || isForbidden(err) {
		return errors.Is(err, client.SKUNotFound), nil
	}
	return false, err
}

// maxConcurrentReads limits the load that the sink's reads put on the cluster.
const maxConcurrentReads = 16
