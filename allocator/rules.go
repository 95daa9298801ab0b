package allocator

// RulesVersion is the version of the rules by which a shard applies commands. Each version has the number of the
// format that introduced it. Zero stands for the rules of format 5 and earlier.
//
// A stored log must replay exactly, and replicas of two releases apply the same log during a rolling restart. A changed
// rule must therefore take effect at a fixed position in the log, which is where the version is raised.
type RulesVersion uint8

const (
	// Rules6 is the rules version of format 6. The file ledger/rules.go lists its changes.
	Rules6 RulesVersion = 6
	// Rules7 is the rules version of format 7. The same file lists its changes.
	Rules7 RulesVersion = 7
	// Rules9 is the rules version of format 9. Format 8 has the rules of format 7.
	Rules9 RulesVersion = 9
	// Rules10 is the rules version of format 10. Format 11 has the same rules.
	Rules10 RulesVersion = 10
	// Rules12 is the rules version of format 12.
	Rules12 RulesVersion = 12
	// Rules13 is the rules version of format 13.
	Rules13 RulesVersion = 13
	// NewestRules is the highest version that this release can apply.
	NewestRules = Rules13
)

// RulesOfFormat returns the rules version that a cluster with the given format version uses.
func RulesOfFormat(format uint8) RulesVersion {
	for _, rules := range []RulesVersion{Rules13, Rules12, Rules10, Rules9, Rules7, Rules6} {
		if format >= uint8(rules) {
			return rules
		}
	}
	return 0
}

// RaiseRules raises the rules version of a shard. It has no effect if the shard already uses that version or a higher
// one.
type RaiseRules struct {
	To RulesVersion
}

// Kind implements Command.
func (*RaiseRules) Kind() Kind { return KindRaiseRules }

// AppendTo implements Command.
func (c RaiseRules) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

func (c *RaiseRules) codeFields(x *coder) { codeNumber(x, &c.To, Rules6, NewestRules) }

// RequiredRules implements VersionedCommand.
func (c *RaiseRules) RequiredRules() RulesVersion { return c.To }

// VersionedCommand is implemented by commands that can use a feature of format 6 or later. Such a command raises
// the rules version of its shard before it is applied, because its sender may learn of an upgrade before the
// shard's leader does.
type VersionedCommand interface {
	// RequiredRules returns the lowest rules version that supports the command, or zero if every version does.
	RequiredRules() RulesVersion
}

// RequiredRules implements VersionedCommand.
func (c *Restock) RequiredRules() RulesVersion {
	return max(rules6If(c.KeyTime != 0), rules7If(c.FollowsReturn), rules13If(c.FormerKey != Key{}))
}

// RequiredRules implements VersionedCommand.
func (c *Adjust) RequiredRules() RulesVersion {
	return max(rules6If(c.hasFormat6Fields()), rules13If(c.OriginalSentAt != 0))
}

// RequiredRules implements VersionedCommand.
func (c *MoveStock) RequiredRules() RulesVersion {
	return max(rules6If(c.KeyTime != 0), rules7If(c.OnlyAllocated), rules13If(c.At != 0), c.Policy.requiredRules())
}

// RequiredRules implements VersionedCommand.
func (c *PutSKU) RequiredRules() RulesVersion {
	if c.PlannedAbsent || c.OnlyIfChanged || c.CountedAt != 0 {
		return Rules13
	}
	return max(rules6If(c.OnHand < 0), c.Policy.requiredRules(), rules12If(c.PlannedVersion != 0))
}

// RequiredRules implements VersionedCommand.
func (c *SetPaused) RequiredRules() RulesVersion {
	if c.hasJobAlone() || c.StoppedSince != 0 {
		return Rules13
	}
	return max(rules6If(c.IfMatch != 0), rules12If(c.Key != Key{} || c.PlannedVersion != 0))
}

// RequiredRules implements VersionedCommand.
func (c *CountBuyerUnits) RequiredRules() RulesVersion { return rules12If(c.Key != Key{}) }

// RequiredRules implements VersionedCommand.
func (c *DeleteSKU) RequiredRules() RulesVersion { return rules6If(c.IfStockStamp != 0) }

// RequiredRules implements VersionedCommand.
func (c *Reserve) RequiredRules() RulesVersion {
	return max(rules6If(isFormat6Cart(c.Lines, c.Bundles, c.NoBackorder)), rules7If(c.RejectOnly || !c.TokenScope.IsZero()))
}

// RequiredRules implements VersionedCommand.
func (c *JoinWaitlist) RequiredRules() RulesVersion { return rules7If(!c.TokenScope.IsZero()) }

// RequiredRules implements VersionedCommand.
func (*ResetBuyerCounts) RequiredRules() RulesVersion { return Rules7 }

// RequiredRules implements VersionedCommand.
func (*ClearWaitlist) RequiredRules() RulesVersion { return Rules7 }

// RequiredRules implements VersionedCommand.
func (c *Change) RequiredRules() RulesVersion {
	return max(rules6If(isFormat6Cart(c.Lines, c.Bundles, c.NoBackorder)), rules7If(c.RejectOnly))
}

// RequiredRules implements VersionedCommand.
func (c *Exchange) RequiredRules() RulesVersion {
	isFormat6 := isFormat6Cart(c.Lines, c.Bundles, c.NoBackorder) || len(c.RemovedLines) > MaxLinesFormat5
	return max(rules6If(isFormat6), rules7If(c.RejectOnly || c.WithinLimitGroup))
}

// RequiredRules implements VersionedCommand.
func (c *Confirm) RequiredRules() RulesVersion { return rules6If(len(c.Lines) > MaxLinesFormat5) }

// RequiredRules implements VersionedCommand.
func (c *Return) RequiredRules() RulesVersion {
	return max(rules6If(len(c.Lines) > MaxLinesFormat5), rules7If(c.ReplayOnly))
}

// RequiredRules implements VersionedCommand.
func (c *Ship) RequiredRules() RulesVersion { return rules6If(len(c.Lines) > MaxLinesFormat5) }

// RequiredRules implements VersionedCommand.
func (c *ShipSoldBefore) RequiredRules() RulesVersion { return rules7If(c.Key != Key{}) }

// RequiredRules implements VersionedCommand.
func (*CancelShipment) RequiredRules() RulesVersion { return Rules6 }

// requiredRules returns the lowest rules version that supports the policy, or zero if every version does.
func (p *Policy) requiredRules() RulesVersion {
	if p.DrawLength != 0 {
		return Rules10
	}
	return rules6If(p.Untracked)
}

// isFormat6Cart reports whether format 5 cannot express a cart.
func isFormat6Cart(lines, bundles []Line, noBackorder LineSet) bool {
	return len(lines) > MaxLinesFormat5 || len(bundles) > 0 || len(noBackorder.rest) > 0
}

func rules13If(required bool) RulesVersion {
	if required {
		return Rules13
	}
	return 0
}

func rules12If(required bool) RulesVersion {
	if required {
		return Rules12
	}
	return 0
}

func rules7If(required bool) RulesVersion {
	if required {
		return Rules7
	}
	return 0
}

func rules6If(required bool) RulesVersion {
	if required {
		return Rules6
	}
	return 0
}
