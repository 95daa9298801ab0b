package cli

import (
	"io"
	"testing"
)

func TestTextWidth(t *testing.T) {
	for columns, want := range map[string]int{"": 80, "wide": 80, "0": 80, "-5": 80, "72": 72, "10": MinTextWidth, "500": MaxTextWidth} {
		t.Setenv("COLUMNS", columns)
		if got := OutputWrapWidth(io.Discard); got != want {
			t.Errorf("COLUMNS=%q gives width %d, want %d", columns, got, want)
		}
	}
}

func TestReflow(t *testing.T) {
	const text = `One two three four five
six.

  1. Seven eight nine ten
     eleven.
  - Twelve.

  a command that is longer than the width
Last.`
	const want = `One two three four
five six.

  1. Seven eight
     nine ten
     eleven.
  - Twelve.

  a command that is longer than the width
Last.
`
	if got := ReflowDescription(text, 19); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
