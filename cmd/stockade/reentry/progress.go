package reentry

import "sync"

// Progress says how far the current step has come. It is safe for concurrent use.
type Progress struct {
	mu          sync.Mutex
	step        string
	done, total int64
}

// Start begins a step that consists of total items.
func (p *Progress) Start(step string, total int) { p.Set(step, 0, int64(total)) }

// Set replaces the step and its progress.
func (p *Progress) Set(step string, done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.step = step
	p.done, p.total = done, total
}

// Add records that more items of the current step are done.
func (p *Progress) Add(items int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done += int64(items)
}

// Read returns the current step, which is empty before the first one.
func (p *Progress) Read() (step string, percent int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.step, min(100, 100*p.done/max(1, p.total))
}
