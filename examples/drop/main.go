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
  drop give SKU UNITS NAME   Move units from the stock table to Stockade, once for each NAME of a drop
  drop take-back SKU         Move the available units back after the sale has ended
  drop status SKU            Show where the units are

Every command is safe to repeat. PGHOST and the other PG variables select the database.
STOCKADE_OPS_URL and STOCKADE_TOKEN select the cluster.
`

const (
	commandTimeout = time.Minute
	maxUnits       = 1_000_000_000 // Stockade rejects a larger restock.
)

func main() {
	args := os.Args[1:]
	argumentCounts := map[string]int{"give": 4, "take-back": 2, "status": 2}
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

	it := item{sku: sku, db: db, stockade: stockade}
	status, err := it.status(ctx) // This also checks that both systems have the SKU.
	if err != nil {
		return err
	}
	switch command {
	case "status":
		fmt.Fprintln(os.Stdout, status)
		return nil
	case "give":
		units, parseErr := strconv.ParseInt(args[0], 10, 64)
		if parseErr != nil || units < 1 || units > maxUnits {
			return fmt.Errorf("UNITS must be a whole number from 1 to %d", maxUnits)
		}
		err = it.give(ctx, args[1], units)
		if errors.Is(err, errAlreadyGiven) { // A retry must succeed.
			fmt.Fprintf(os.Stdout, "Drop %q has already received its units, so it gets no more. To give more units, use another name.\n", args[1])
			err = nil
		}
	case "take-back":
		err = it.takeBack(ctx)
	}
	if err != nil {
		return err
	}
	status, err = it.status(ctx)
	if err == nil {
		fmt.Fprintln(os.Stdout, status)
	}
	return err
}

// status describes where the units of the SKU are.
func (it item) status(ctx context.Context) (string, error) {
	var inTable int64
	var isPending bool
	err := it.db.QueryRow(ctx, `SELECT quantity, EXISTS (SELECT FROM handovers WHERE sku = $1 AND state = 'pending')
		FROM stock WHERE sku = $1`, it.sku).Scan(&inTable, &isPending)
	if errors.Is(err, pgx.ErrNoRows) {
		return "", errors.New("the stock table has no such SKU; check the spelling")
	}
	if err != nil {
		return "", err
	}
	sku, err := it.stockade.SKU(ctx, it.sku)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("%s: %d in the table; in Stockade %d available, %d reserved, %d committed",
		it.sku, inTable, sku.Available+sku.InTransit, sku.Reserved, sku.Committed)
	if isPending {
		text += "\nA handover is unfinished. Run the interrupted command again."
	}
	if sku.Reserved > 0 && hasSaleEnded(sku) {
		text += "\nSome buyers can still pay. Run take-back again when their reservations have ended."
	}
	return text, nil
}
