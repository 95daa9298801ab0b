// Package stockfile reads lists of stock as people have them: exports of shops, what spreadsheets save, JSON of other
// programs. It is pure: bytes become rows, and what can't be read becomes a sentence.
//
// How a file is read is a value, api.ImportReading. Each part of it is proposed with a reason, and a parameter chooses another.
// Where two readings are possible the part is a question, and the rows that depend on it are refused until it is answered.
package stockfile

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"stockade/router/api"
)

// Limits of a file in one request: what is imported in a minute, with 160 bytes for a row.
const (
	MaxBytes = 32 << 20
	MaxRows  = 200_000
)

// Parameters choose the parts of a reading.
var Parameters = strings.Fields("encoding separator sheet heading columns decimal dates time_zone rows locations skip sums")

// Options say what a file does not tell by itself.
type Options struct {
	Chosen   map[string]string     // by parameter
	Charset  string                // that the sender names
	Language string                // of the sender, such as pl-PL
	Exists   func(sku string) bool // nil: nobody knows
	Delivery bool                  // its units have come in
	Large    bool                  // it may have more than MaxRows
}

// File is what was read.
type File struct {
	Reading api.ImportReading
	Rows    []*Row
	Sheets  []string // those of a workbook that were not read
}

// Error says why nothing of a file can be read. It goes on after the words "the file".
type Error string

// Error implements error.
func (e Error) Error() string { return string(e) }

func errorf(format string, args ...any) error { return Error(fmt.Sprintf(format, args...)) }

// ErrOneLine is a text without line ends.
const ErrOneLine = Error("has only one line, but needs a heading row (such as sku,on_hand) followed by one row per SKU")

// Read reads a file of whatever kind. With an error, which is an Error or one of r, the File has as much of the reading as is known.
func Read(r io.Reader, o Options) (*File, error) {
	t := &table{Options: o}
	begin, err := io.ReadAll(io.LimitReader(r, MaxBytes))
	if r = io.MultiReader(bytes.NewReader(begin), r); err == nil && bytes.HasPrefix(begin, []byte("PK\x03\x04")) {
		err = t.readWorkbook(r)
	} else if err == nil {
		err = t.readText(t.decoded(r, begin))
	}
	if err == nil {
		err = t.makeRows()
	}
	for _, c := range t.columns {
		t.Reading.Columns = append(t.Reading.Columns, c.ImportColumn)
	}
	t.Rows = either(err == nil, t.Rows, nil)
	return &t.File, err
}

// settle adds a part to the reading and gives its value: what was chosen, else what is proposed. Without either it is a question.
func (t *table) settle(parameter, value, reason string, options ...option) string {
	if t.Chosen[parameter] != "" {
		value, reason = t.Chosen[parameter], "set explicitly"
	}
	t.Reading.Parts = append(t.Reading.Parts, part{Parameter: parameter, Value: value, Reason: reason, Asked: value == "", Options: options})
	return value
}

// choose is the end of a sentence that asks.
func choose(parameter string, options []option) string {
	var answers []string
	for _, o := range options {
		answers = append(answers, parameter+"="+o.Value)
	}
	return "specify " + strings.Join(answers, " or ")
}

type (
	part   = api.ImportPart
	option = api.ImportOption
)

// either is the first value if a condition holds, else the second. Both are computed.
func either[T any](holds bool, first, second T) T {
	if holds {
		return first
	}
	return second
}
