package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
)

// These constants are the record types of a FastCGI request.
const (
	beginRequestRecord = 1
	paramsRecord       = 4
	stdinRecord        = 5
)

// pageCheckout requests a page from PHP-FPM. Like nginx with its default settings, it opens a connection for each
// request.
func pageCheckout(socket, page string) checkout {
	params := appendParam(nil, "REQUEST_METHOD", "POST")
	params = appendParam(params, "SCRIPT_FILENAME", page)

	responderRole := []byte{0, 1, 0, 0, 0, 0, 0, 0}
	request := appendRecord(nil, beginRequestRecord, responderRole)
	request = appendRecord(request, paramsRecord, params)
	request = appendRecord(request, paramsRecord, nil) // An empty record ends its stream.
	request = appendRecord(request, stdinRecord, nil)

	return func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err := conn.Write(request); err != nil {
			return err
		}
		response, err := io.ReadAll(conn)
		if err != nil {
			return err
		}
		if !bytes.Contains(response, []byte("\r\n\r\nconfirmed")) {
			return fmt.Errorf("the page responded with %q", response)
		}
		return nil
	}
}

func appendRecord(b []byte, recordType byte, content []byte) []byte {
	const version, requestID = 1, 1
	b = append(b, version, recordType)
	b = binary.BigEndian.AppendUint16(b, requestID)
	b = binary.BigEndian.AppendUint16(b, uint16(len(content)))
	b = append(b, 0, 0) // The length of the padding, and a reserved byte.
	return append(b, content...)
}

func appendParam(b []byte, name, value string) []byte {
	const fourByteLength = 1 << 31
	b = binary.BigEndian.AppendUint32(b, fourByteLength|uint32(len(name)))
	b = binary.BigEndian.AppendUint32(b, fourByteLength|uint32(len(value)))
	return append(b, name+value...)
}
