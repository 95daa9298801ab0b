package ordercmd

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/client"
)

// NewReservationCommand returns the "stockade reservation" command with its subcommands.
func NewReservationCommand() *cobra.Command {
	group := &cobra.Command{
		Use:     "reservation",
		Short:   "Find orders and reservations, or record shipments and returns",
		GroupID: "use",
		Long: `Find and show a reservation, or record its shipments and returns by hand.

Shipments and returns go to the data port of a node, and need a token that may
sell. The commands get the addresses of the data ports from the admin API. A
token with a SKU prefix may not read them there, so pass --target with such a token.`,
		Example: `  stockade reservation find --reference W-10023
  stockade reservation get "$id"
  stockade reservation ship "$id" --all`,
	}
	group.AddCommand(
		newReservationFindCommand(), newReservationGetCommand(), newReservationShipCommand(),
		newReservationCancelShipmentCommand(), newReservationReturnCommand(),
	)
	return group
}

func reservationPath(id string) string { return "/v1/reservations/" + url.PathEscape(id) }

func newReservationGetCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:        "get ID",
		SuggestFor: []string{"show", "describe"},
		Short:      "Show a reservation and its lines",
		Args:       cobra.ExactArgs(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return cli.FetchAndPrint(cmd, admin.Request{Method: http.MethodGet, Path: reservationPath(args[0])}, showReservation)
	}
	return cmd
}

func newReservationShipCommand() *cobra.Command {
	var body api.ShipRequest
	cmd := &cobra.Command{
		Use:     "ship ID [SKU=UNITS...]",
		Short:   "Record that units of an order have shipped",
		Long:    `Record that units of a confirmed reservation have left the warehouse.`,
		Example: `  stockade reservation ship "$id" lamp=1 bulb=2`,
	}
	cli.AddMovementTimeFlag(cmd, &body.HappenedAt, "happened-at", "when the units were shipped, in RFC 3339 format (default: now)")
	return withOrderAction(cmd, "ship all remaining units", func(lines []api.Line) (any, error) {
		body.Lines = lines
		return body, nil
	})
}

func newReservationCancelShipmentCommand() *cobra.Command {
	var body api.CancelShipmentRequest
	cmd := &cobra.Command{
		Use:   "cancel-shipment ID [SKU=UNITS...]",
		Short: "Take back a shipment, and keep the order sold",
		Long: `Take back a shipment. The units count as on hand and unshipped again. They stay
sold to the buyer, so they do not become available.

The flag --happened-at is required, because Stockade compares the time with the
times of inventory counts:

  - If the shipment never left, pass the time that was recorded for it.
  - If the shipment came back, pass the time of its arrival.`,
		Example: `  stockade reservation cancel-shipment "$id" --all \
    --happened-at 2026-11-27T18:00:00+01:00`,
	}
	cli.AddMovementTimeFlag(cmd, &body.HappenedAt, "happened-at", "since when the units are in the warehouse, in RFC 3339 format")
	return withOrderAction(cmd, "take back all shipped units that were not returned", func(lines []api.Line) (any, error) {
		if body.HappenedAt == 0 {
			return nil, cli.UsageErrorf(cmd, "--happened-at is required: pass the time of a shipment that never left, "+
				"or the arrival time of a shipment that came back")
		}
		body.Lines = lines
		return body, nil
	})
}

func newReservationReturnCommand() *cobra.Command {
	var body api.ReturnRequest
	cmd := &cobra.Command{
		Use:   "return ID [SKU=UNITS...]",
		Short: "Record that units of an order were returned",
		Long: `Record that units of a confirmed reservation were returned. The units are no longer
sold, and become available again. This cannot be undone.

Pass --from shipped for goods that came back, and --from unshipped for goods that
never left. With --from, --all takes only the units of that kind, and warns if
others stay sold.

A return of shipped units fails until their shipment is recorded. You can then
repeat the command with the same --idempotency-key.

With --restock-sku, the shipped units of one line go into the stock of another SKU,
such as another location. This requires --happened-at. Pass the same time in a retry.`,
		Example: `  stockade reservation return "$id" lamp=1 --from shipped \
    --disposition write_off
  stockade reservation return "$id" --all --from unshipped
  stockade reservation return "$id" hat:leeds=1 --restock-sku hat:york \
    --happened-at 2026-11-30T09:00:00+01:00`,
	}
	f := cmd.Flags()
	from := f.String("from", "", "whether the units had shipped, `shipped|unshipped`; required once units have shipped")
	disposition := f.String("disposition", "", "what happens to the units, `resell|write_off` (default: resell)")
	restockSKU := f.String("restock-sku", "", "`SKU` that receives the units; implies --from shipped, requires --happened-at")
	cli.AddMovementTimeFlag(cmd, &body.HappenedAt, "happened-at", "when the units came back, in RFC 3339 format (default: now)")
	cmd = withOrderAction(cmd, "return all remaining units", func(lines []api.Line) (any, error) {
		body.Lines = lines
		body.From = api.ReturnFrom(*from)
		body.Disposition = api.Disposition(*disposition)
		if *restockSKU == "" {
			return body, nil
		}
		if len(lines) != 1 {
			return nil, cli.UsageErrorf(cmd, "--restock-sku requires exactly one SKU=UNITS argument")
		}
		if body.HappenedAt == 0 {
			return nil, cli.UsageErrorf(cmd, "--restock-sku requires --happened-at")
		}
		body.Lines[0].RestockSKU = *restockSKU
		body.From = cmp.Or(body.From, api.FromShipped)
		return body, nil
	})
	return cli.MarkDestructive(cmd)
}

