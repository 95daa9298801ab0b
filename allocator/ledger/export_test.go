package ledger

import "sync"

var previews = sync.Pool{New: func() any { return new(Preview) }}

// ValidateCommand calls Preview.ValidateCommand, for tests that only need to know whether a command is valid.
func ValidateCommand(b []byte) error {
	p := previews.Get().(*Preview)
	defer previews.Put(p)
	_, err := p.ValidateCommand(b)
	return err
}
