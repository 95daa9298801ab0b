package ledger

import "sync"

var previews = sync.Pool{New: func() any { return new(Preview) }}

// ValidateCommand is Preview.Inspect for tests that only want to know whether a command is valid.
func ValidateCommand(b []byte) error {
	p := previews.Get().(*Preview)
	defer previews.Put(p)
	_, err := p.Inspect(b)
	return err
}
