package stockfile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
)

// MaxBytes and MaxRows limit a file that is sent in one request. MaxRows can be imported in about a minute, and
// MaxBytes allows about 160 bytes for each row.
const (
	MaxBytes = 32 << 20
	MaxRows  = 200_000
)

// zipSignature is the start of a ZIP archive, and therefore of every .xlsx workbook.
const zipSignature = "PK\x03\x04"

// Parameters lists the names of the import parameters, which override what Read detects.
var Parameters = strings.Fields("encoding separator sheet heading columns decimal dates time_zone rows locations skip sums")

// Options contains the information that Read cannot get from the file itself.
type Options struct {
	ExplicitParameters map[string]string // The import parameters that the caller has set, by name.
	Charset            string            // The charset that the request declares.
	IsRestock          bool              // The quantities are units received, rather than stock levels.
	IsCount            bool              // The quantities of existing SKUs are inventory counts.
	NoRowLimit         bool              // The file may have more than MaxRows rows.

	// FindUntracked returns those of the given SKUs that exist and are untracked. It may be nil.
	FindUntracked func(skus []string) []string

	// ClaimMemory is called with the total memory that the import needs, each time that it changes. An error ends the
	// reading. ClaimMemory may be nil.
	ClaimMemory func(totalBytes int64) error

	// CheckCanceled is called at least once for every row, and an error ends the reading. It may be nil.
	CheckCanceled func() error
}

// checkCanceled returns the error of CheckCanceled, if that is set.
func (o *Options) checkCanceled() error {
	if o.CheckCanceled == nil {
		return nil
	}
	return o.CheckCanceled()
}

// File is a parsed stock file.
type File struct {
	Reading      api.ImportReading // How the file was interpreted.
	Rows         []*Row
	UnreadSheets []string // The sheets of a workbook that were not imported.
	Doubts       []Doubt

	// QuantityWarnings contains the warnings that apply to every row whose quantity is used.
	QuantityWarnings []*api.ImportWarning

	memory *memoryMeter
}

// Error explains why a whole file cannot be read. Its text continues a sentence that starts with "the file".
type Error struct {
	Detail string
	Hint   *api.Hint // The parameters that can resolve the error, besides the choices that File.Reading lists.
}

// Error implements error.
func (e Error) Error() string { return e.Detail }

func errorf(format string, args ...any) error { return Error{Detail: fmt.Sprintf(format, args...)} }

// ErrOneLine is returned for a text file that has only one line.
var ErrOneLine = errorf("has only one line, but needs a heading row (such as sku,on_hand) followed by one row per SKU")

// Read parses a stock file in any supported format. An error is an Error, or comes from r or a function in the options.
// With an error, the returned File has no rows, but its Reading contains everything that was detected so far.
func Read(r io.Reader, o Options) (*File, error) {
	t := &table{Options: o}
	t.memory = &memoryMeter{claim: o.ClaimMemory}
	err := t.read(r)
	err = cmp.Or(t.memory.err, t.checkCanceled(), err) // Any other error may only follow from the rows that were not read.
	for _, c := range t.columns {
		t.Reading.Columns = append(t.Reading.Columns, c.ImportColumn)
	}
	if err != nil {
		t.Rows = nil
	}
	return &t.File, err
}

// read loads the cells of a file into the table, and converts them to rows.
func (t *table) read(r io.Reader) error {
	if err := t.checkParameters(); err != nil {
		return err
	}
	prefix, err := io.ReadAll(io.LimitReader(r, MaxBytes))
	if err != nil {
		return err
	}
	if err := t.UseMemory(memoryPerFileByte * len(prefix)); err != nil {
		return err
	}
	if bytes.HasPrefix(prefix, []byte(zipSignature)) {
		err = t.readWorkbook(prefix, r)
	} else {
		whole := io.MultiReader(bytes.NewReader(prefix), r)
		err = t.readText(t.decodingReader(whole))
	}
	if err != nil {
		return err
	}
	return t.convertRows()
}

// checkParameters returns an error for the parameter values with which no file can be read.
func (t *table) checkParameters() error {
	if name := t.ExplicitParameters["encoding"]; name != "" && LookupEncoding(name) == nil {
		return errorf("cannot be read in the unknown encoding %s", quoteCell(name))
	}
	if heading := t.ExplicitParameters["heading"]; heading != "" {
		if _, err := strconv.ParseUint(heading, 10, 16); err != nil {
			return errorf("cannot have its headings in line %s", quoteCell(heading))
		}
	}
	return nil
}

// resolveAndRecordParameter adds an import parameter to File.Reading, and returns its value. A value that the caller
// has set overrides the detected one. If both are empty, the parameter is marked as ambiguous.
func (t *table) resolveAndRecordParameter(parameter, detected, reason string, options ...api.ImportOption) string {
	value := detected
	if t.ExplicitParameters[parameter] != "" {
		value = t.ExplicitParameters[parameter]
		reason = "set explicitly"
	}
	t.Reading.Parts = append(t.Reading.Parts, api.ImportPart{
		Parameter: parameter,
		Value:     value,
		Reason:    reason,
		Asked:     value == "",
		Options:   options,
	})
	return value
}

// filter returns a new slice with the elements for which keep returns true.
func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(element T) bool { return !keep(element) })
}
