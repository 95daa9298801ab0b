// Package format numbers what nodes write to disk and send each other: log entries with their
// commands, snapshots, backups, data directories, messages.
//
// One number stands for all of it. A cluster uses one format, and what is written names it. Each
// program reads all formats up to the newest that it knows. So nodes of two versions work together:
// the cluster changes to a newer format some time after all its nodes know it, and never back.
package format

import (
	"errors"
	"fmt"
)

// Version is the number of a format.
type Version uint8

// Newest is the newest format that this program knows.
//
//	1, 2  before the first release
//	3     First
//	4     receipts: what a reservation has sold outlives its record, until the time for returns is over;
//	      the first log entry of a term has a kind of its own; outcome.MemoryFull;
//	      SKUs that are not plain; shards without stock, and splits
//	5     what was done is known for as long as units can be returned; facts say when they happened;
//	      orders that lack units, and their turns; the first of a waiting list gathers units;
//	      exchanges; limits that SKUs share; the longest hold; SKUs that begin paused;
//	      all sales can be stopped
//	6     the ledger has a rules version, and the rules that ledger/rules.go lists; shard 0 stores bulk jobs;
//	      the cluster configuration stores idempotency keys and a version of the sales state
const Newest Version = 6

// First is the first format that was released. Every program reads it, so it is for processes that don't
// know which one their cluster uses.
const First Version = 3

// What some formats began, for who must not use it earlier.
const (
	Receipts Version = 4
	Facts    Version = 5
	Rules    Version = 6
)

// ErrUnknown: what was read is intact, but this program does not know its format.
var ErrUnknown = errors.New("unknown format")

// Check returns ErrUnknown with an explanation if a program that knows the formats up to newest can't
// read v.
func (v Version) Check(newest Version) error {
	switch {
	case v > newest:
		return fmt.Errorf("%w %d: the data was written by a newer version of Stockade, and this version reads formats up to %d; upgrade this node", ErrUnknown, v, newest)
	case v == 0:
		return fmt.Errorf("%w 0", ErrUnknown)
	}
	return nil
}
