package clients

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

// goRunner executes the commands of a callRunner with the Go client, in the test's own process.
type goRunner struct {
	report  func(runnerOutcome)
	clients map[int64]*client.Client
	cancels map[int64]context.CancelFunc
	running sync.WaitGroup // The goroutine of a call stops when the test's context ends, at the latest.
}

func startGoRunner(t *testing.T) *callRunner {
	r := new(callRunner)
	g := &goRunner{report: r.report, clients: make(map[int64]*client.Client), cancels: make(map[int64]context.CancelFunc)}
	r.send = func(command runnerCommand) error { return g.execute(t.Context(), command) }
	t.Cleanup(func() {
		g.running.Wait()
		for _, c := range g.clients {
			c.Close()
		}
	})
	return r
}

func (g *goRunner) execute(ctx context.Context, command runnerCommand) error {
	switch command.Do {
	case "open":
		options := command.Options
		config := client.Config{
			Nodes:           []string{options.Node},
			FixedNodes:      true,
			Token:           options.Token,
			Timeout:         time.Duration(options.TimeoutMS) * time.Millisecond,
			DisableBatching: !options.Batch,
		}
		c, err := client.New(config)
		if err != nil {
			return err
		}
		g.clients[command.Client] = c
	case "start":
		g.start(ctx, g.clients[command.Client], command.Calls)
	case "cancel":
		for _, call := range command.Calls {
			g.cancels[call.ID]()
		}
	default:
		return fmt.Errorf("unknown command %q", command.Do)
	}
	g.report(runnerOutcome{ID: command.ID})
	return nil
}

// start runs each call in its own goroutine, and returns when all of them are about to call the client.
func (g *goRunner) start(ctx context.Context, c *client.Client, calls []*runnerCall) {
	var started sync.WaitGroup
	started.Add(len(calls))
	for _, call := range calls {
		callCtx, cancel := context.WithCancel(ctx)
		g.cancels[call.ID] = cancel
		g.running.Go(func() {
			defer cancel()
			args, err := decodeGoArguments(call.With)
			started.Done()
			var response any
			if err == nil {
				response, err = invokeGoClient(callCtx, c, call, args)
			}
			outcome := runnerOutcome{ID: call.ID}
			if err == nil {
				outcome.Response, err = json.Marshal(response)
			}
			outcome.Error = describeGoError(err)
			g.report(outcome)
		})
	}
	started.Wait()
}

// goArguments holds the arguments of any call.
type goArguments struct {
	api.ReserveRequest
	ID, Key      string
	IfMatch      string `json:"if_match"`
	LimitGroup   string `json:"limit_group"`
	AllowSoldOut bool   `json:"allow_sold_out"`
}

func decodeGoArguments(fields callFields) (args goArguments, err error) {
	text, err := json.Marshal(fields)
	if err != nil {
		return args, err
	}
	err = json.Unmarshal(text, &args)
	if args.BuyerID == "$unencodable" {
		args.BuyerID = "\xff"
	}
	return args, err
}

func invokeGoClient(ctx context.Context, c *client.Client, call *runnerCall, args goArguments) (any, error) {
	if call.TimeoutMS > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(call.TimeoutMS)*time.Millisecond)
		defer cancel()
	}
	revision, _ := strconv.ParseInt(strings.Trim(args.IfMatch, `"`), 10, 64) // It is 0 without If-Match.
	switch call.Method {
	case "reserve":
		return c.Reserve(ctx, args.Key, args.ReserveRequest)
	case "confirm":
		if args.IfMatch == "" {
			return c.Confirm(ctx, args.ID, args.Lines...)
		}
		return c.ConfirmRevision(ctx, args.ID, revision, args.Lines...)
	case "cancel":
		return c.Cancel(ctx, args.ID)
	case "extend":
		return c.Extend(ctx, args.ID, time.Duration(args.TTLSeconds)*time.Second)
	case "change":
		return c.Change(ctx, args.Key, args.ID, revision, api.ChangeRequest{Lines: args.Lines, BuyerID: args.BuyerID})
	case "ship":
		return c.Ship(ctx, args.Key, args.ID, args.Lines...)
	case "return":
		return c.Return(ctx, args.Key, args.ID, args.Lines...)
	case "availability":
		return c.AvailabilityFor(ctx, args.SKU, args.BuyerID)
	case "create_purchase_token":
		return c.PurchaseTokenAs(ctx, api.PurchaseTokenRequest{
			SKU: args.SKU, LimitGroup: args.LimitGroup, BuyerID: args.BuyerID, AllowSoldOut: args.AllowSoldOut,
		})
	}
	return nil, errUnsupportedCall
}

func describeGoError(err error) *runnerError {
	if err == nil {
		return nil
	}
	e, ok := errors.AsType[*client.Error](err)
	if !ok {
		return &runnerError{Message: err.Error()}
	}
	return &runnerError{
		Message:   e.Error(),
		Problem:   e.Problem,
		Unknown:   e.Unknown,
		Key:       e.Key,
		RequestID: e.RequestID,
		Attempts:  e.Attempts,
	}
}
