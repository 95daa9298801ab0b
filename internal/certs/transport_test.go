package certs

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReloadingTransportFollowsRotation(t *testing.T) {
	authority := newTestAuthority(t)
	startServer := func() string {
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
		server.TLS = openMember(t, authority, "a").current.Load().serverConfigs[PeerPort] // It verifies the client too.
		server.StartTLS()
		t.Cleanup(server.Close)
		return server.URL
	}
	dir := filepath.Join(authority.dir, "r")
	transport, err := NewReloadingTransport(dir, new(http.Transport))
	check(t, err)
	defer transport.CloseIdleConnections()
	get := func(url string) error {
		response, err := (&http.Client{Transport: transport}).Head(url)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	oldServer := startServer()
	check(t, get(oldServer))

	check(t, authority.RotateCA())
	members, err := authority.MemberDirs()
	check(t, err)
	for _, member := range members {
		check(t, authority.Reissue(member, year))
	}
	check(t, authority.DistrustOldCAs())
	newServer := startServer()
	check(t, get(newServer))

	check(t, os.Truncate(filepath.Join(dir, trustedCAsFile), 10))
	check(t, get(newServer))
	err = get(oldServer)
	if err == nil || !strings.Contains(err.Error(), "unknown authority") || !strings.Contains(err.Error(), trustedCAsFile) {
		t.Errorf("a request to a server of the removed CA returned %v, want a rejection that also names the damaged file", err)
	}
}
