package httpapi

import (
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"stockade/router/problems"
)

// This file keeps foreign web pages from using a port through their visitor's browser.

// checkOrigin returns an error for a write request from a web page of another origin.
func (c *call) checkOrigin() error {
	site, origin := c.head.Header.Get("Sec-Fetch-Site"), c.head.Header.Get("Origin")
	if site == "" && origin == "" { // The request is not from a browser.
		return nil
	}
	header := http.Header{"Sec-Fetch-Site": {site}, "Origin": {origin}}
	return c.originGuard.Check(&http.Request{Method: c.head.Method, Host: c.head.Host, Header: header})
}

// checkHost returns an error if a port that only loopback protects gets a request for a foreign host name. The owner of
// such a name can point it at 127.0.0.1 (DNS rebinding), and the browser then treats the port as the page's own origin.
//
// A local proxy may forward its public name with checkouts. The data port therefore checks only the event stream, and the
// requests that have an Origin header, which a browser sends with every write.
func (c *call) checkHost() error {
	if !c.ReliesOnLoopback {
		return nil
	}
	isStream := c.route != nil && c.route.isStream
	if !c.isAdminPort && !isStream && c.head.Header.Get("Origin") == "" {
		return nil
	}
	if isLocalHost(c.head.Host) || c.Access != nil && c.Access.TokensRequired() {
		return nil
	}
	return &problems.Error{
		Code:   problems.CrossOrigin,
		Detail: "the host " + strconv.Quote(c.head.Host) + " is not accepted, because this port has no authentication and any web page could use such a name",
		Advice: ". Use localhost or an IP address, create an admin token, or start the process with --insecure",
	}
}

// isLocalHost reports whether the value of a Host header is an IP address, or a name outside the public DNS.
func isLocalHost(hostAndPort string) bool {
	host := (&url.URL{Host: hostAndPort}).Hostname()
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	return !strings.Contains(host, ".") || strings.HasSuffix(host, ".localhost") || strings.HasSuffix(host, ".internal")
}
