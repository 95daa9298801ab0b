package settings

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
)

// This file finds values that are valid, but probably not meant. They only cause warnings, because a node that started
// with such a value must start again.

var (
	// monthsPattern matches a duration whose first unit is a capital M. After another unit, as in 1H30M, it is clear.
	monthsPattern = regexp.MustCompile(`^\s*[\d.]+\s*M([^A-Za-z]|$)`)
	// zeroPaddedPattern matches an integer that YAML reads as an octal number, and whose decimal value differs.
	zeroPaddedPattern = regexp.MustCompile(`^0+[1-7][0-7]+$`)
)

// MinutesWarning returns a warning if a duration such as 1M looks like a number of months, and otherwise "". name says
// where the duration was given.
func MinutesWarning(name, text string) string {
	if _, err := parseDuration(text); err != nil || !monthsPattern.MatchString(text) {
		return ""
	}
	return fmt.Sprintf("%s is %q, in which M means minutes. For a month, write 30d. For minutes, write a lowercase m.", name, text)
}

// warningAbout returns a warning about the valid text that the source has for a setting, or "".
func (src source) warningAbout(setting *Setting, text string) string {
	name := fmt.Sprintf("setting %s (%s)", setting.Name, src.describeOrigin(setting.Name))
	if setting.Kind.isDuration {
		return MinutesWarning(name, text)
	}
	if written := src.rawScalars[setting.Name]; written != text && zeroPaddedPattern.MatchString(written) {
		return fmt.Sprintf("%s is %s, which YAML reads as the octal notation of %s. Write the number without leading zeros.", name, written, text)
	}
	return ""
}

// Warnings describes the values that are probably not meant.
func (s Values) Warnings() []string {
	var warnings []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if warning := s[name].warning; warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}
