package api

// Moment is a snapshot of the data that the console displays. GET /console/stream sends one per second.
type Moment struct {
	// At is the time of the snapshot.
	At Time `json:"at"`
	// Node is the ID of the sending node. It is empty for a standalone router.
	Node string `json:"node,omitempty"`
	// Demo reports whether this is a demo cluster, whose nodes can be killed from the console.
	Demo bool `json:"demo,omitzero"`
	// Viewer identifies the API token of the request. It is nil if authentication is off.
	Viewer *Viewer `json:"viewer,omitempty"`
	// Seconds contains the new per-second statistics. It also repeats the most recent seconds, because their
	// data may have become more complete. The first Moment of a stream contains five minutes.
	Seconds []Second `json:"seconds"`
	// Name is the name of the selected SKU. It is empty if no SKU is selling.
	Name string `json:"name"`
	// SKU contains the stock of the selected SKU. It is nil if there is no such SKU, or if Uncounted is set.
	SKU *SKU `json:"sku"`
	// Group lists the SKUs of a limit group, if the stream shows the group as one product. SKU, State, GoneAt, Flows and
	// the stock in Seconds then describe the group's total, and Name is the first SKU of the group.
	Group []SKU `json:"group,omitempty"`
	// IsGroupUnlisted reports whether the stream would show a limit group, but the group is too large to list its
	// SKUs.
	IsGroupUnlisted bool `json:"group_unlisted,omitzero"`
	// SoldInTotal is the number of units of the selected SKU or group that were ever sold, including the shipped units.
	// It excludes the units that were returned to the same SKU's stock.
	SoldInTotal int64 `json:"sold_in_total"`
	// State describes the state of the selected SKU's sale, for display.
	State string `json:"state"`
	// GoneAt is the estimated sell-out time at the current rate. It is zero if there is no estimate.
	GoneAt Time `json:"gone_at,omitzero"`
	// Uncounted explains why stock levels are currently unavailable, for example because a shard has no leader.
	// It is empty if they are available.
	Uncounted string `json:"uncounted"`
	// Flows lists the transfers of the selected SKU between shards.
	Flows []Moved `json:"flows"`
	// Waiting is the number of requests in the wait queue of the selected SKU.
	Waiting int `json:"waiting"`
	// Busy lists the SKUs that are selling, busiest first.
	Busy []BusySKU `json:"busy"`
	// Cluster is the status of the cluster.
	Cluster    Cluster `json:"cluster"`
	Operations         // the pending cluster operations
	// Problems lists the current problems, most severe first.
	Problems []Trouble `json:"problems"`
	// Health is the most severe problem, or a statement that the cluster is healthy.
	Health Trouble `json:"health"`
}

// Viewer identifies the API token of a console user.
type Viewer struct {
	// Name is the name of the token.
	Name string `json:"name"`
	// Role is the role of the token.
	Role Role `json:"role"`
}

// Second contains the reservation statistics of one second, totaled over all nodes.
type Second struct {
	// At is the end of the second, in Unix time.
	At int64 `json:"at"`
	// Reserved is the number of reservations that were created.
	Reserved uint64 `json:"reserved"`
	// SoldOut is the number of requests that were rejected for insufficient stock.
	SoldOut uint64 `json:"sold_out"`
	// Refused is the number of requests that were rejected by another rule.
	Refused uint64 `json:"refused"`
	// Failed is the number of requests that did not complete in time.
	Failed uint64 `json:"failed"`
	// P50 is the median latency, in milliseconds.
	P50 float64 `json:"p50_ms"`
	// P99 is the 99th percentile latency, in milliseconds.
	P99 float64 `json:"p99_ms"`
	// Stock contains the stock levels of the selected SKU, if it was selling.
	Stock *Sums `json:"stock,omitempty"`
}

// Moved contains the total units that one shard has transferred to another.
type Moved struct {
	// From is the number of the sending shard.
	From int `json:"from"`
	// To is the number of the receiving shard.
	To int `json:"to"`
	// Units is the number of units that were received.
	Units int64 `json:"units"`
}

// BusySKU describes a SKU that is currently selling.
type BusySKU struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// LimitGroup is the name of the SKU's limit group. It is empty if the SKU is not in a group.
	LimitGroup string `json:"limit_group,omitempty"`
	// Rate is the number of units requested per second, averaged over the last ten seconds.
	Rate float64 `json:"rate"`
	Sums
	// Asked is the number of units requested since the current shard leaders were elected.
	Asked int64 `json:"asked,omitempty"`
	// Oversold is the number of units by which the stock levels exceed the stock received. It should always be
	// 0.
	Oversold int64 `json:"oversold"`
	// GoneAt is the estimated sell-out time at the current rate. It is zero if there is no estimate.
	GoneAt Time `json:"gone_at,omitzero"`
	// Drawing reports whether the SKU's draw is running.
	Drawing bool `json:"drawing,omitzero"`
	// Stranded is the number of units that have been in transit between shards for several seconds.
	Stranded int64 `json:"stranded"`
	// Tracked points to false for an untracked SKU, which never sells out. It is nil for all other SKUs.
	Tracked *bool `json:"tracked,omitzero"`
}

// Trouble describes a problem or notice for an operator.
type Trouble struct {
	// Check names the check of "stockade doctor" that reports the same problem, if there is one.
	Check string `json:"check,omitempty"`
	// Severe reports whether sales are blocked or data is incorrect.
	Severe bool `json:"severe"`
	// Note reports whether the entry is only informational.
	Note bool `json:"note,omitzero"`
	// What describes the problem.
	What string `json:"what"`
	// Do describes how to resolve the problem.
	Do string `json:"do"`
	// Since is the time when the problem began. It is zero if that is unknown.
	Since Time `json:"since,omitzero"`
	// Command is a shell command that helps with the problem. It is empty if there is no such command.
	Command string `json:"command,omitempty"`
	// Nodes lists the nodes on which to run Command. If it is empty, run Command on any machine.
	Nodes []string `json:"nodes,omitempty"`
	// Runbook names a page in docs/runbooks.
	Runbook string `json:"runbook,omitempty"`
}
