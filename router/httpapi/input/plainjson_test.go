package input

import (
	"strings"
	"testing"

	"github.com/go-json-experiment/json/jsontext"
)

var plainBodies = []string{
	`{"sku":"demo","quantity":1,"ttl_seconds":3600}`,
	"{\"lines\": [{\"sku\": \"a\", \"quantity\": 0}, {\"sku\": \"b\", \"quantity\": 10}],\r\n\t\"all\": true} \n",
	`{}`, `{"a":[],"b":false,"":""}`,
}

func TestUsualBodiesArePlain(t *testing.T) {
	for _, body := range plainBodies {
		if !isPlainJSON([]byte(body)) {
			t.Errorf("%s needs the complete validation, want the fast one", body)
		}
	}
}

// FuzzPlainJSON checks that the fast validation accepts nothing that the complete one rejects.
func FuzzPlainJSON(f *testing.F) {
	for _, seed := range plainBodies {
		f.Add([]byte(seed))
	}
	for _, seed := range []string{
		``, `{`, `{"a"}`, `{"a":}`, `{"a":1,}`, `{"a":1 "b":2}`, `{"a":1,"a":2}`, `{"a":1,"\u0061":2}`, `{a:1}`, `{"a":1]`,
		`[1,]`, `[,1]`, `[1 2]`, `[01]`, `[1.]`, `[1e]`, `[-]`, `[tru]`, `[truefalse]`, `"a`, "\"\xff\"", "\"\n\"",
		`{} {}`, "{}\x00", strings.Repeat("[", 20_000) + strings.Repeat("]", 20_000),
		`{"a":1,"b":1,"c":1,"d":1,"e":1,"f":1,"g":1,"h":1,"i":1,"j":1,"k":1,"l":1,"m":1,"a":1}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if isPlainJSON(body) && !jsontext.Value(body).IsValid() {
			t.Errorf("%q is accepted, but is not valid JSON", body)
		}
	})
}
