package api

import "cmp"

// ImportSKU is a line of an import: a SKU to create.
type ImportSKU struct {
	SKU    string `json:"sku"`
	OnHand int64  `json:"on_hand"`
	PatchSKURequest
}

// ImportOutcome is what became of a row of an import.
type ImportOutcome string

// The outcomes.
const (
	ImportCreated ImportOutcome = "created" // a new SKU
	ImportChanged ImportOutcome = "changed" // a SKU that was there
	ImportSame    ImportOutcome = "same"    // it already was as the file says
	ImportSkipped ImportOutcome = "skipped" // the row is no SKU, such as a total
	ImportRefused ImportOutcome = "refused"
)

// ImportResult is what became of a row of an import.
type ImportResult struct {
	Line    int           `json:"line"` // of the body, from 1; the first, when the places of a SKU were added up
	SKU     string        `json:"sku,omitempty"`
	Status  int           `json:"status"` // 201: it was created; 200: it was changed, or was like this
	Outcome ImportOutcome `json:"outcome"`
	Problem *Problem      `json:"problem,omitempty"` // why the row was refused or skipped

	// Of a SKU that is created or changed:
	Before  int64      `json:"before,omitzero"` // units in the house
	After   int64      `json:"after,omitzero"`
	Rules   MergePatch `json:"rules,omitzero"`    // the fields of its policy that are set anew, as a merge patch
	Paused  bool       `json:"paused,omitzero"`   // of a new one
	OpensAt Time       `json:"opens_at,omitzero"` // of a new one, if that is still to come
}

// ImportSummary is what became of an import, or would.
type ImportSummary struct {
	DryRun  bool   `json:"dry_run"` // nothing was changed
	Plan    string `json:"plan"`    // stands for all that follows: an import with it does this or nothing
	Created int    `json:"created"`
	Changed int    `json:"changed"`
	Same    int    `json:"same"`
	Skipped int    `json:"skipped"`
	Refused int    `json:"refused"`

	// Of the SKUs that are created:
	Units        int64       `json:"units"`
	OnSale       int         `json:"on_sale"` // at once: they are not paused, and have no opening ahead
	Paused       int         `json:"paused"`
	FirstOpening Time        `json:"first_opening,omitzero"` // of the others
	LastOpening  Time        `json:"last_opening,omitzero"`
	New          []ImportNew `json:"new"` // the first, the largest and the strangest

	Reading ImportReading  `json:"reading"`
	Changes []ImportChange `json:"changes"` // of SKUs that were there: the largest
	Reasons []ImportReason `json:"reasons"` // why rows were refused or skipped, the most frequent first
	Ignored []string       `json:"ignored_columns"`
	Sheets  []string       `json:"ignored_sheets"` // of a workbook only one is read
	Similar []string       `json:"similar_skus"`   // pairs that differ only by case
}

// ImportChange is how many units of a SKU are in the house before an import, and after it. They are the same if it only
// has a new policy.
type ImportChange struct {
	SKU    string `json:"sku"`
	Before int64  `json:"before"`
	After  int64  `json:"after"`

	Rules MergePatch `json:"rules,omitzero"` // see ImportResult
}

// ImportNew is a SKU that an import creates.
type ImportNew struct {
	SKU   string     `json:"sku"`
	Name  string     `json:"name,omitempty"`
	Units int64      `json:"units"`
	Rules MergePatch `json:"rules,omitzero"` // see ImportResult
	Why   string     `json:"why"`            // it is shown: first, largest or strangest
}

// ImportReason is why some rows were refused or skipped.
type ImportReason struct {
	Outcome ImportOutcome `json:"outcome"`
	Code    string        `json:"code"`
	Detail  string        `json:"detail"` // as the first of them has it
	Count   int           `json:"count"`
	Lines   string        `json:"lines"` // of the file, such as "3, 7-12"; the first ones, if there are many
}

// ImportReading is how a file is read.
type ImportReading struct {
	Parts   []ImportPart   `json:"parts,omitempty"`   // those that matter for this file
	Columns []ImportColumn `json:"columns,omitempty"` // all that it has, in their order
}

// ImportPart is a part of a reading. The import has a parameter for each.
type ImportPart struct {
	Parameter string         `json:"parameter"`
	Value     string         `json:"value"`
	Reason    string         `json:"reason"`
	Asked     bool           `json:"asked,omitzero"` // it must be chosen: until then the rows that depend on it are refused
	Options   []ImportOption `json:"options,omitempty"`
}

// ImportOption is a value that a part of a reading can have.
type ImportOption struct {
	Value  string `json:"value"`
	Result string `json:"result,omitempty"` // what it makes of the file, by an example
}

// ImportColumn is a column of a file.
type ImportColumn struct {
	Heading string `json:"heading"`
	Field   string `json:"field,omitempty"`   // what it is taken for; "": nothing
	Example string `json:"example,omitempty"` // its first cell
}

// MergePatch is a JSON merge patch (RFC 7396). As a text it can be compared.
type MergePatch string

// MarshalJSON writes the object.
func (p MergePatch) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(p, "{}")), nil }

// UnmarshalJSON keeps the object as it is written.
func (p *MergePatch) UnmarshalJSON(text []byte) error {
	*p = MergePatch(text)
	return nil
}
