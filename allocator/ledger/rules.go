package ledger

import "stockade/allocator"

// Rules returns the version of the rules by which the shard applies commands.
func (s *data) Rules() allocator.Rules { return s.rules }

// usesRules6 reports whether the rules of format 6 are in effect. Every rule that differs from format 5 must check it.
func (s *data) usesRules6() bool { return s.rules >= allocator.Rules6 }

// raiseRulesFor raises the rules version to the one that a command requires. Each version includes the earlier ones.
func (s *State) raiseRulesFor(c allocator.Command) {
	if needsFacts(c) {
		s.beginFacts()
	}
	versioned, ok := c.(allocator.Versioned)
	if !ok || versioned.RequiredRules() <= s.rules {
		return
	}
	s.beginFacts()
	s.rules = versioned.RequiredRules()
}
