// Package stockfile parses lists of SKUs and quantities in the forms that merchants have: exports of shop systems, CSV
// files and Excel workbooks, and the JSON of other programs. It does no I/O apart from reading its input.
//
// Read detects how a file is written, and describes the result in an api.ImportReading. The reading has one part for
// each import parameter, such as the separator or the decimal mark, with the detected value and the reason for it. The
// caller can override each part with the parameter of the same name. If a file can be read in two ways, the part is
// marked as ambiguous, and the rows that depend on it are rejected until the caller sets the parameter.
//
// Three rules decide what happens to a file that is unclear:
//
//   - A SKU is imported completely or not at all (holdback.go, merge.go).
//   - Nothing that could change a quantity is guessed. If the file shows that the plain reading is wrong, the rows are
//     rejected (holdback.go, captions.go, totals.go). If it only suggests so, the rows stay valid, and the file gets a
//     Doubt, which becomes a question for a person. In a script, it rejects the rows that would put units on sale
//     (unknown_columns.go, withdrawn.go, pack_sizes.go, doubts.go).
//   - A question is asked only if its answers give different results.
//
// The heuristics are frozen. Add or widen a rule only for a real file that Read misreads without an error, a question
// or a warning, and add a test with the same layout. A file that is rejected with a clear message needs no new rule.
//
// Read works in these steps:
//
//  1. Decode the bytes (encoding.go), and split them into rows of cells (text.go, json.go, workbook.go,
//     sheet.go, sheet_xml.go, display.go).
//  2. Find the heading row (heading_row.go), and map each heading to a field (headings.go, column_mapping.go).
//  3. Keep the cells of the mapped columns (table.go), and check the mapping against them (column_checks.go).
//  4. Fill in the cells that variants inherit (variants.go). Detect how numbers and dates are written (notation.go),
//     and convert the cells (convert.go, numbers.go, dates.go, sku_cells.go, altered_skus.go).
//  5. Skip the rows that are not sellable stock (skip.go, totals.go), and apply the rules above.
//  6. Merge the rows of each SKU (merge.go), and find the items that never sell out (tracking.go).
//
// Inside the package, a result named problem is a part of an error message for the user. It continues a sentence such
// as `is "12x", …`, and is empty if there is no error.
package stockfile
