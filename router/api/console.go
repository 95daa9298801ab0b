package api

// Moment is what there is to see at one moment, as GET /console/stream sends it once a second.
type Moment struct {
	At     Time    `json:"at"`
	Node   string  `json:"node,omitempty"`   // that sends it; empty: a router without a node
	Demo   bool    `json:"demo,omitzero"`    // a cluster to play with: its nodes may be killed
	Viewer *Viewer `json:"viewer,omitempty"` // nil: nobody needs a token
	// Seconds are those that are new, and the last ones again: they may have become more complete.
	// The first Moment has five minutes.
	Seconds    []Second  `json:"seconds"`
	Name       string    `json:"name"`             // of the SKU looked at; empty: none sells
	SKU        *SKU      `json:"sku"`              // nil: there is none, or see Uncounted
	State      string    `json:"state"`            // how its sale stands, in words
	GoneAt     Time      `json:"gone_at,omitzero"` // when its last unit will go, at the present pace; 0: nobody can say
	Uncounted  string    `json:"uncounted"`        // why what sells can't be counted just now, such as "shard 0 has no leader"; empty: it can
	Flows      []Moved   `json:"flows"`            // of SKU
	Waiting    int       `json:"waiting"`          // requests in line for SKU
	Busy       []BusySKU `json:"busy"`             // SKUs that sell, the busiest first
	Cluster    Cluster   `json:"cluster"`
	Operations           // what the cluster is not done with
	Problems   []Trouble `json:"problems"` // the worst first
	Health     Trouble   `json:"health"`   // the worst one, or that all is well
}

// Viewer is the token with which somebody looks.
type Viewer struct {
	Name string `json:"name"`
	Role Role   `json:"role"`
}

// Second is what all nodes together saw in one second.
type Second struct {
	At       int64   `json:"at"`       // its end, in Unix time
	Reserved uint64  `json:"reserved"` // reservations made
	SoldOut  uint64  `json:"sold_out"` // refused for lack of stock
	Refused  uint64  `json:"refused"`  // refused by a rule
	Failed   uint64  `json:"failed"`   // not decided in time
	P50      float64 `json:"p50_ms"`   // half of the reservations were answered within this time
	P99      float64 `json:"p99_ms"`
	Stock    *Sums   `json:"stock,omitempty"` // of the SKU looked at, if it sold
}

// Moved is how many units a shard has got from another, ever.
type Moved struct {
	From  int   `json:"from"`
	To    int   `json:"to"`
	Units int64 `json:"units"`
}

// BusySKU is a SKU that sells.
type BusySKU struct {
	SKU  string  `json:"sku"`
	Rate float64 `json:"rate"` // units asked for a second, over the last ten
	Sums
	Asked    int64 `json:"asked,omitempty"`  // units asked for since its shards have their leaders
	Oversold int64 `json:"oversold"`         // units accounted for that never came in
	GoneAt   Time  `json:"gone_at,omitzero"` // see Moment
	Stranded int64 `json:"stranded"`         // units on their way between shards for seconds
}

// Trouble is something that somebody should know, in sentences.
type Trouble struct {
	Check  string `json:"check,omitempty"` // which of doctor's checks finds it too
	Severe bool   `json:"severe"`          // something can't be sold, or is wrong
	Note   bool   `json:"note,omitzero"`   // nothing is wrong: it is good to know
	What   string `json:"what"`
	Do     string `json:"do"`
	Since  Time   `json:"since,omitzero"` // when it began, if that is known
	// Command helps, on each of Nodes or, without these, on any machine; empty: none does.
	Command string   `json:"command,omitempty"`
	Nodes   []string `json:"nodes,omitempty"`
	Runbook string   `json:"runbook,omitempty"` // a page of docs/runbooks
}
