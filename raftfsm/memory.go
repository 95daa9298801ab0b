package raftfsm

// MemoryBytes returns an estimate of the memory that the state uses, or nil if there is none yet. It never waits. While a
// batch is being applied or a snapshot is being loaded, it returns the previous estimate. The caller must not modify the
// result.
func (f *FSM) MemoryBytes() *int64 {
	if f.mu.TryRLock() {
		defer f.mu.RUnlock()
		if f.state != nil {
			f.lastMemoryBytes.Store(new(f.state.Stats().MemoryBytes))
		}
	}
	return f.lastMemoryBytes.Load()
}
