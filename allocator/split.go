package allocator

// ActivateShard gives the number of active shards to a shard that a partial split has activated. Without the command,
// such a shard assumes that all shards are active. The leader proposes it before the shard's first reservation.
type ActivateShard struct {
	ActiveShards int
}

// Kind implements Command.
func (*ActivateShard) Kind() Kind { return KindActivateShard }

// AppendTo implements Command.
func (c ActivateShard) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

func (c *ActivateShard) codeFields(x *coder) { codeNumber(x, &c.ActiveShards, 2, MaxShards) }

// RequiredRules implements VersionedCommand.
func (*ActivateShard) RequiredRules() RulesVersion { return Rules10 }
