package clusterconfig

import "testing"

// TestAddressReachesListener checks which pairs of addresses match without a test connection.
func TestAddressReachesListener(t *testing.T) {
	for _, tc := range []struct {
		known, listenAddr string
		want              bool
	}{
		{"10.0.0.1:8402", "10.0.0.1:8402", true},
		{"10.0.0.1:8402", "0.0.0.0:8402", true},
		{"10.0.0.1:8402", "[::]:8402", true},
		{"10.0.0.1:8402", ":8402", true},
		{"[::ffff:10.0.0.1]:8402", "10.0.0.1:8402", true},
		{"node-a:8402", "10.0.0.1:8402", true},
		{"localhost:8402", "127.0.0.1:8402", true},
		{"localhost:8402", "[::1]:8402", true},
		{"node-a:8402", "127.0.0.1:8402", false},
		{"10.0.0.1:8402", "127.0.0.1:8402", false},
		{"10.0.0.1:8402", "10.0.0.2:8402", false},
		{"10.0.0.1:8402", "0.0.0.0:8403", false},
		{"node-a:8402", "10.0.0.1:8403", false},
		{"10.0.0.1:8402", "nonsense", false},
		{"n1", "n1", true},
		{"n1", "n2", false},
	} {
		if got := addressReachesListener(tc.known, tc.listenAddr); got != tc.want {
			t.Errorf("addressReachesListener(%s, %s) = %v, want %v", tc.known, tc.listenAddr, got, tc.want)
		}
	}
}
