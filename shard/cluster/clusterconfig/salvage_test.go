package clusterconfig

import (
	"bytes"
	"testing"
)

func TestCorrectByte(t *testing.T) {
	const want = "{\n  \"node_id\": \"n1\"\n}\n"
	intact := addChecksum([]byte(want))
	for offset := range intact {
		damaged := bytes.Clone(intact)
		damaged[offset] ^= 1
		if got, ok := correctByte(damaged); !ok || string(got) != want {
			t.Errorf("correctByte(%q) returned %q and %t, want %q", damaged, got, ok, want)
		}
	}
	for _, damaged := range [][]byte{nil, intact[:len(intact)-2], bytes.Replace(intact, []byte("n1"), []byte("m2"), 1)} {
		if got, ok := correctByte(damaged); ok {
			t.Errorf("correctByte(%q) returned %q, want false", damaged, got)
		}
	}
}
