package e2e

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"stockade/raftfsm"
)

// startObjectStorage serves one bucket with the part of the S3 API that the manual's recipe uses. The rclone of Debian cannot
// serve S3 itself. The test fails if an uploaded object is not a complete backup.
func startObjectStorage(t *testing.T, bucket string) *httptest.Server {
	var objects sync.Map // The content of each object, by key.
	// The recipe must not fetch this newer backup of another cluster.
	objects.Store("stockade-29990101T000000Z-0ther1d0.backup", []byte("not this cluster's backup"))
	uploadedAt := time.Now().UTC().Truncate(time.Second)
	entityTag := func(content []byte) string { return fmt.Sprintf(`"%x"`, md5.Sum(content)) }
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /"+bucket+"/{key}", func(w http.ResponseWriter, r *http.Request) {
		content, err := io.ReadAll(r.Body)
		if err == nil {
			_, err = raftfsm.VerifyBackupChecksums(bytes.NewReader(content))
		}
		if err != nil {
			t.Errorf("the uploaded object %s is not a complete backup: %v", r.PathValue("key"), err)
		}
		objects.Store(r.PathValue("key"), content)
		w.Header().Set("ETag", entityTag(content))
	})
	mux.HandleFunc("GET /"+bucket+"/{key}", func(w http.ResponseWriter, r *http.Request) {
		content, exists := objects.Load(r.PathValue("key"))
		if !exists {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("ETag", entityTag(content.([]byte)))
		http.ServeContent(w, r, "", uploadedAt, bytes.NewReader(content.([]byte)))
	})
	mux.HandleFunc("GET /"+bucket, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<ListBucketResult>")
		for key, content := range objects.Range {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>",
				key, len(content.([]byte)), uploadedAt.Format(time.RFC3339))
		}
		fmt.Fprint(w, "</ListBucketResult>")
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server
}
