package clusterconfig

// A restored cluster considers the units of the missing orders available. A restore therefore stops all sales, and marks
// the stop with SalesState.AwaitsReentry. The mark belongs to the stop, so it never affects a later one.

// withReentryState applies a SetReentryState change. A gap stays on record for as long as the cluster awaits the re-entry.
func (c *Cluster) withReentryState(awaitsReentry, foundGap bool) (*Cluster, error) {
	hasGap := awaitsReentry && (foundGap || c.Sales.HasReentryGap)
	switch {
	case c.Sales.AwaitsReentry == awaitsReentry && c.Sales.HasReentryGap == hasGap:
		return c, nil
	case !c.Sales.Generation.Stopped():
		return nil, Reject(`cannot wait for a re-entry, because sales are not stopped: run "stockade cluster stop-sales" first`)
	}
	next := c.nextRevision(c.Members)
	next.Sales.AwaitsReentry = awaitsReentry
	next.Sales.HasReentryGap = hasGap
	return next, nil
}

// withStopOfRestore lets the stop of a restore take the place of the current stop. The restored SKUs have sold nothing since
// the time of their backup, whenever the empty cluster was stopped.
func (c *Cluster) withStopOfRestore(stop SalesState) *Cluster {
	if c.Sales.AwaitsReentry && c.Sales.Since.Equal(stop.Since) {
		return c
	}
	next := c.nextRevision(c.Members)
	next.Sales.Since = stop.Since
	next.Sales.ChangedBy = stop.ChangedBy
	next.Sales.AwaitsReentry = true
	return next
}

// checkMayResume returns an error if a request to resume sales comes before the re-entry.
func (c *Cluster) checkMayResume(change Change) error {
	if c.Sales.AwaitsReentry && !change.AllowsMissingOrders {
		return &RejectedError{AwaitsReentry: true, Reason: "the orders that the restored backup lacks have not been re-entered"}
	}
	return nil
}
