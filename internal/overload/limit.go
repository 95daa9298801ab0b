// Package overload names the limits at which a process rejects work, and counts the rejections. Each limit is enforced
// by the package that owns its queue. router/OVERLOAD.md describes how they work together.
package overload

// Limit identifies a limit that rejects requests with the error overloaded or memory-full. The zero value means that no
// limit applies.
type Limit uint8

// These are the limits, in the order in which a request meets them.
const (
	None Limit = iota

	// The process that receives a request applies these limits.
	CPUQueue
	BodyMemory
	WaitingRequests
	RequestsInFlight
	EventStreams
	BatchSearches
	CommandsInFlight
	OutgoingCommands

	// The leader of the request's shard applies these limits.
	IncomingCommands
	InboxDelay
	Memory
	CatalogMemory
	SKULookups
	WaitQueueDelay
	WaitQueueSize
	TransferDelay
	LogQueueSize
	LargeCarts
	LogQueueDelay
	LogStall
	Outbox

	limitCount
)

// labels contains the value of the counter's label for each limit. The values are public, and must not change.
var labels = [limitCount]string{
	CPUQueue:         "cpu-queue",
	BodyMemory:       "body-memory",
	WaitingRequests:  "waiting-requests",
	RequestsInFlight: "requests-in-flight",
	EventStreams:     "event-streams",
	BatchSearches:    "batch-searches",
	CommandsInFlight: "commands-in-flight",
	OutgoingCommands: "outgoing-commands",
	IncomingCommands: "incoming-commands",
	InboxDelay:       "inbox-delay",
	Memory:           "memory",
	CatalogMemory:    "catalog-memory",
	SKULookups:       "sku-lookups",
	WaitQueueDelay:   "wait-queue-delay",
	WaitQueueSize:    "wait-queue-size",
	TransferDelay:    "transfer-delay",
	LogQueueSize:     "log-queue-size",
	LargeCarts:       "large-carts",
	LogQueueDelay:    "log-queue-delay",
	LogStall:         "log-stall",
	Outbox:           "outbox",
}

// String returns the limit's value of the label "limit".
func (l Limit) String() string { return labels[l] }
