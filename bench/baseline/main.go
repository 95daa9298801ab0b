// Command baseline is an HTTP server that reads each request body and responds with a constant reservation. It uses
// net/http and does no other work, so it is a reference for Stockade's throughput on the same machine.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"time"
)

// responseBody has the length of a real reservation.
const responseBody = `{"id":"r-000g000000005a8x","status":"reserved","lines":[{"sku":"demo","quantity":1}],` +
	`"created_at":"2026-01-01T00:00:00.000Z","expires_at":"2026-01-01T00:10:00.000Z"}`

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: baseline ADDR")
	}
	l, err := net.Listen("tcp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Fprintln(os.Stdout, l.Addr())
	server := &http.Server{Handler: http.HandlerFunc(serveConstantResponse), ReadHeaderTimeout: 5 * time.Second}
	log.Fatal(server.Serve(l))
}

// serveConstantResponse discards the request body and sends responseBody.
func serveConstantResponse(w http.ResponseWriter, r *http.Request) {
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		return // The client has disconnected.
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("Location", "/v1/reservations/r-000g000000005a8x")
	h.Set("Request-Id", "32pkbbobfkehl1njdgwqca0g88")
	w.WriteHeader(http.StatusCreated)
	_, _ = io.WriteString(w, responseBody)
}
