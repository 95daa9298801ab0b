package client

import (
	"log/slog"

	"stockade/router/api"
)

// slip is a call that is valid, but probably does more than its caller meant. Programs may rely on its effect, so the
// client only logs a warning. The value is the message.
type slip string

const (
	slipEmptyLines slip = "stockade: the list of lines is empty, so the call applies to the whole reservation. " +
		"Skip the call if len(lines) is 0, or pass nil to select all units."
	slipEmptyCart slip = "stockade: the list of lines is empty, so Change keeps the cart. " +
		"Call Cancel to release all units, or set Lines to nil to keep them."
	slipRevisionZero slip = "stockade: ConfirmRevision got revision 0, so it confirms any revision. " +
		"Pass max(r.Revision, 1) for a reservation that you have read, or call Confirm to skip the check."
	slipSourceAsBuyer slip = "stockade: ReturnFrom takes a buyer ID, so it does not select shipped or unshipped units. " +
		"Call ReturnAs, and set From."
)

// slipInOperation identifies a warning, which each client logs only once.
type slipInOperation struct {
	slip slip
	op   api.ActionOp
}

// warnOnce logs a slip, unless the client has already logged it for this operation.
func (c *Client) warnOnce(s slip, op api.ActionOp, id string) {
	if _, isLogged := c.loggedSlips.LoadOrStore(slipInOperation{slip: s, op: op}, true); !isLogged {
		slog.Warn(string(s), "operation", string(op), "reservation", id)
	}
}

// warnOfEmptyLines logs a slip if an action has a list of lines that is empty but not nil. Such a list usually comes from
// a filter that matched nothing, but the request omits it.
func (c *Client) warnOfEmptyLines(a *api.Action) {
	if a.Lines == nil || len(a.Lines) > 0 {
		return
	}
	switch a.Op {
	case api.ActionExchange: // An exchange without lines only removes units, as its caller meant.
	case api.ActionChange:
		c.warnOnce(slipEmptyCart, a.Op, a.ID)
	default:
		c.warnOnce(slipEmptyLines, a.Op, a.ID)
	}
}
