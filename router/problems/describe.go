package problems

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// Error is an error that maps directly to a problem with the given code.
type Error struct {
	Code   string
	Detail string // The summary. Describe capitalizes it and adds the final period.
	Advice string // The API's advice, which only the problem's detail has. It starts with its separator, such as ". ".
}

// Error implements error.
func (e *Error) Error() string { return e.Detail + e.Advice }

// StockFileError is the error for a stock file that was rejected as a whole. Reading describes how the file was
// interpreted up to the error.
type StockFileError struct {
	Cause   error
	Reading *api.ImportReading
}

// Error implements error.
func (e *StockFileError) Error() string { return e.Cause.Error() }

// These constants keep a problem from growing with the parts of the request that it repeats.
const (
	maxDetailBytes   = 2000
	maxLocationBytes = 120 // The limit applies to a JSON Pointer, and to the name of a parameter or a column.
	maxListedErrors  = 32
)

// shorten cuts a text that has more than limit bytes, and marks the cut with an ellipsis.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}

// Origin describes the request that caused an error. It determines the wording of the problem.
type Origin struct {
	IDSalt           allocator.IDSalt // IDSalt formats the cluster's reservation IDs.
	Op               string           // The operation's name in the OpenAPI document.
	BatchItemPointer string           // The JSON Pointer of the batch item, or "" for the whole body.
	SafeToRetry      bool             // A retry cannot apply the request twice.
	WantsSummary     bool             // The problem is for the admin port.

	IsFileRow    bool           // The error rejects one row of an import.
	CreateOnly   bool           // The request has If-None-Match: *.
	ReturnFrom   api.ReturnFrom // The from field of a return.
	IsWholeOrder bool           // The action on a reservation has no lines.
}

// Describe converts an error into the problem that the API returns. The code Internal indicates a bug, which the
// caller must log.
func Describe(err error, o Origin) *api.Problem {
	if r, ok := errors.AsType[*router.Rejection](err); ok { // This is by far the most frequent error in a flash sale.
		return rejectionProblem(r, o)
	}
	p := describeNonRejection(err, o)
	if !o.WantsSummary {
		p.Summary = ""
	}
	return p
}

// describeNonRejection implements Describe for every error that is not a shard's rejection. An import or a bulk change
// can describe an error for each SKU, so it avoids errors.As, which allocates for every type that it tries.
func describeNonRejection(err error, o Origin) *api.Problem {
	if e, ok := errors.AsType[*StockFileError](err); ok {
		p := describeNonRejection(e.Cause, o)
		p.Reading = e.Reading
		return p
	}
	if e, ok := errors.AsType[*router.Invalid](err); ok {
		return invalidRequestProblem(e.Errors, o)
	}
	if e, ok := errors.AsType[*router.Objected](err); ok {
		return ForObjections(e.Objections)
	}
	if e, ok := errors.AsType[*router.Unavailable](err); ok {
		return unavailableProblem(e)
	}
	if e, ok := errors.AsType[*router.UnknownOutcome](err); ok {
		return unknownOutcomeProblem(e, o)
	}
	if id, ok := errors.AsType[router.MalformedReservationID](err); ok {
		return unknownReservationIDProblem(id, o.BatchItemPointer)
	}
	if e, ok := errors.AsType[router.NoShipmentsReported](err); ok {
		return unknownShipmentsProblem(e, o)
	}
	if e, ok := errors.AsType[*UncheckedDraws](err); ok {
		return uncheckedDrawsProblem(e)
	}
	if e, ok := errors.AsType[*router.EventGap](err); ok {
		return eventGapProblem(e)
	}
	if coded := asCodedError(err); coded != nil {
		return codedProblem(coded)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return unknownOutcomeProblem(nil, o)
	}
	return NewInternalError()
}

// codedProblem returns the problem for an Error.
func codedProblem(e *Error) *api.Problem {
	p := New(e.Code, strings.ToUpper(e.Detail[:1])+e.Detail[1:]+".")
	if e.Advice != "" {
		p.Detail = shorten(strings.TrimSuffix(p.Summary, ".")+e.Advice+".", maxDetailBytes)
	}
	return p
}

