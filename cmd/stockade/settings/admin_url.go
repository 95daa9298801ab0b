package settings

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/pflag"
)

// defaultAdminAddr is the default listen address of the admin port.
const defaultAdminAddr = "127.0.0.1:8401"

// InheritedAdminURLs returns a command's admin URLs and their origin, if the environment has given them, directly or
// through the configuration file. Otherwise, or if the settings are invalid, the origin is empty.
func InheritedAdminURLs(flags *pflag.FlagSet) (urls []string, origin string) {
	loaded, err := Load(flags, ForClientCommands)
	if err != nil {
		return nil, ""
	}
	key := "ops-url"
	if !loaded.IsSet(key) {
		key = "ops"
	}
	sources, _ := readSources(flags) // Load has read them without an error.
	for _, src := range slices.Backward(sources) {
		if _, given := src.values[key]; !given {
			continue
		}
		if src.describeInherited == nil {
			break
		}
		return loaded.AdminURLs(), src.describeInherited(key)
	}
	return nil, ""
}

// defaultAdminURL returns the URL of the admin port that the validated sources configure for a node or router. A
// command that shares the settings of such a process thus reaches that process.
func defaultAdminURL(sources []source, usesTLS bool) string {
	listenAddr := defaultAdminAddr
	for _, src := range sources {
		if addr, given := src.values["ops"]; given {
			listenAddr = fmt.Sprint(addr)
		}
	}
	base := url.URL{Scheme: "http", Host: localAddrOf(listenAddr)}
	if usesTLS {
		base.Scheme = "https"
	}
	return base.String()
}

// localAddrOf returns the address at which a process on the same machine reaches an admin port. It returns the default
// address if the port number is not fixed.
func localAddrOf(listenAddr string) string {
	host, port, _ := net.SplitHostPort(listenAddr)
	if number, _ := strconv.Atoi(port); number == 0 {
		return defaultAdminAddr
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		// A listener on [::] accepts IPv4 too. Every certificate from "stockade certs create" covers this address.
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
