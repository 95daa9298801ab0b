// Drop moves the units of one product drop from a PostgreSQL stock table to Stockade, and takes the unsold units back.
// docs/selling/one-drop.md explains it, and "make drop" starts everything that it needs.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/router/client"
)

const usage = `Usage:
  drop give SKU UNITS NAME         Move units from the stock table to Stockade, once for each NAME.
                                   A negative number moves units back.
  drop take-back SKU               Move the available units back after the sale has ended
  drop status SKU                  Show where the units are
  drop settle SKU UNITS table      Record that staff moved units between the stock table and Stockade
  drop settle SKU UNITS external   Record that staff added or removed other units, such as lost ones

Every command is safe to repeat. It compares the two systems, and fails if they differ.
PGHOST and the other PG variables select the database. STOCKADE_OPS_URL and STOCKADE_TOKEN select the cluster.
`

const (
	commandTimeout = time.Minute
	maxUnits       = 1_000_000_000 // Stockade rejects a larger restock.
)

func main() {
	args := os.Args[1:]
	argumentCounts := map[string]int{"give": 4, "take-back": 2, "status": 2, "settle": 4}
	if len(args) == 0 || len(args) != argumentCounts[args[0]] {
		fmt.Fprint(os.Stderr, usage)
		os.Exit(2)
	}
	if err := run(args[0], args[1], args[2:]); err != nil {
		fmt.Fprintf(os.Stderr, "drop %s %s: %v\n", args[0], args[1], err)
		os.Exit(1)
	}
}

func run(command, sku string, args []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	db, err := pgx.Connect(ctx, "")
	if err != nil {
		return fmt.Errorf(`%w; set PGHOST, or start "make drop" and run ". bin/drop.env"`, err)
	}
	defer func() { _ = db.Close(ctx) }()
	urls := cmp.Or(os.Getenv("STOCKADE_OPS_URL"), "http://127.0.0.1:8401")
	stockade, err := client.NewStock(client.Config{Nodes: strings.Split(urls, ","), Token: os.Getenv("STOCKADE_TOKEN")})
	if err != nil {
		return err
	}
	defer stockade.Close()

	// The handover of a concurrent command would look like a difference. The lock ends with the connection.
	if _, err := db.Exec(ctx, `SELECT pg_advisory_lock(hashtext('drop ' || $1))`, sku); err != nil {
		return err
	}
	it := item{sku: sku, db: db, stockade: stockade}
	c, err := it.compare(ctx) // This also checks that both systems have the SKU.
	if err != nil {
		return err
	}
	var commandErr error
	if command != "status" {
		commandErr = it.change(ctx, command, args)
		c, err = it.compare(ctx)
		if err != nil {
			return cmp.Or(commandErr, err)
		}
	}
	fmt.Fprintln(os.Stdout, c.describe())
	return errors.Join(commandErr, c.check())
}

// change runs a command other than status.
func (it item) change(ctx context.Context, command string, args []string) error {
	if command == "take-back" {
		return it.takeBack(ctx)
	}
	units, err := strconv.ParseInt(args[0], 10, 64)
	if command == "settle" {
		if err != nil || args[1] != "table" && args[1] != "external" {
			return errors.New(`UNITS must be a whole number, followed by "table" or "external"`)
		}
		return it.settle(ctx, units, args[1] == "table")
	}
	if err != nil || units == 0 || units < -maxUnits || units > maxUnits {
		return fmt.Errorf("UNITS must be a whole number from -%d to %[1]d, and not 0", maxUnits)
	}
	err = it.give(ctx, args[1], units)
	if errors.Is(err, errAlreadyGiven) { // A retry must succeed.
		fmt.Fprintf(os.Stdout, "The units of %q have already been moved. To move more units, use another name.\n", args[1])
		return nil
	}
	return err
}
