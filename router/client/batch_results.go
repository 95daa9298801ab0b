package client

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"

	"stockade/router/api"
)

// This file decodes the response to a batch. Most results of a sellout are identical, and copying a result costs much
// less than decoding it.

// maxKnownRejections limits the distinct rejections with which each result is compared. It covers a product's sizes.
const maxKnownRejections = 32

// batchResponse is the response to any batch.
type batchResponse struct {
	Results []itemResult `json:"results"`
}

// itemResult is the result of an item in any batch. The route determines the field that is set on success.
type itemResult struct {
	Status       int                `json:"status"`
	Reservation  *api.Reservation   `json:"reservation"`
	Availability *api.Availability  `json:"availability"`
	Token        *api.PurchaseToken `json:"token"`
	Problem      *api.Problem       `json:"problem"`
}

func (r *itemResult) reservation() any  { return r.Reservation }
func (r *itemResult) availability() any { return r.Availability }
func (r *itemResult) token() any        { return r.Token }

func (r *itemResult) hasOnlyProblem() bool {
	return r.Reservation == nil && r.Availability == nil && r.Token == nil
}

// decodeBatchResults returns the results in the response to a batch of count items. It treats an invalid body as
// decodeResponse does.
func decodeBatchResults(result *attemptResult, body []byte, count int) []itemResult {
	if items := decodeResultsOneByOne(body, count); items != nil {
		return items
	}
	response := decodeResponseInto(&batchResponse{Results: make([]itemResult, 0, count)}, result, body)
	if response == nil {
		return nil
	}
	return response.Results
}

// decodeResultsOneByOne scans plain reservations, and decodes each distinct rejection only once. It returns nil unless
// the body has one of these, and exactly count valid results in the server's own layout.
func decodeResultsOneByOne(body []byte, count int) []itemResult {
	if !bytes.Contains(body, []byte(`"reservation":`)) && !bytes.Contains(body, []byte(`"problem":`)) {
		return nil
	}
	reader := resultReader{rest: body}
	items := make([]itemResult, count)
	separator := `{"results":[`
	for i := range items {
		if !reader.skip(separator) || !reader.read(&items[i]) {
			return nil
		}
		separator = ","
	}
	if string(bytes.TrimSuffix(reader.rest, []byte("\n"))) != "]}" {
		return nil
	}
	return items
}

// resultReader reads the results of one response.
type resultReader struct {
	rest    []byte
	known   []knownRejection
	decoder jsontext.Decoder
}

// knownRejection is an earlier result of the same response.
type knownRejection struct {
	text   []byte // It is a whole JSON object, so no other result can start with it.
	result *itemResult
}

// skip consumes the given text, and reports whether the text came next.
func (r *resultReader) skip(text string) (found bool) {
	r.rest, found = bytes.CutPrefix(r.rest, []byte(text))
	return found
}

// read stores the next result in item, and reports whether the result is valid.
func (r *resultReader) read(item *itemResult) bool {
	for _, known := range r.known {
		if rest, found := bytes.CutPrefix(r.rest, known.text); found {
			*item = *known.result
			item.Problem = copyProblem(item.Problem)
			r.rest = rest
			return true
		}
	}
	if rest, ok := scanPlainResult(r.rest, item); ok {
		r.rest = rest
		return true
	}
	r.decoder.Reset(bytes.NewBuffer(r.rest)) // The decoder reads a bytes.Buffer without copying it.
	if json.UnmarshalDecode(&r.decoder, item) != nil {
		return false
	}
	length := r.decoder.InputOffset()
	if item.hasOnlyProblem() && canCopyProblem(item.Problem) && len(r.known) < maxKnownRejections {
		r.known = append(r.known, knownRejection{text: r.rest[:length], result: item})
	}
	r.rest = r.rest[length:]
	return true
}

// canCopyProblem reports whether there is a problem, and copyProblem covers all of its fields.
func canCopyProblem(p *api.Problem) bool {
	return p != nil && p.Hint == nil && p.Reservation == nil && p.Errors == nil && p.Objections == nil &&
		p.Shards == nil && p.Reading == nil
}

// copyProblem returns a problem that shares no mutable memory with the original, because a caller may change its error.
func copyProblem(original *api.Problem) *api.Problem {
	p := *original
	p.Requested = copyOptional(p.Requested)
	p.Available = copyOptional(p.Available)
	p.Limit = copyOptional(p.Limit)
	p.Shard = copyOptional(p.Shard)
	p.Shortages = slices.Clone(p.Shortages)
	return &p
}

func copyOptional[T any](value *T) *T {
	if value == nil {
		return nil
	}
	return new(*value)
}
