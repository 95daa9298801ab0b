package backupcmd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/internal/testutil/simtime"
)

// scriptedResponses is an http.RoundTripper that responds with one body after another.
type scriptedResponses []string

func (s *scriptedResponses) RoundTrip(*http.Request) (*http.Response, error) {
	if len(*s) == 0 {
		return nil, io.EOF
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.Body.WriteString((*s)[0])
	*s = (*s)[1:]
	return w.Result(), nil
}

func TestRestoreProgressPrintsEachChange(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node := &scriptedResponses{
			`{"operations":[]}`,
			`{"operations":[],"restore":{"phase":"verifying","percent":30}}`,
			`{"operations":[],"restore":{"phase":"replicating","percent":60}}`,
			`{"operations":[],"restore":{"phase":"loading","percent":100}}`,
			`{"operations":[],"restore":{"phase":"loading","percent":100}}`,
		}
		var out strings.Builder
		stop := showRestoreProgress(t.Context(), &out, admin.New("http://localhost", &http.Client{Transport: node}))
		time.Sleep(time.Minute)
		stop()
		want := "Verifying the backup: 30%\nCopying the backup to the replicas: 60%\nLoading the copied data into memory\n"
		if out.String() != want {
			t.Errorf("the output is %q, want %q", out.String(), want)
		}
	})
}