// asCodedError converts an error whose problem has only a code and a detail. It returns nil for any other error.
func asCodedError(err error) *Error {
	if e, ok := errors.AsType[*plan.DroppedRules](err); ok {
		const advice = ". Use PATCH to update individual fields. To replace the whole policy anyway, send If-Match with the ETag or *"
		if e.OpensSale {
			return &Error{Code: SaleStartWouldBeRemoved, Detail: e.Detail, Advice: advice}
		}
		return &Error{Code: RulesWouldBeRemoved, Detail: e.Detail, Advice: advice}
	}
	if e, ok := errors.AsType[*plan.NoEffectOnBundle](err); ok {
		return &Error{Code: allocator.CodeSKUHasComponents.String(), Detail: e.Error()}
	}
	if e, ok := errors.AsType[router.ReopenedDuringDeletion](err); ok {
		advice := ". The deletion has paused the SKU. Resume it, or delete it again"
		return &Error{Code: allocator.CodePreconditionFailed.String(), Detail: e.Error() + advice}
	}
	if e, ok := errors.AsType[router.NotFinalized](err); ok {
		return &Error{Code: NotReady, Detail: e.Error() + `. Nothing was changed. Retry after "stockade cluster upgrade"`}
	}
	if e, ok := errors.AsType[router.UndoneDelivery](err); ok {
		advice := ". Nothing was changed. To add the units, import the corrected delivery under the same reference"
		return &Error{Code: allocator.CodeKeyReused.String(), Detail: e.Error() + advice}
	}
	if e, ok := errors.AsType[*router.ComponentInUse](err); ok {
		advice := ". Delete SKU " + string(e.Bundle) + " first, or remove this SKU from its components"
		return &Error{Code: SKUIsComponent, Detail: e.Error() + advice}
	}
	if e, ok := errors.AsType[*clusterconfig.RejectedError](err); ok {
		if e.NotFound {
			return &Error{Code: NodeOrShardNotFound, Detail: e.Reason}
		}
		return &Error{Code: ClusterChangeRejected, Detail: e.Reason}
	}
	coded, _ := errors.AsType[*Error](err)
	return coded
}

// unknownShipmentsProblem describes the first count of a SKU that has sales.
func unknownShipmentsProblem(err router.NoShipmentsReported, o Origin) *api.Problem {
	cause := "Cannot apply the count: " + err.Error() + ". "
	if o.Op == "import_skus" {
		p := New(ShipmentsNeverReported, cause+"State which orders had left the warehouse when you counted: "+
			"none, those paid before a time, or all.")
		p.Hint = api.NewHint("shipped", "none", "TIME", "all")
		return p
	}
	return New(ShipmentsNeverReported, cause+"Mark only the orders as shipped that had left when you counted, and date "+
		"that shipment before the count. If none had left, use a time before the first sale. "+
		"Then repeat the count with the time at which you counted.")
}

// eventGapProblem describes a cursor whose events are no longer retained.
func eventGapProblem(gap *router.EventGap) *api.Problem {
	p := New(EventsCompacted, "Some events after this cursor are no longer retained.")
	p.RecoveryCursor = gap.RecoveryCursor
	return withAdvice(p, "Restart the stream with recovery_cursor as after, to get the remaining events and then a snapshot of the current state.")
}

// New returns a problem with the given code and summary, and with the status, title and kind of that code. Its detail
// equals its summary.
func New(code, summary string) *api.Problem {
	def := byCode[code]
	summary = shorten(summary, maxDetailBytes)
	return &api.Problem{
		Type:      def.typeURI,
		Title:     def.Title,
		Status:    def.Status,
		Summary:   summary,
		Detail:    summary,
		Code:      def.Code,
		Retryable: def.Retryable,
		Kind:      def.kind,
	}
}

// NewInternalError returns the problem for a request that has hit a bug.
func NewInternalError() *api.Problem {
	p := New(Internal, "The request hit a bug in Stockade and may or may not have been applied.")
	return withAdvice(p, "The server log has an entry with this Request-Id.")
}

// invalidRequestProblem returns the problem for validation errors. For a batch item, it prefixes the errors'
// pointers with that of the item, so that they refer to the whole body. The detail has the API's names for the fields,
// and the summary has their labels.
func invalidRequestProblem(errs []api.FieldError, o Origin) *api.Problem {
	detail := "The request has " + strconv.Itoa(len(errs)) + " errors. Fix the fields listed in errors and retry."
	errs = errs[:min(len(errs), maxListedErrors)]
	for i := range errs {
		e := &errs[i]
		if e.Pointer != nil {
			e.Pointer = new(shorten(o.BatchItemPointer+*e.Pointer, maxLocationBytes))
		}
		e.Parameter = shorten(e.Parameter, maxLocationBytes)
		e.Column = shorten(e.Column, maxLocationBytes)
		e.Detail = shorten(e.Detail, maxDetailBytes)
	}
	if len(errs) == 1 {
		detail = formatFieldError(errs[0])
	}
	p := New(InvalidRequest, detail)
	p.Errors = errs
	p.Hint = mergeHints(errs)
	if o.WantsSummary {
		p.Summary = summarizeFieldErrors(errs, o.IsFileRow)
	}
	return p
}

