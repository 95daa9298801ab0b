// Package reentry applies the changes that a backup lacks to the cluster that was restored from it. Package missing
// determines those changes.
//
// All sales stay stopped. The steps first add units and then take them, so that a sold-out SKU has room for its orders:
//
//  1. Repeat the stock increases.
//  2. Confirm the original reservations that are open and unchanged, and cancel the other originals. Ship and return
//     the orders that exist under their old IDs.
//  3. Enter the remaining orders, with their shipments and returns. Possible pre-orders keep their sequence.
//  4. If units are missing, cancel unpaid reservations that the preview has listed, and enter those orders again.
//  5. Repeat the stock decreases, and then the erasures.
//  6. Pause each SKU that has an unresolved line, or whose stock differs from the source.
//
// Each stock movement has the time of its source, so that an inventory count from the outage includes it.
//
// A run that was killed is repeated from the start. Each request is either idempotent or has a key that depends only on
// the source, and the cluster keeps such keys for the return window. An order is replaced only after its original has
// been canceled or found absent, so no run can confirm the original of a replacement.
//
// A rejection affects one line of the source, and the run continues. Any other failure ends the run, because it says
// nothing about the line.
package reentry
