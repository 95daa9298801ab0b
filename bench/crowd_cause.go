package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"

	"stockade/router/client"
)

// Cause is the reason why the last attempt of a call failed.
type Cause struct {
	// Status is the HTTP status of the response. It is 0 if there was no response.
	Status int `json:"http_status,omitempty"`
	// Code is Stockade's error code. It is empty if the response came from a proxy. For a call without a response, it
	// is one of the codes in descriptionsWithoutResponse.
	Code string `json:"code,omitempty"`
}

// These are the causes of calls that got no response.
var (
	causeTimeout           = Cause{Code: "timeout"}
	causeConnectionRefused = Cause{Code: "connection-refused"}
	causeConnectionFailed  = Cause{Code: "connection-failed"}
	causeNoFreeWorker      = Cause{Code: "no-free-worker"}
	causeGeneratorBehind   = Cause{Code: "generator-behind"}
	causeGeneratorSockets  = Cause{Code: "generator-out-of-sockets"}
)

var descriptionsWithoutResponse = map[Cause]string{
	causeTimeout:           "timeout",
	causeConnectionRefused: "connection refused",
	causeConnectionFailed:  "connection failed",
	causeNoFreeWorker:      "no free worker",
	causeGeneratorBehind:   "not sent by the load generator",
	causeGeneratorSockets:  "no free socket in the load generator",
}

var (
	causeOverloaded  = Cause{Status: http.StatusServiceUnavailable, Code: "overloaded"}
	causeSaleNotOpen = Cause{Status: http.StatusConflict, Code: string(client.SaleNotOpen)}
)

// String returns a description such as "HTTP 502", "HTTP 503 overloaded" or "timeout".
func (c Cause) String() string {
	if c.Status == 0 {
		return descriptionsWithoutResponse[c]
	}
	return strings.TrimSpace(fmt.Sprintf("HTTP %d %s", c.Status, c.Code))
}

func (c Cause) isFromProxy() bool { return c.Status != 0 && c.Code == "" }

// suggestsOverload reports whether too much load can explain the failure.
func (c Cause) suggestsOverload() bool {
	switch {
	case c.Status == 0:
		return c != causeConnectionRefused
	case c.isFromProxy():
		return c.Status == http.StatusServiceUnavailable || c.Status == http.StatusGatewayTimeout
	default:
		return c == causeOverloaded || c.Code == "deadline-exceeded" || c.Code == "outcome-unknown"
	}
}

// causeOfResponse returns the cause of an error response. As in the Go client, a body counts as Stockade's only if it
// repeats the status.
func causeOfResponse(status int, body []byte) Cause {
	var problem struct {
		Status int    `json:"status"`
		Code   string `json:"code"`
	}
	if json.Unmarshal(body, &problem) != nil || problem.Status != status {
		return Cause{Status: status}
	}
	return Cause{Status: status, Code: problem.Code}
}

// timeoutError is an error that reports whether it is a timeout. fasthttp's timeout does not implement net.Error.
type timeoutError interface {
	error
	Timeout() bool
}

// causeOfError returns the cause of an error of the Go client or of the network.
func causeOfError(err error) Cause {
	if e, ok := errors.AsType[*client.Error](err); ok && e.Problem != nil {
		if strings.HasPrefix(e.Problem.Code, "http-") { // The client gives such a code to the response of a proxy.
			return Cause{Status: e.Problem.Status}
		}
		return Cause{Status: e.Problem.Status, Code: e.Problem.Code}
	}
	timeout, isTimeout := errors.AsType[timeoutError](err)
	switch {
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE), errors.Is(err, syscall.EADDRNOTAVAIL):
		return causeGeneratorSockets
	case errors.Is(err, syscall.ECONNREFUSED):
		return causeConnectionRefused
	case isTimeout && timeout.Timeout():
		return causeTimeout
	default:
		return causeConnectionFailed
	}
}