// withOrderAction completes a command that posts to the reservation endpoint of the same name. buildBody receives the
// lines of the command line, or nil for --all. Omitting the lines is an error without --all, so that a forgotten
// argument does not affect the whole order.
func withOrderAction(cmd *cobra.Command, allUsage string, buildBody func([]api.Line) (any, error)) *cobra.Command {
	var key string
	cli.AddIdempotencyKeyFlag(cli.WithAPIFlags(cmd), &key)
	all := cmd.Flags().Bool("all", false, allUsage)
	targets := cmd.Flags().StringSlice("target", nil,
		"data port of a node, as `HOST:PORT` (repeatable; default: all nodes of the cluster)")
	cli.MarkFlagsDestructive(cli.MarkDestructive(cmd), "all")
	cmd.Args = cobra.MinimumNArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		lines, err := parseLineArguments(cmd, args[1:])
		if err != nil {
			return err
		}
		if *all == (len(lines) > 0) {
			return cli.UsageErrorf(cmd, "pass either SKU=UNITS arguments or --all")
		}
		for _, target := range *targets {
			if _, _, err := net.SplitHostPort(target); err != nil || strings.Contains(target, "/") {
				return cli.UsageErrorf(cmd, "invalid value %q for --target: must be HOST:PORT", target)
			}
		}
		body, err := buildBody(lines)
		if err != nil {
			return err
		}
		check := checkOrderAction(cmd, *targets, args[0], body, lines)
		var outcome cli.ChangeOutcome
		request := admin.Request{
			Method: http.MethodPost, Path: reservationPath(args[0]) + "/" + cmd.Name(),
			Header: map[string]string{"Idempotency-Key": cmp.Or(key, client.NewKey())}, Body: body, OnSuccess: outcome.ReadHeader,
		}
		send := func(cmd *cobra.Command, r admin.Request) ([]byte, error) { return cli.CallDataPort(cmd, *targets, r) }
		err = cli.SendChange(cmd, send, request, func(w io.Writer, r *api.Reservation) {
			// Only a read says which lines are goods. The action has succeeded even if that read fails.
			if current, err := readOrder(cmd, *targets, r.ID); err == nil {
				r.Untracked = current.Untracked
			} else {
				r.Unshipped = nil
			}
			showReservation(w, r)
			if check.isUnchanged(r) {
				fmt.Fprint(w, "\nNothing was changed, because the order had no units to which this command applies.\n")
			} else if check.lastCount != nil {
				fmt.Fprintf(w, "\n%s\n", cli.DescribeLastCount(check.lastCount))
			}
		})
		if outcome.IsReplay { // The first attempt may have preceded the count.
			return err
		}
		return check.includedInCount.ReportOnSuccess(cmd, err)
	}
	return cmd
}

// readOrder reads an order from a data port.
func readOrder(cmd *cobra.Command, targets []string, id string) (order api.Reservation, err error) {
	body, err := cli.CallDataPort(cmd, targets, admin.Request{Method: http.MethodGet, Path: reservationPath(id)})
	if err == nil {
		err = cli.DecodeResponse(body, &order)
	}
	return order, err
}

// parseLineArguments converts arguments such as "lamp=2" to lines.
func parseLineArguments(cmd *cobra.Command, args []string) (lines []api.Line, err error) {
	for _, arg := range args {
		sku, units, ok := cli.ParseSKUAndUnits(arg)
		if !ok || units < 1 {
			return nil, cli.UsageErrorf(cmd, "invalid argument %q: must be a SKU and a positive number of units, such as lamp=2", arg)
		}
		lines = append(lines, api.Line{SKU: sku, Quantity: units})
	}
	return lines, nil
}

// showReservation prints a reservation, with a row for each of its lines.
func showReservation(w io.Writer, r *api.Reservation) {
	fmt.Fprintf(w, "reservation\t%s\n", r.ID)
	fmt.Fprintf(w, "status\t%s\n", r.Status)
	if r.Status == api.StatusConfirmed {
		fmt.Fprintf(w, "fulfillment\t%s\n", cli.FormatFulfillment(r))
	}
	if r.BuyerID != "" {
		fmt.Fprintf(w, "buyer\t%q\n", r.BuyerID)
	}
	if r.Reference != "" {
		fmt.Fprintf(w, "reference\t%q\n", r.Reference)
	}
	if r.EndedAt != 0 {
		fmt.Fprintf(w, "%s at\t%s\n", r.Status, cli.FormatLocalTime(r.EndedAt))
	} else if r.ExpiresAt != 0 {
		fmt.Fprintf(w, "expires at\t%s\n", cli.FormatLocalTime(r.ExpiresAt))
	}
	shipped := cli.UnitsBySKU(r.Shipped)
	returned := cli.UnitsBySKU(r.Returned)
	backordered := cli.UnitsBySKU(r.Backordered)
	unshipped := cli.UnitsBySKU(r.Unshipped)
	cli.ShowTable(w, "SKU\tUNITS\tSHIPPED\tRETURNED\tBACKORDERED\tUNSHIPPED", r.Lines, func(l *api.Line) string {
		left := cli.NoValue
		if r.Unshipped != nil {
			left = strconv.FormatInt(unshipped[l.SKU], 10)
		}
		return fmt.Sprintf("%s\t%d\t%d\t%d\t%d\t%s", l.SKU, l.Quantity, shipped[l.SKU], returned[l.SKU], backordered[l.SKU], left)
	})
}
