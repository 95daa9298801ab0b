package eventloop

import (
	"net/http"
	"strconv"
	"time"
)

// keepAliveHeader states how long a client can keep an idle connection. Without the header, Node.js closes its
// connections after four seconds, and needs a TLS handshake for its next request.
const keepAliveHeader = "Keep-Alive"

// keepAliveMargin is how much longer the server keeps an idle connection than it announces. Some clients use all of the
// announced time, and start counting later than the server. They would otherwise send into a closing connection.
const keepAliveMargin = 20 * time.Second

// keepAliveValue returns the value of keepAliveHeader for a server. It is empty if the server has no idle timeout
// beyond keepAliveMargin.
func keepAliveValue(server *http.Server) string {
	seconds := int((server.IdleTimeout - keepAliveMargin) / time.Second)
	if seconds <= 0 {
		return ""
	}
	return "timeout=" + strconv.Itoa(seconds)
}

// announceIdleTimeout wraps the handler of server, so that HTTP/1.1 responses have a Keep-Alive header with a little
// less than its IdleTimeout.
func announceIdleTimeout(server *http.Server) {
	value := keepAliveValue(server)
	if value == "" {
		return
	}
	handler := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 && r.ProtoMinor == 1 { // HTTP/2 forbids the header.
			w.Header().Set(keepAliveHeader, value)
		}
		handler.ServeHTTP(w, r)
	})
}
