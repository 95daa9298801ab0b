package history

import (
	"bytes"
	"encoding/json"
	"strconv"

	json2 "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	json1 "github.com/go-json-experiment/json/v1"
)

// appendRows writes rows as encoding/json does, in a fraction of its time: each node writes one for nearly each sale of a catalogue.
func appendRows(b []byte, rows []Row) []byte {
	b = append(b, '[')
	for i := range rows {
		r := &rows[i]
		b = strconv.AppendInt(append(appendComma(b), `{"t":`...), r.At, 10)
		b = appendField(b, `"h":`, r.Held)
		b = appendField(b, `"s":`, r.Sold)
		b = appendField(b, `"f":`, r.Freed)
		b = appendField(b, `"c":`, r.Came)
		b = appendField(b, `"r":`, r.Returned)
		b = appendField(b, `"e":`, r.Settled)
		b = appendField(b, `"w":`, r.SetAside)
		if len(r.Answers) > 0 {
			b = appendResponseCounts(append(b, `,"a":`...), r.Answers)
		}
		if s := r.Stock; s != nil {
			b = appendField(append(b, `,"n":{`...), `"o":`, s.OnHand)
			b = appendField(b, `"h":`, s.Held)
			b = append(appendField(b, `"s":`, s.Sold), '}')
		}
		b = append(b, '}')
	}
	return append(b, ']')
}

// successCountPrefix is how answers begin that are only reservations.
const successCountPrefix = `{"` + codeOK + `":`

// UnmarshalJSON implements json.Unmarshaler.
func (a *Answers) UnmarshalJSON(text []byte) error {
	if rest, ok := bytes.CutPrefix(text, []byte(successCountPrefix)); ok && len(rest) == len("1}") { // it is valid JSON
		*a = newResponseCounts(codeOK, int64(rest[0]-'0'))
		return nil
	}
	*a = nil // it may be shared
	return unmarshal(text, (*map[string]int64)(a))
}

// unmarshal reads what encoding/json has written, in half of the time that this would take.
func unmarshal(text []byte, into any) error { return json2.Unmarshal(text, into, lenientJSON) }

var lenientJSON = json2.JoinOptions(json1.FormatDurationAsNano(true), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

func appendResponseCounts(b []byte, answers Answers) []byte {
	if n, ok := answers.successCountIfOnly(); ok {
		return append(strconv.AppendInt(append(b, successCountPrefix...), n, 10), '}')
	}
	text, _ := json.Marshal(answers) // names and numbers
	return append(b, text...)
}

// appendField writes a number unless it is 0.
func appendField(b []byte, name string, n int64) []byte {
	if n == 0 {
		return b
	}
	return strconv.AppendInt(append(appendComma(b), name...), n, 10)
}

// appendComma writes one unless a list or an object has just begun.
func appendComma(b []byte) []byte {
	if last := b[len(b)-1]; last == '[' || last == '{' {
		return b
	}
	return append(b, ',')
}
