package settings

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"

	"github.com/spf13/pflag"
)

// This file finds slips, which are values that have a meaning but were probably not meant.

// SlipError reports a slip. It is a usage error, except for a process that must start again with its old settings.
type SlipError struct{ error }

var (
	// monthsPattern matches a duration whose first unit is a capital M. After another unit, as in 1H30M, it is clear.
	monthsPattern = regexp.MustCompile(`^\s*[\d.]+\s*M([^A-Za-z]|$)`)
	// zeroPaddedPattern matches an integer that YAML reads as an octal number, and whose decimal value differs.
	zeroPaddedPattern = regexp.MustCompile(`^\+?0+[1-7][0-7]+$`)
)

// ErrMonths is the error for a duration such as 3M.
var ErrMonths = errors.New("must not have the unit M, which could mean months or minutes: write 30d for a month, or 1m for a minute")

var errOctal = errors.New("must not have leading zeros, because YAML reads it as an octal number: remove the zeros")

// checkTargetConflict returns a SlipError if the file of an explicit --config and STOCKADE_OPS_URL have no address in common.
// The variable would otherwise win over the file that the user has just named.
func checkTargetConflict(flags *pflag.FlagSet, file, environment source) error {
	inherited, isInherited := environment.values["ops-url"].(string)
	if !isInherited || !flags.Changed(configFileKey) || flags.Changed("ops-url") {
		return nil
	}
	var configured string
	if urls, isGiven := file.values["ops-url"]; isGiven {
		configured, _ = yamlToFlagText(urls, true) // The file was validated.
	} else if _, isGiven := file.values["ops"]; isGiven {
		configured = defaultAdminURL([]source{file}, false)
	} else {
		return nil
	}
	inheritedHosts := hostsOf(inherited)
	if slices.ContainsFunc(hostsOf(configured), func(host string) bool { return slices.Contains(inheritedHosts, host) }) {
		return nil
	}
	return SlipError{fmt.Errorf("the target is unclear, because %s and %s name different addresses: unset the variable, or pass --ops-url",
		file.describeOrigin("ops-url"), environment.describeOrigin("ops-url"))}
}

// hostsOf returns the host and port of each URL in a validated list.
func hostsOf(urls string) []string {
	var hosts []string
	for _, item := range splitList(urls) {
		if u, err := url.Parse(item); err == nil {
			hosts = append(hosts, u.Host)
		}
	}
	return hosts
}
