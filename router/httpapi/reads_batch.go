package httpapi

import (
	"net/http"
	"strconv"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
)

// maxParallelBatchItems limits the items of one batch that block at the same time. They share Raft entries and barriers.
const maxParallelBatchItems = 128

// performReadBatch handles POST /v1/reads/batch.
func performReadBatch(c *call, body *api.ReadsRequest) error {
	results := make([]api.ReadResult, len(body.Reads))
	limits := newReadBatchLimits(c)
	errs := runValidItems(c, body.Reads, maxParallelBatchItems, func(i int, item *api.ReadItem) (err error) {
		if item.SKU != "" {
			results[i].Availability, err = c.readStrongAvailability(item.SKU)
		} else {
			results[i].Reservation, err = c.readReservationWithin(item.ID, limits)
		}
		return err
	})
	for i, err := range errs {
		op := opGetReservation
		if body.Reads[i].SKU != "" {
			op = opAvailability
		}
		results[i].Status, results[i].Problem = c.describeItem(op, "/reads/", i, err)
	}
	return c.writeJSONOrFail(&api.ReadsAnswer{Results: results}, nil)
}

func (c *call) readStrongAvailability(sku string) (*api.Availability, error) {
	if err := c.authorizeSKU(sku); err != nil {
		return nil, err
	}
	var availability api.Availability
	done := make(chan error, 1)
	c.Router.AvailabilityAsync(c.ctx, router.AvailabilityQuery{SKU: sku, Strong: true}, func(a api.Availability, err error) {
		availability = a
		done <- err
	})
	if err := <-done; err != nil {
		return nil, err
	}
	return &availability, nil
}

// readReservationWithin reads a reservation within the limits of its batch.
func (c *call) readReservationWithin(id string, limits *readBatchLimits) (*api.Reservation, error) {
	parsed, _ := c.idSalt.Parse(id) // The router rejects an invalid ID.
	return limits.read(parsed.Shard, func() (*api.Reservation, error) {
		r, err := c.Router.ReservationOrReceipt(c.ctx, id)
		if err == nil {
			err = c.authorizeReservation(&r)
		}
		if err != nil {
			return nil, err
		}
		return new(router.ReservationDocument(c.idSalt, &r)), nil
	})
}

// runValidItems calls run for the valid items of a batch, with at most limit calls at a time. It returns the error of each
// item, including the invalid ones.
func runValidItems[I any](c *call, items []I, limit int, run func(index int, item *I) error) []error {
	errs := make([]error, len(items))
	for i, err := range c.decoder.BatchItemErrors {
		errs[i] = err
	}
	_, indexes := admitValidItems(c, items)
	_ = router.InParallel(limit, len(indexes), func(n int) error { // An item's error does not fail the batch.
		i := indexes[n]
		errs[i] = run(i, &items[i])
		return nil
	})
	return errs
}

// describeItem returns the status and the problem of an idempotent item, and counts the item in the metrics. op is the
// operation of the equivalent single request.
func (c *call) describeItem(op, itemsPointer string, index int, err error) (status int, problem *api.Problem) {
	if err == nil {
		c.Metrics.countBatchItems(c.route.op, codeOK, 1)
		return http.StatusOK, nil
	}
	pointer := itemsPointer + strconv.Itoa(index)
	problem = problems.Describe(err, problems.Origin{IDSalt: c.idSalt, Op: op, BatchItemPointer: pointer, SafeToRetry: true, WantsSummary: c.isAdminPort})
	if problem.Code == problems.Internal {
		c.logInternalItemError(err)
	}
	c.Metrics.countBatchItems(c.route.op, c.recordedCode(problem.Code), 1)
	return problem.Status, problem
}
