package api

import "encoding/json"

// History is what has become of a SKU over time.
type History struct {
	SKU         string       `json:"sku"`
	Since       Time         `json:"since"`
	Until       Time         `json:"until"`
	StepSeconds int64        `json:"step_seconds"`
	SoldOutAt   Time         `json:"sold_out_at,omitzero"` // when there was nothing for sale for the first time
	Data        []HistoryRow `json:"data"`                 // of the steps in which something happened
	Notes       []Note       `json:"notes"`                // what was changed meanwhile: of this SKU, and of the cluster
	Silent      []string     `json:"silent"`               // nodes that did not answer: what only they know is missing
}

// HistoryRow is one step of a History.
type HistoryRow struct {
	At        Time             `json:"at"`        // its begin
	Held      int64            `json:"held"`      // units that buyers got
	Sold      int64            `json:"sold"`      // units that were paid for
	Freed     int64            `json:"freed"`     // units of reservations that were canceled or have expired
	Answers   map[string]int64 `json:"answers"`   // to reservations, by code; "ok" for those that were made
	OnHand    int64            `json:"on_hand"`   // in the end, as what follows
	Available int64            `json:"available"` // with what is on its way between shards
	Reserved  int64            `json:"reserved"`
	Committed int64            `json:"committed"`
}

// SalesPage is what became of the SKUs that were asked for within a time, in the order of their names.
type SalesPage struct {
	Since      Time      `json:"since"`
	Until      Time      `json:"until"`
	Data       []SKUSale `json:"data"`
	NextCursor *string   `json:"next_cursor"` // nil on the last page
	Silent     []string  `json:"silent"`      // see History
}

// SKUSale is the History of a SKU, added up.
type SKUSale struct {
	SKU          string `json:"sku"`
	Name         string `json:"name,omitempty"`
	Held         int64  `json:"held"`
	Sold         int64  `json:"sold"`
	Freed        int64  `json:"freed"`
	RefusedGone  int64  `json:"refused_gone"`  // requests for which there were too few units
	RefusedOther int64  `json:"refused_other"` // all other requests that got none
	SoldOutAt    Time   `json:"sold_out_at,omitzero"`
	Available    *int64 `json:"available,omitzero"` // now; nil: the SKU was deleted
}

// Note is something that somebody has done, or that has happened to a node.
type Note struct {
	At        Time              `json:"at"`
	Operation string            `json:"operation"`
	Target    map[string]string `json:"target"` // such as sku, or node
	Who       string            `json:"who"`
	RequestID string            `json:"request_id"`
	Before    json.RawMessage   `json:"before,omitempty"` // the fields that changed
	After     json.RawMessage   `json:"after,omitempty"`
	Detail    json.RawMessage   `json:"detail,omitempty"` // what the two don't tell
	Unknown   bool              `json:"unknown,omitzero"` // nobody knows whether it was done
}

// Notes is a page of what was done, the newest first.
type Notes struct {
	Data       []Note   `json:"data"`
	NextCursor *string  `json:"next_cursor"` // nil on the last page
	Silent     []string `json:"silent"`
}
