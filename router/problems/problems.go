// Package problems defines the error responses of the HTTP API, which are called problems as in RFC 9457.
// problems.go, rejections.go and objections.go define the status and the texts of each error code. describe.go converts Go errors
// into problems, and summary.go words the summaries that problems have on the admin port.
package problems

import (
	"cmp"
	"net/http"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// These are the error codes that do not correspond to a result code of the ledger.
const (
	InvalidRequest          = "invalid-request"
	PathNotFound            = "path-not-found"
	MethodNotAllowed        = "method-not-allowed"
	CrossOrigin             = "cross-origin-refused"
	ShardUnavailable        = "shard-unavailable"
	StockUnreachable        = "stock-unreachable"
	MemoryFull              = "memory-full"
	Unauthorized            = "unauthorized"
	Forbidden               = "forbidden"
	RateLimited             = "rate-limited"
	TokenNotFound           = "token-not-found"
	NodeOrShardNotFound     = "node-not-found"
	ClusterChangeRejected   = "cluster-change-refused"
	ShipmentsNeverReported  = "shipping-unknown"
	SKUIsComponent          = "sku-is-component"
	SaleStartWouldBeRemoved = "sale-start-dropped"
	RulesWouldBeRemoved     = "rules-dropped"
	Overloaded              = "overloaded"
	DeadlineExceeded        = "deadline-exceeded"
	EventsCompacted         = "events-compacted"
	NotReady                = "not-ready"
	NotLive                 = "not-live"
	UnknownOutcome          = "outcome-unknown"
	Internal                = "internal-error"

	BackupDamaged             = "backup-damaged"
	BackupSettingsMismatch    = "backup-does-not-fit"
	ClusterNotEmpty           = "cluster-in-use"
	BackupOrRestoreIncomplete = "backup-incomplete"
)

// definition specifies the response for one error code, and its explanation. In the embedded Explanation, What
// describes the error, Done says what was changed, and Do is the advice. Done, Retry and Retryable have defaults
// (see init).
//
// The definitions are the only source of this information: the pages under /problems/, the CLI's explanations and
// the metrics all use them.
type definition struct {
	api.Explanation
	resultCode allocator.Code // The ledger's result code, if the problem is a rejection.
	typeURI    string         // The type field of the response.

	// kind is set only if it differs from the default for the status (see defaultKind).
	kind api.ProblemKind

	// detailTemplate is the template for the start of the response's detail field, which ends with Do. Its placeholders
	// are replaced with values that also become fields of the response (see placeholderValue). If detail is empty or a
	// value is unknown, What is sent instead. detailTemplateByOp has templates for the whole field, by operation.
	detailTemplate     string
	detailTemplateByOp map[string]string
	fieldPointer       string // The JSON Pointer of the invalid body field, if the code implies one.

	// What and Do cover every operation that can return the code. Where that would be irrelevant or misleading in
	// one response, fallbackDetail replaces What, and advice replaces Do. advice is keyed by operation, with anyOp
	// as the default.
	fallbackDetail string
	adviceByOp     map[string]string
	// adviceIfNoneLeftByOp takes precedence over adviceByOp if a request for fewer units cannot succeed either.
	adviceIfNoneLeftByOp map[string]string

	// These two fields word the summary on the admin port. Both have anyOp as their default. summaryTemplateByOp replaces
	// detailTemplate, if that uses the API's terms or does not fit the operation. remedyByOp has the advice that holds in
	// every interface.
	summaryTemplateByOp map[string]string
	remedyByOp          map[string]string
	specialSummary      *specialSummary // It takes precedence over both fields if it applies.

	hintByOp map[string]*api.Hint // The options that the detail refers to, by operation.
}

// specialSummary words the summary of a rejection that has a cause of its own, whichever operation meets it.
type specialSummary struct {
	appliesTo func(*router.Rejection, Origin) bool
	template  string
	remedy    string
}

// summaryFor returns the template and the remedy for the summary of a rejection.
func (p *definition) summaryFor(r *router.Rejection, o Origin) (template, remedy string) {
	if special := p.specialSummary; special != nil && special.appliesTo(r, o) {
		return special.template, special.remedy
	}
	template = cmp.Or(p.summaryTemplateByOp[o.Op], p.summaryTemplateByOp[anyOp], p.detailTemplate)
	return template, cmp.Or(p.remedyByOp[o.Op], p.remedyByOp[anyOp])
}

// anyOp is the key of the advice for operations that have no entry of their own.
const anyOp = "*"

// adviceFor returns the sentences that end the detail of a response to op. noneLeft means that not even one unit
// is available to the request.
func (p *definition) adviceFor(op string, noneLeft bool) string {
	if noneLeft {
		if advice := cmp.Or(p.adviceIfNoneLeftByOp[op], p.adviceIfNoneLeftByOp[anyOp]); advice != "" {
			return advice
		}
	}
	return cmp.Or(p.adviceByOp[op], p.adviceByOp[anyOp], p.Do)
}

// definitions lists all error codes. Rejections come first, in their order of precedence.
var definitions = slices.Concat(rejectionDefinitions, objectionDefinitions, nonRejectionDefinitions)

// byCode indexes the definitions by error code, and byResultCode by the ledger's result code. byResultCode contains nil
// for result codes that are internal to the cluster.
var (
	byCode       = make(map[string]*definition, len(definitions))
	byResultCode = make([]*definition, len(allocator.Codes()))
)

func init() {
	for i := range definitions {
		p := &definitions[i]
		if p.resultCode != allocator.CodeOK {
			p.Code = p.resultCode.String()
			byResultCode[p.resultCode] = p
		}
		byCode[p.Code] = p
		p.typeURI = "/problems/" + p.Code
		p.Done = cmp.Or(p.Done, nothingChanged)
		p.Retry = cmp.Or(p.Retry, defaultRetryAdvice(p.Status))
		p.Retryable = isTransientStatus(p.Status) && p.Code != NotLive
		p.kind = cmp.Or(p.kind, defaultKind(p.Status))
	}
}

// nothingChanged is the default for Done.
const nothingChanged = "Nothing was changed."

// isTransientStatus reports whether an HTTP status means that the same request may succeed later.
func isTransientStatus(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable || status == http.StatusGatewayTimeout
}

// defaultKind returns the kind of the codes that have none of their own.
func defaultKind(status int) api.ProblemKind {
	switch status {
	case http.StatusConflict, http.StatusGone, http.StatusPreconditionFailed:
		return api.KindRejected
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return api.KindTemporary
	case http.StatusInternalServerError, http.StatusGatewayTimeout:
		return api.KindUnknown
	}
	return api.KindInvalid
}

// defaultRetryAdvice returns the retry advice for codes that have none of their own.
func defaultRetryAdvice(status int) string {
	switch {
	case isTransientStatus(status):
		return "Yes. Wait for the time in the Retry-After header, and then send the same request with the same Idempotency-Key."
	case status == http.StatusConflict, status == http.StatusGone:
		return "Not automatically. Your application must decide what to do next."
	}
	return "No. The same request would be rejected again."
}

// nonRejectionDefinitions defines the error codes that are not rejections by the ledger.
var nonRejectionDefinitions = []definition{
	{Explanation: api.Explanation{
		Code: InvalidRequest, Status: http.StatusBadRequest,
		Title: "Invalid request",
		What:  "The body, a header, or a parameter is not valid for this endpoint. The errors field lists each problem. Each entry names a header, a parameter, or a pointer. A pointer is a JSON Pointer into the body, and is empty for the whole body.",
		Do:    "Fix the listed problems and retry. /openapi.json on the admin port describes every endpoint.",
	}},
	{Explanation: api.Explanation{
		Code: PathNotFound, Status: http.StatusNotFound,
		Title: "Path not found",
		What:  "This port has no endpoint at the requested path.",
		Do:    "Check the path and the port. The data port (8400) serves reservations and availability. The admin port (8401) serves SKU and cluster management.",
	}},
	{Explanation: api.Explanation{
		Code: ShipmentsNeverReported, Status: http.StatusConflict,
		Title: "Shipment status unknown",
		What:  "The SKU has confirmed sales from before the count, but no shipment was ever reported for it. Stockade cannot determine whether the inventory count includes the sold units.",
		Do:    "Call POST /v1/skus/SKU/ship on the admin port. Set sold_before and happened_at to the time up to which all orders had left when you counted. If none had left, use a time before the first sale. Then retry the count with counted_at. In an import, set the shipped parameter instead.",
	}},
	{Explanation: api.Explanation{
		Code: SKUIsComponent, Status: http.StatusConflict,
		Title: "SKU is a bundle component",
		What:  "The SKU cannot be deleted, because it is a component of a bundle that could then no longer be sold. The detail field names the bundle.",
		Do:    "Delete the bundle first, or remove this SKU from its components.",
	}},
	{Explanation: api.Explanation{
		Code: SaleStartWouldBeRemoved, Status: http.StatusConflict,
		Title: "Sale start time would be removed",
		What:  "PUT replaces the whole policy and resets omitted fields to their defaults. The request would remove a sale_starts_at that is in the future, or a draw that has not ended, so the sale would open for all buyers too early.",
		Do:    "Use PATCH to update individual fields. To replace the whole policy anyway, send If-Match with the SKU's ETag or *.",
	}},
	{Explanation: api.Explanation{
		Code: RulesWouldBeRemoved, Status: http.StatusConflict,
		Title: "Rules would be removed",
		What:  "PUT replaces the whole policy and resets omitted fields to their defaults. The request omits fields that the SKU has, such as a limit or the end of the sale. The detail field names them.",
		Do:    "Use PATCH to update individual fields. To replace the whole policy anyway, send If-Match with the SKU's ETag or *.",
	}},
	{kind: api.KindInvalid, Explanation: api.Explanation{
		Code: EventsCompacted, Status: http.StatusGone,
		Title: "Events no longer retained",
		What:  "Some events after this cursor are no longer retained, because the event history has reached its age or size limit. This error also occurs if the cursor is from another cluster or from before a restore.",
		Done:  "No events were returned.",
		Do:    "Restart the stream with the error's recovery_cursor as after. It sends the events that are still retained, a snapshot of the current state, and then new events.",
	}},
	{Explanation: api.Explanation{
		Code: MethodNotAllowed, Status: http.StatusMethodNotAllowed,
		Title: "Method not allowed",
		What:  "The path exists, but does not support this HTTP method.",
		Do:    "Use one of the methods in the Allow header.",
	}},
	{Explanation: api.Explanation{
		Code: CrossOrigin, Status: http.StatusForbidden,
		Title: "Cross-origin request rejected",
		What:  "A browser sent a write request on behalf of a web page from another origin, or a port without authentication got a request for a foreign host name.",
		Do:    "Call Stockade from your server, not from a web page. For a rejected host name, use localhost or an IP address, create an admin token, or start the process with --insecure.",
	}},
	{Explanation: api.Explanation{
		Code: Unauthorized, Status: http.StatusUnauthorized,
		Title: "Authentication required",
		What:  "The request has no valid API token. The Authorization header is missing, or its token is mistyped, expired, or revoked.",
		Do:    "Send the header Authorization: Bearer TOKEN. An administrator can create a token with stockade token create. A new token works on all nodes and routers within seconds.",
	}},
	{Explanation: api.Explanation{
		Code: Forbidden, Status: http.StatusForbidden,
		Title: "Permission denied",
		What:  "The API token's role does not allow this operation, or the token is restricted to SKUs with a different prefix. A node that has TLS certificates also rejects token changes and restores over plain HTTP. The detail field gives the reason.",
		Do:    "Use another token, or ask an administrator to update this one with stockade token change. /openapi.json on the admin port lists the role that each operation requires.",
	}},
	{Explanation: api.Explanation{
		Code: RateLimited, Status: http.StatusTooManyRequests,
		Title: "Rate limit exceeded",
		What:  "The API token exceeded its limit of requests per second. The limit applies to each node and router separately. Each item in a batch counts as one request.",
		Do:    "Wait for the time in the Retry-After header, and retry with the same Idempotency-Key. Then reduce the request rate. The RateLimit header shows how many more requests you can send right now. An administrator can raise the limit with stockade token change.",
	}},
	{Explanation: api.Explanation{
		Code: TokenNotFound, Status: http.StatusNotFound,
		Title: "API token not found",
		What:  "The API token named in the path does not exist or was revoked.",
		Do:    "List the API tokens with GET /v1/cluster/tokens.",
	}},
	{Explanation: api.Explanation{
		Code: NodeOrShardNotFound, Status: http.StatusNotFound,
		Title: "Node or shard not found",
		What:  "The request names a node that is not a member of the cluster, or a shard that does not exist.",
		Do:    "List the nodes and shards with GET /v1/cluster. A removed node is no longer a member.",
	}},
	{Explanation: api.Explanation{
		Code: ClusterChangeRejected, Status: http.StatusConflict,
		Title: "Cluster change rejected",
		What:  "The change is unsafe or conflicts with the current state of the cluster. For example, a shard would have too few replicas or no possible leader, or an API token with that name already exists. This code is also returned when a request with the same Idempotency-Key was already applied and a later request has overridden it.",
		Do:    "Resolve the cause given in the detail field, for example by adding a node, and then retry.",
	}},
	{Explanation: api.Explanation{
		Code: BackupDamaged, Status: http.StatusBadRequest,
		Title: "Backup unreadable",
		What:  "The request body is not a backup, is truncated, or fails its checksum.",
		Do:    "Unpack a compressed or encrypted backup first. Otherwise, run stockade backup verify, and use another backup.",
	}},
	{Explanation: api.Explanation{
		Code: BackupSettingsMismatch, Status: http.StatusConflict,
		Title: "Backup does not match the cluster",
		What:  "The cluster must have the same number of shards and the same retention period as the backup. Both are fixed when a cluster is created. If the backup lists API tokens, the cluster must also require tokens.",
		Do:    "Follow the detail field. Create a new cluster with the given settings, or create an admin token, and then restore the backup.",
	}},
	{Explanation: api.Explanation{
		Code: ClusterNotEmpty, Status: http.StatusConflict,
		Title: "Cluster not empty",
		What:  "A restore replaces all data, so it requires a cluster that has no SKUs or reservations.",
		Do:    "Create a new cluster with empty data directories, and restore into it.",
	}},
	{Explanation: api.Explanation{
		Code: BackupOrRestoreIncomplete, Status: http.StatusServiceUnavailable,
		Title: "Backup or restore incomplete",
		What:  "A node failed or was unreachable. The detail field names the node. A restore requires all nodes. A backup from the memory of nodes that have lost their data files also fails if it may lack acknowledged writes, unless the request has allow_incomplete=1.",
		Done:  "A failed backup changes nothing. For a failed restore, the detail field says whether the restore had begun. If it had, sales stay blocked until you complete the restore.",
		Retry: "Yes, once the nodes are back. A restore resumes where it stopped.",
		Do:    "Find the missing nodes with /readyz?verbose=1 and GET /v1/cluster on the admin port. Bring them back, and then retry.",
	}},
	{Explanation: api.Explanation{
		Code: Overloaded, Status: http.StatusServiceUnavailable,
		Title: "Server overloaded",
		What:  "The request waited too long for a busy node, a request queue is full, or the node has no memory left for a request body of this size. The request was rejected before it was processed.",
		Do:    "Retry with exponential backoff. If the error persists, reduce concurrency or use the batch endpoints. The metric stockade_overload_rejections_total names the limit that rejected the request.",
	}},
	{Explanation: api.Explanation{
		Code: MemoryFull, Status: http.StatusServiceUnavailable,
		Title: "Out of memory",
		What:  "A node that would store the data is low on memory. Near its limit, new SKUs and longer metadata are rejected. At the limit, new reservations and waitlist entries are rejected too. Existing reservations can still be confirmed, extended, canceled, and returned.",
		Do:    "Retry with exponential backoff. Memory is freed as ended reservations pass the retention period. If the error persists, give the nodes more memory. stockade doctor shows which nodes are full.",
	}},
	{Explanation: api.Explanation{
		Code: DeadlineExceeded, Status: http.StatusServiceUnavailable,
		Title: "Deadline exceeded",
		What:  "The request's timeout (X-Timeout-Ms) elapsed before the request was sent to a shard, or a large request body arrived too slowly.",
		Do:    "Use a longer timeout, or omit the header to use the default of two seconds. On a slow connection, send smaller requests.",
	}},
	{Explanation: api.Explanation{
		Code: ShardUnavailable, Status: http.StatusServiceUnavailable,
		Title: "Shard unavailable",
		What:  "The shard responsible for this request has no working leader. Either an election is in progress, or the shard has lost quorum. The shard field identifies the shard, and the since field gives the start of the outage.",
		Do:    "Retry. An election takes about half a second. If the error persists, find the missing nodes with /readyz?verbose=1 and GET /v1/cluster on the admin port, and restart them.",
	}},
	{Explanation: api.Explanation{
		Code: StockUnreachable, Status: http.StatusServiceUnavailable,
		Title: "Stock unreachable",
		What:  "The reachable shards do not have enough units, and a shard that may have the rest is unreachable. Stockade therefore cannot determine whether there is enough stock. The shard field identifies that shard, and the since field gives the start of the outage.",
		Do:    "Retry, or request fewer units. If the error persists, restart that shard's nodes. GET /v1/cluster on the admin port lists them.",
	}},
	{Explanation: api.Explanation{
		Code: NotReady, Status: http.StatusServiceUnavailable,
		Title: "Node not ready",
		What:  "This code has four causes. Usually, the node is not ready to serve requests. During an upgrade, a move with happened_at and a new SKU with counted_at must wait for the finalization. If you requested /readyz with strict=1 or cluster=1, at least one node, shard or replica is unhealthy. If you requested /readyz with the X-Exclude-Fallback header, the node may be a healthy fallback node.",
		Retry: "Yes, after a short wait.",
		Do:    "Wait, and send requests to other nodes in the meantime. If the error persists, check /readyz?verbose=1, which shows what is missing and since when. If the check of the cluster fails, do not stop another node, and run stockade doctor.",
	}},
	{Explanation: api.Explanation{
		Code: NotLive, Status: http.StatusServiceUnavailable,
		Title: "Process needs a restart",
		What:  "The liveness probe found a fault that only a restart can fix, such as an unwritable disk. A leader election never causes this error.",
		Retry: "No. The response stays the same until the process is restarted.",
		Do:    "Let the supervisor restart the process, and check its log for the cause.",
	}},
	{Explanation: api.Explanation{
		Code: UnknownOutcome, Status: http.StatusGatewayTimeout,
		Title: "Outcome unknown",
		What:  "The request was sent to its shard, but the result did not arrive in time.",
		Done:  "Unknown. The request may have been applied, may still be applied, or may never be applied.",
		Retry: "Yes. Send the same request with the same Idempotency-Key until you get a different response. The request takes effect at most once.",
		Do:    "Retry with the same Idempotency-Key. Without a key, a retried reservation or return may be applied twice. A duplicate reservation that is never confirmed expires automatically.",
	}},
	{Explanation: api.Explanation{
		Code: Internal, Status: http.StatusInternalServerError,
		Title: "Internal error",
		What:  "The request hit a bug in Stockade. The server log has an entry with the Request-Id of the response.",
		Done:  "Unknown. The request may or may not have been applied.",
		Retry: "Once, with the same Idempotency-Key. If the error recurs, stop retrying.",
		Do:    "Report the bug, and include the Request-Id and the log entry.",
	}},
}

// Explain returns the explanation of an error code, which `stockade explain CODE` prints. It returns false if the
// code does not exist.
func Explain(code string) (api.Explanation, bool) {
	def, ok := byCode[code]
	if !ok {
		return api.Explanation{}, false
	}
	return def.Explanation, true
}

// AllExplanations returns the explanations of all error codes. Rejections come first, in their order of precedence.
func AllExplanations() []api.Explanation {
	all := make([]api.Explanation, len(definitions))
	for i := range definitions {
		all[i] = definitions[i].Explanation
	}
	return all
}
