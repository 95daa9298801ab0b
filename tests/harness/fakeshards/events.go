package fakeshards

import "stockade/raftfsm/events"

// RetainEvents makes each shard retain a number of bytes of events. Call it before the first command.
func (c *Cluster) RetainEvents(bytes int) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	for shard := range c.events {
		c.events[shard] = events.NewLog(bytes)
	}
}