// mergeHints returns a hint with the options of all errors. It returns nil if no error has a hint.
func mergeHints(errs []api.FieldError) *api.Hint {
	var options []api.HintOption
	for _, e := range errs {
		if e.Hint != nil {
			options = append(options, e.Hint.Options...)
		}
	}
	if options == nil {
		return nil
	}
	return &api.Hint{Options: options}
}

// unknownReservationIDProblem returns the problem for a reservation ID that this cluster has not issued. The problem
// has an errors field, by which clients distinguish it from the problem for a purged reservation.
func unknownReservationIDProblem(id router.MalformedReservationID, itemPointer string) *api.Problem {
	const reason = "is mistyped or belongs to another cluster"
	p := New(allocator.CodeReservationNotFound.String(), "No reservation has the ID "+strconv.Quote(string(id))+". The ID "+reason+".")
	p.Kind = api.KindInvalid
	p.Errors = []api.FieldError{{Parameter: "id", Detail: reason}}
	if itemPointer != "" {
		p.Errors[0] = api.FieldAt(itemPointer+"/id", reason)
	}
	return p
}

// formatFieldError returns a field error as a full sentence.
func formatFieldError(e api.FieldError) string { return errorLocation(e) + " " + e.Detail + "." }

// errorLocation names the header, parameter, column or field of an error, for use at the start of a sentence.
func errorLocation(e api.FieldError) string {
	switch {
	case e.Header != "":
		return "The header " + e.Header
	case e.Parameter != "":
		return "The parameter " + e.Parameter
	case e.Column != "":
		return "Column " + e.Column
	case e.Pointer != nil && *e.Pointer != "":
		return *e.Pointer
	default:
		return "The body"
	}
}

// errInternalCode stands for a rejection whose code is internal to the cluster.
var errInternalCode = errors.New("a shard has returned an internal result code")

// hasNoneLeft reports whether not even one unit is available to a rejected request. For a line with alternatives,
// Available describes only one of the SKUs.
func hasNoneLeft(r *router.Rejection) bool {
	return r.Requested == 1 || (r.Available == 0 && len(r.AnyOf) == 0)
}

// rejectionProblem returns the problem for a command that a shard has rejected.
func rejectionProblem(r *router.Rejection, o Origin) *api.Problem {
	if int(r.Code) >= len(byResultCode) || byResultCode[r.Code] == nil { // An internal code must never reach the API.
		return Describe(errInternalCode, o)
	}
	def := byResultCode[r.Code]
	p := New(def.Code, "")
	p.Hint = def.hintByOp[o.Op]
	situationAdvice := adviceForSituation(r, o)
	advice := cmp.Or(situationAdvice, def.adviceFor(o.Op, hasNoneLeft(r)))
	p.Detail = expandTemplate(def.detailTemplateByOp[o.Op], r, o.IDSalt, p)
	if p.Detail == "" {
		p.Detail = cmp.Or(expandTemplate(def.detailTemplate, r, o.IDSalt, p), def.fallbackDetail, def.What) + " " + advice
	} else if situationAdvice != "" {
		p.Detail += " " + situationAdvice
	}
	if r.Code == allocator.CodeLinesExceedReservation && o.IsWholeOrder {
		p.Detail = cmp.Or(noShipmentDetailByOp[o.Op], p.Detail)
	}
	if r.Code == allocator.CodeReservationExpired && o.Op == "return" {
		p.Status = http.StatusConflict
	}
	if field := def.fieldPointer; field != "" {
		if r.Code == allocator.CodeLinesExceedReservation && o.Op == "exchange" {
			field = "/instead_of"
		}
		p.Errors = []api.FieldError{api.FieldAt(o.BatchItemPointer+field, p.Detail)}
	}
	if len(r.DifferingFields) > 0 {
		p.Detail = "The original request with this key differs in " + strings.ReplaceAll(strings.Join(r.DifferingFields, " and "), "/", "") + ". " + p.Detail
	}
	if len(r.AnyOf) > 0 {
		p.Detail = "None of the SKUs " + strings.Join(r.AnyOf, ", ") + " could be reserved. " + advice
	}
	if r.LineAllowedSplit && r.Code == allocator.CodeInsufficientStock {
		p.Detail = "The SKUs " + strings.Join(r.AnyOf, ", ") + " do not have enough stock between them. " + advice
	}
	if r.SaleEndedAt != 0 || r.SaleOpensAt != 0 {
		p.Detail = closedSaleDetail(r, o.Op)
	}
	if r.Turn != 0 {
		p.OpensAt = api.Time(r.Turn)
		p.Detail = turnDetail(r, o.Op)
	}
	if r.BadTokenSignature {
		p.Detail = badTokenSignatureDetail
	}
	if r.TokenGroup != "" {
		p.Detail = "The purchase token is for the limit group " + strconv.Quote(r.TokenGroup) + ", but SKU " + string(r.SKU) +
			" is not in that group. Check the limit_group of the SKU and of the request that creates the token."
	}
	if r.MaySucceedAfterResume && r.Code != allocator.CodeSKUPaused {
		p.Detail += " A paused alternative may have enough units once its sales resume."
	}
	if len(r.NotRestocked) > 0 {
		p.Detail = "The return was recorded, but its units were not added to these SKUs: " +
			strings.Join(r.NotRestocked, ", ") + ". The first of them was rejected with " + r.Code.String() + ". " +
			rejectedRestockAdvice
	}
	addDifferingFieldsAndShortages(r, o, p)
	p.Kind = rejectionKind(r, def)
	if o.WantsSummary {
		summarizeRejection(r, o, p)
	}
	return p
}

