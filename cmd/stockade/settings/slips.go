package settings

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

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

// MayBeEmpty reports whether the empty flag of a setting is meant. Such a flag removes a stored zone, or an inherited credential.
func MayBeEmpty(name string) bool { return name == "zone" || name == "token" || name == "certs" }

// limitTargetToFile keeps only the addresses of STOCKADE_OPS_URL that the file of an explicit --config also names. It returns
// a SlipError if no address is left. The variable would otherwise win over the file that the user has just named.
func limitTargetToFile(merged Values, flags *pflag.FlagSet, file, environment source) error {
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
	shared := slices.DeleteFunc(splitList(inherited), func(inheritedURL string) bool {
		return !slices.ContainsFunc(splitList(configured), func(fileURL string) bool { return addrOf(fileURL) == addrOf(inheritedURL) })
	})
	if len(shared) == 0 {
		return SlipError{fmt.Errorf("the target is unclear, because %s and %s name different addresses: unset the variable, or pass --ops-url",
			file.describeOrigin("ops-url"), environment.describeOrigin("ops-url"))}
	}
	merged["ops-url"] = Value{Text: strings.Join(shared, ","), Origin: merged["ops-url"].Origin}
	return nil
}

// addrOf returns the host and port of a validated URL. It returns the same host for all usual names of the local machine.
func addrOf(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return rawURL
	}
	host := strings.ToLower(u.Hostname())
	if slices.Contains([]string{"127.0.0.1", "::1", "0.0.0.0", "::"}, host) {
		host = "localhost"
	}
	return net.JoinHostPort(host, u.Port())
}
