package history

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	json2 "encoding/json/v2"
	"strconv"
)

// appendRows appends rows as JSON. The output is the same as that of encoding/json, but is produced faster.
// With a large catalog, nearly every sale has its own row, and encoding/json adds a third to the allocations of
// BenchmarkCatalogue.
func appendRows(b []byte, rows []Row) []byte {
	b = append(b, '[')
	for i := range rows {
		r := &rows[i]
		b = strconv.AppendInt(append(appendComma(b), `{"t":`...), r.At, 10)
		b = appendField(b, `"h":`, r.Reserved)
		b = appendField(b, `"s":`, r.Sold)
		b = appendField(b, `"f":`, r.Released)
		b = appendField(b, `"c":`, r.OnHandChange)
		b = appendField(b, `"r":`, r.Returned)
		b = appendField(b, `"e":`, r.RemovedFromCommitted)
		b = appendField(b, `"w":`, r.WaitlistSetAsideDelta)
		if len(r.Responses) > 0 {
			b = appendResponseCounts(append(b, `,"a":`...), r.Responses)
		}
		if s := r.Stock; s != nil {
			b = appendField(append(b, `,"n":{`...), `"o":`, s.OnHand)
			b = appendField(b, `"h":`, s.Reserved)
			b = append(appendField(b, `"s":`, s.Committed), '}')
		}
		b = appendField(b, `"g":`, r.Replenished)
		b = appendField(b, `"x":`, r.SoldOutAt)
		b = appendField(b, `"k":`, r.CheckedReserved)
		b = appendField(b, `"p":`, r.PolicyDelta)
		b = appendField(b, `"m":`, r.OtherMissedDemand)
		if r.Draw != (Draw{}) {
			b = appendField(append(b, `,"d":{`...), `"t":`, r.Draw.StartMillis)
			b = append(appendField(b, `"s":`, r.Draw.Seconds), '}')
		}
		b = append(b, '}')
	}
	return append(b, ']')
}

// successCountJSONPrefix starts the JSON of response counts that contain only successful reservations.
const successCountJSONPrefix = `{"` + codeOK + `":`

// UnmarshalJSON implements json.Unmarshaler.
func (c *ResponseCounts) UnmarshalJSON(text []byte) error {
	if rest, ok := bytes.CutPrefix(text, []byte(successCountJSONPrefix)); ok {
		if n, err := strconv.ParseInt(string(bytes.TrimSuffix(rest, []byte("}"))), 10, 64); err == nil {
			*c = newResponseCounts(codeOK, n)
			return nil
		}
	}
	*c = nil // The old map may be shared, so it must not be reused.
	return unmarshal(text, (*map[string]int64)(c))
}

// unmarshal decodes the output of encoding/json, faster than that package does.
func unmarshal(text []byte, into any) error { return json2.Unmarshal(text, into, lenientJSON) }

// lenientJSON makes the version 2 JSON decoder accept everything that encoding/json writes.
var lenientJSON = json2.JoinOptions(
	json.FormatDurationAsNano(true), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true),
)

func appendResponseCounts(b []byte, counts ResponseCounts) []byte {
	if n, ok := counts.successCountIfOnly(); ok {
		return append(strconv.AppendInt(append(b, successCountJSONPrefix...), n, 10), '}')
	}
	text, _ := json.Marshal(counts) // Encoding a map of numbers cannot fail.
	return append(b, text...)
}

// appendField appends a member of an object, unless its value is 0. The name includes its quotes and the colon.
func appendField(b []byte, name string, n int64) []byte {
	if n == 0 {
		return b
	}
	return strconv.AppendInt(append(appendComma(b), name...), n, 10)
}

// appendComma appends a comma, unless b ends with the start of an array or an object.
func appendComma(b []byte) []byte {
	if last := b[len(b)-1]; last == '[' || last == '{' {
		return b
	}
	return append(b, ',')
}