// closedSaleDetail returns the detail for a request that came after the end of a sale, or before its start.
func closedSaleDetail(r *router.Rejection, op string) string {
	subject := "The sale of SKU " + string(r.SKU)
	if r.SaleEndedAt != 0 {
		return subject + " has ended. It closed at " + api.Time(r.SaleEndedAt).String() + ", so do not retry."
	}
	advice := "Retry after it opens."
	if op == "change" || op == "exchange" { // The shard stores the rejection under the key.
		advice = "Retry after it opens, with a new Idempotency-Key."
	}
	return subject + " has not started. It opens at " + api.Time(r.SaleOpensAt).String() + ". " + advice
}

// turnDetail returns the detail for a request that came before its buyer's turn in a draw.
func turnDetail(r *router.Rejection, op string) string {
	advice := awaitTurnAdvice
	if op == "change" || op == "exchange" { // The shard stores the rejection under the key.
		advice = awaitTurnWithNewKeyAdvice
	}
	return "SKU " + string(r.SKU) + " is sold in a draw, and this buyer's turn is at " + api.Time(r.Turn).String() + ". " + advice
}

// rejectionKind returns the kind of a rejection, which is usually that of its code.
func rejectionKind(r *router.Rejection, def *definition) api.ProblemKind {
	switch {
	case len(r.NotRestocked) > 0: // The fault is in restock_sku, and not in the order.
		return api.KindInvalid
	case r.BadTokenSignature: // The token may be valid in another cluster.
		return api.KindInvalid
	case r.TokenGroup != "": // A mistyped group in the shop's configuration would otherwise end every order.
		return api.KindInvalid
	case r.Replayed && r.Code == allocator.CodeSKUPaused: // No retry with this key can succeed.
		return api.KindRejected
	case r.MaySucceedAfterResume:
		return api.KindTemporary
	}
	return def.kind
}

// addDifferingFieldsAndShortages copies a rejection's lists of differing fields and of shortages into the problem.
func addDifferingFieldsAndShortages(r *router.Rejection, o Origin, p *api.Problem) {
	for _, field := range r.DifferingFields {
		p.Errors = append(p.Errors, api.FieldAt(o.BatchItemPointer+field, "differs from the original request with this key"))
	}
	for _, s := range r.Shortages {
		shortage := api.Shortage{SKU: string(s.SKU), Requested: int64(s.Requested), Available: int64(s.Available)}
		p.Shortages = append(p.Shortages, shortage)
	}
}

// expandTemplate replaces placeholders such as {sku} with the rejection's values, and also sets the corresponding
// fields of p. It returns "" if the rejection lacks one of the values.
func expandTemplate(template string, r *router.Rejection, ids allocator.IDSalt, p *api.Problem) string {
	if template == "" {
		return ""
	}
	filled := make([]byte, 0, 256) // With a constant size, the buffer stays on the stack.
	for {
		before, rest, more := strings.Cut(template, "{")
		filled = append(filled, before...)
		if !more {
			return string(filled)
		}
		name, after, _ := strings.Cut(rest, "}")
		value := placeholderValue(name, r, ids, p)
		if value == "" {
			return ""
		}
		filled = append(filled, value...)
		template = after
	}
}

