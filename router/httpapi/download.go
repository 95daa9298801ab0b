package httpapi

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"stockade/internal/sleep"
)

// streamFile responds with the file that write produces. If write fails after the response has begun, streamFile
// aborts the connection, so that the client notices that the file is incomplete.
//
// In HTTP/1.0, which proxies such as nginx use, a complete response also ends by closing the connection. Such a request
// gets the file as gzip if the client accepts that, because the gzip trailer then marks the end.
func (c *call) streamFile(mediaType, name string, write func(io.Writer) error) error {
	c.ctx = c.r.Context()
	out := c.newDownloadWriter(mediaType, name)
	out.isGzipped = !c.r.ProtoAtLeast(1, 1) && acceptsGzip(c.r.Header)
	var err error
	if out.isGzipped {
		err = writeAsGzip(out, write)
	} else {
		err = write(out)
	}
	if err != nil && c.status != 0 {
		c.Log.Warn("export aborted", "operation", c.operationName(), "request_id", c.requestID(), "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// maxDownloadSilence limits the pauses between two writes of a download, so that no timeout closes the connection.
const maxDownloadSilence = streamIdleTimeout / 2

// pauseDownload waits for up to d. It does not wait before the download has begun. It returns false if the request has
// ended.
func (c *call) pauseDownload(d time.Duration) bool {
	return sleep.For(c.ctx, min(d, time.Until(c.downloadWrittenAt.Add(maxDownloadSilence))))
}

// writeAsGzip wraps the output of write in the gzip format, without spending CPU time on compression. It omits the
// trailer if write fails.
func writeAsGzip(out io.Writer, write func(io.Writer) error) error {
	wrapped, _ := gzip.NewWriterLevel(out, gzip.NoCompression) // The level is valid.
	if err := write(wrapped); err != nil {
		return err
	}
	return wrapped.Close()
}

// acceptsGzip reports whether the Accept-Encoding header lists gzip with a weight above zero.
func acceptsGzip(h http.Header) bool {
	codings := strings.ToLower(strings.Join(h.Values("Accept-Encoding"), ","))
	for coding := range strings.SplitSeq(codings, ",") {
		name, parameter, hasWeight := strings.Cut(coding, ";")
		if strings.TrimSpace(name) == "gzip" {
			weight, _ := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(parameter), "q="), 64)
			return !hasWeight || weight > 0
		}
	}
	return false
}

// downloadWriter streams a file as the response body. It sends the headers with the first bytes, and extends the
// write deadline with every write.
type downloadWriter struct {
	c          *call
	connection *http.ResponseController
	mediaType  string
	fileName   string
	isGzipped  bool // The caller writes gzip data.
}

func (c *call) newDownloadWriter(mediaType, fileName string) *downloadWriter {
	return &downloadWriter{c: c, connection: http.NewResponseController(c.w), mediaType: mediaType, fileName: fileName}
}

// Write implements io.Writer.
func (w *downloadWriter) Write(p []byte) (int, error) {
	if w.c.status == 0 {
		w.c.announceOutcome(http.StatusOK)
		w.c.status = http.StatusOK
		h := w.c.headerWithDefaults()
		h[headerContentType] = []string{w.mediaType}
		h["Content-Disposition"] = []string{`attachment; filename="` + w.fileName + `"`}
		if w.isGzipped {
			h["Content-Encoding"] = []string{"gzip"}
		}
		w.c.w.WriteHeader(http.StatusOK)
	}
	w.c.downloadWrittenAt = time.Now()
	err := w.connection.SetWriteDeadline(time.Now().Add(streamIdleTimeout))
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return w.c.w.Write(p)
}
