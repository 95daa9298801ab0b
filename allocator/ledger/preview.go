package ledger

import (
	"iter"
	"slices"

	"stockade/allocator"
)

// Preview reads commands, and predicts the outcome of a Reserve without applying it. It holds the
// memory that this takes, so each goroutine needs its own; several may read one
// state concurrently. To clear that memory for each command would take longer than to read a Reserve.
//
// Leaders use it for SKUs that are sold out or have waiting requests. A request
// that would be refused for lack of units need not enter the log, but a retry
// must, to get the first answer.
type Preview struct {
	request allocator.Decoder
	reserve *allocator.Reserve // what Read has read
	plan    [allocator.MaxLines]planned
}

// Outlook is what a Preview predicts.
type Outlook struct {
	// Seen: the key was used before, and its first answer will be repeated.
	Seen bool
	// Code is this shard's outcome if the key is new.
	Code allocator.Code
	// Composed is the SKU that has components, with CodeSKUComposed.
	Composed allocator.SKU
}

// Inspect checks that b is a valid command, like DecodeCommand, but
// allocates nothing. A valid command can be applied; an invalid one in the log
// would stop every replica. It returns the first SKU of a Reserve, which points
// into b; nil for other commands. It fails with ErrCommand.
func (p *Preview) Inspect(b []byte) (sku allocator.SKU, err error) {
	c, err := p.request.Read(b)
	if r, ok := c.(*allocator.Reserve); ok {
		return r.Lines[0].SKU, nil
	}
	return "", err
}

// Read decodes a Reserve, which the other methods are about as long as cmd does not change; false for other
// commands and invalid bytes.
func (p *Preview) Read(cmd []byte) bool {
	if allocator.CommandKind(cmd) != allocator.KindReserve {
		return false
	}
	c, err := p.request.Read(cmd)
	p.reserve, _ = c.(*allocator.Reserve)
	return err == nil
}

// Reserve predicts what the command would meet now. The state's log time is that of its last entry, which may be long
// ago: now reports whether a sale has ended since.
func (p *Preview) Reserve(s *State, now allocator.Millis) (o Outlook) {
	v := p.reserve
	if _, _, o.Seen = s.records.Find(&v.Key); o.Seen {
		return o
	}
	if s.moved(&v.Key, &v.Buyer) {
		o.Code = allocator.CodeMoved
		return o
	}
	if s.forgotten(allocator.KindReserve, v.KeyTime) {
		o.Code = allocator.CodeKeyExpired
		return o
	}
	lines := p.plan[:len(v.Lines)]
	for i := range lines {
		l := &lines[i]
		l.Line, l.purchase, l.inStock = v.Lines[i], 0, v.InStock>>i&1 != 0
		l.bucket, l.known = s.stock.find(l.SKU)
	}
	code, worst := s.judgeAll(v, lines)
	if o.Code = code; code == allocator.CodeSKUComposed {
		o.Composed = lines[worst].SKU.Clone()
	}
	if (o.Code == allocator.CodeOK || o.Code > allocator.CodeSaleNotOpen) && s.ended(lines, now) {
		o.Code = allocator.CodeSaleNotOpen
	}
	return o
}

// ended reports whether the sale of some line is over by now.
func (s *data) ended(lines []planned, now allocator.Millis) bool {
	for i := range lines {
		if l := &lines[i]; l.known && s.stock.at(l.bucket).policy.Ended(now) {
			return true
		}
	}
	return false
}

// Lines copies the lines of the command.
func (p *Preview) Lines() []allocator.Line {
	lines := slices.Clone(p.reserve.Lines)
	for i := range lines {
		lines[i].SKU = lines[i].SKU.Clone()
	}
	return lines
}

// SKUs iterates over the SKUs and quantities of the command. The names point into it: who keeps one must copy it.
func (p *Preview) SKUs() iter.Seq2[allocator.SKU, allocator.Quantity] {
	return func(yield func(allocator.SKU, allocator.Quantity) bool) {
		for _, l := range p.reserve.Lines {
			if !yield(l.SKU, l.Quantity) {
				return
			}
		}
	}
}