// placeholderValue returns the rejection's value for a placeholder, and sets the corresponding field of p. It
// returns "" if the rejection lacks that value.
func placeholderValue(name string, r *router.Rejection, ids allocator.IDSalt, p *api.Problem) string {
	if r.SKU != "" { // A rejection without a SKU has no quantities either.
		switch name {
		case "sku":
			p.SKU = string(r.SKU)
			return p.SKU
		case "requested":
			return setQuantityField(&p.Requested, r.Requested, r.Code)
		case "available":
			return setQuantityField(&p.Available, r.Available, r.Code)
		case "limit":
			return setQuantityField(&p.Limit, r.Limit, r.Code)
		}
	}
	if r.Reservation.ID != (allocator.ReservationID{}) {
		switch name {
		case "reservation":
			view := router.ReservationDocument(ids, &r.Reservation)
			if r.Reservation.Created != 0 { // A receipt has no times, and is not a complete reservation.
				p.Reservation = &view
			}
			return view.ID
		case "status":
			return r.Reservation.Status.String()
		case "ended":
			return api.Time(r.Reservation.Ended).String()
		case "expires":
			return api.Time(r.Reservation.Expires).String()
		}
	}
	return ""
}

// setQuantityField stores a rejection's quantity in a field of a problem, and returns the quantity as text.
func setQuantityField(to **int64, q allocator.Quantity, code allocator.Code) string {
	n := int64(q)
	if code == allocator.CodeTTLLimitExceeded {
		n /= 1000 // The ledger uses milliseconds, and the API uses seconds.
	}
	*to = &n
	return strconv.FormatInt(n, 10)
}

// unavailableProblem returns the problem for a request that was not applied, because a shard was unavailable or a
// queue was full.
func unavailableProblem(u *router.Unavailable) *api.Problem {
	shard := int(u.Shard)
	where := "Shard " + strconv.Itoa(shard)
	code, detail := ShardUnavailable, where+" is unavailable"+SinceSuffix(u.Since)+": "+u.Reason.Explanation()
	switch {
	case u.RejectedByRouter && u.Reason == shardrpc.ReasonDeadline:
		code, detail = DeadlineExceeded, "The request timed out before it was sent to a shard"
	case u.RejectedByRouter && u.TooManyWaitingRequests:
		code, detail = Overloaded, "Too many requests with wait_ms are queued on this node"
	case u.RejectedByRouter:
		code, detail = Overloaded, "Too many requests are in progress on this node"
	case u.Reason == shardrpc.ReasonInvalid:
		return NewInternalError()
	case u.Reason == shardrpc.ReasonOverloaded:
		code, detail = Overloaded, "Too many requests are queued for shard "+strconv.Itoa(shard)
	case u.Reason == shardrpc.ReasonMemoryFull:
		code, detail = MemoryFull, "The nodes of shard "+strconv.Itoa(shard)+" have too little memory left to store more data"
	case u.Reason == shardrpc.ReasonStockUnreachable:
		code, detail = StockUnreachable, where+" may have the remaining units, but is unreachable"+SinceSuffix(u.Since)
	}
	remedy, advice := "Retry later", ""
	if len(u.UnreachableNodes) > 0 {
		detail += ". Unreachable nodes: " + strings.Join(u.UnreachableNodes, ", ")
		remedy = "Retry after an operator has started these nodes"
		advice = "If they are permanently lost, see stockade cluster recover --help."
	}
	p := withAdvice(New(code, detail+". Nothing was changed. "+remedy+"."), advice)
	if !u.RejectedByRouter {
		p.Shard, p.Since = &shard, api.TimeOf(u.Since)
	}
	return p
}

// SinceSuffix returns " (since TIME)" for the end of an error detail. It returns "" if t is zero.
func SinceSuffix(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " (since " + api.TimeOf(t).String() + ")"
}

// unknownOutcomeProblem returns the problem for a request that may or may not have been applied. u is nil if the
// request timed out and its shard is unknown.
func unknownOutcomeProblem(u *router.UnknownOutcome, o Origin) *api.Problem {
	advice := "Send the same request again, with the same Idempotency-Key if it had one, until you get a different response."
	if !o.SafeToRetry {
		advice = "The request had no Idempotency-Key, so a retry may apply it twice."
	}
	if u == nil {
		return withAdvice(New(UnknownOutcome, "The request timed out and may or may not have been applied."), advice)
	}
	shard := int(u.Shard)
	p := New(UnknownOutcome, "The request was sent to shard "+strconv.Itoa(shard)+", but no result arrived, so it may or may not have been applied.")
	p.Shard = &shard
	return withAdvice(p, advice)
}
