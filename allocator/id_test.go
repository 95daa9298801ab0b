package allocator

import (
	"errors"
	"strings"
	"testing"
)

var sampleIDs = []ReservationID{
	{0, 1}, {0, 2}, {1, 1}, {15, 123_456_789}, {MaxShards - 1, MaxSeq}, {512, 1 << 40},
}

func TestReservationIDText(t *testing.T) {
	for _, id := range sampleIDs {
		text := id.String()
		if len(text) != 18 || !strings.HasPrefix(text, "r-") || text != strings.ToLower(text) {
			t.Errorf("ID %v is formatted as %q, want r- and 16 lower-case characters", [2]any{id.Shard, id.Seq}, text)
		}
		for _, spelled := range []string{text, strings.ToUpper(text)} {
			if back, err := IDSalt(0).Parse(spelled); err != nil || back != id {
				t.Errorf("Parse(%q) = %v, %v, want %v and no error", spelled, back, err, id)
			}
		}
	}
}

// TestReservationIDTextIsStable compares IDs with the text of earlier releases, which shops keep with their orders.
func TestReservationIDTextIsStable(t *testing.T) {
	const salt = IDSalt(0xbeef)
	for text, id := range map[string]ReservationID{
		"r-00000000000037zg": {0, 1},
		"r-007g0007bf6hbp5p": {15, 123_456_789},
		"r-0800200000000heq": {512, 1 << 40},
		"r-0fzzzzzzzzzzyx8a": {1023, MaxSeq},
	} {
		if got := salt.Format(id); got != text {
			t.Errorf("ID %v is formatted as %q, want %q", [2]any{id.Shard, id.Seq}, got, text)
		}
		if got, err := salt.Parse(text); err != nil || got != id {
			t.Errorf("Parse(%q) = %v, %v, want %v and no error", text, got, err, id)
		}
	}
}

// TestReservationIDTypos checks that a wrong character or a swap of adjacent characters never yields another valid
// ID.
func TestReservationIDTypos(t *testing.T) {
	for _, id := range sampleIDs {
		text := []byte(id.String())
		for at := len(idPrefix); at < len(text); at++ {
			for _, c := range []byte(idAlphabet) {
				wrong := append([]byte(nil), text...)
				wrong[at] = c
				if c != text[at] {
					expectMistyped(t, string(wrong))
				}
			}
			if at+1 < len(text) && text[at] != text[at+1] {
				wrong := append([]byte(nil), text...)
				wrong[at], wrong[at+1] = text[at+1], text[at]
				expectMistyped(t, string(wrong))
			}
		}
	}
}

func expectMistyped(t *testing.T, text string) {
	t.Helper()
	if id, err := IDSalt(0).Parse(text); !errors.Is(err, ErrReservationIDChecksum) {
		t.Errorf("Parse(%q) = %v, %v, want ErrReservationIDChecksum", text, id, err)
	}
}

func TestReservationIDForm(t *testing.T) {
	good := ReservationID{3, 4}.String()
	for _, text := range []string{
		"", "r-", good[1:], good + "0", good[:len(good)-1], "x" + good[1:], "r_" + good[2:], good[:5] + "u" + good[6:],
		good[:5] + "é" + good[7:], ReservationID{}.String(), ReservationID{MaxShards, 1}.String(),
	} {
		if id, err := IDSalt(0).Parse(text); !errors.Is(err, ErrMalformedReservationID) {
			t.Errorf("Parse(%q) = %v, %v, want ErrMalformedReservationID", text, id, err)
		}
	}
}

// TestIDSalt checks that an ID can be parsed only with the salt that it was formatted with.
func TestIDSalt(t *testing.T) {
	salts := []IDSalt{0, 1, 0x8000, 0xbeef, 0xffff}
	for _, id := range sampleIDs {
		for _, written := range salts {
			text := written.Format(id)
			for _, read := range salts {
				back, err := read.Parse(text)
				same := written == read
				if same != (err == nil) || same && back != id || !same && !errors.Is(err, ErrReservationIDChecksum) {
					t.Errorf("ID %v formatted with salt %x and parsed with salt %x gave %v, %v, want success only for equal salts",
						[2]any{id.Shard, id.Seq}, written, read, back, err)
				}
			}
		}
	}
}
