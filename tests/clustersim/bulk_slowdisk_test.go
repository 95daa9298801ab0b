package clustersim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// TestBulkJobsCompleteOnSlowDisks checks that slow fsyncs delay bulk jobs, but do not make them reject SKUs.
func TestBulkJobsCompleteOnSlowDisks(t *testing.T) {
	type load struct {
		syncTime time.Duration
		skus     int
	}
	loads := []load{{slowestSupportedSync, 70}}
	if suite.Includes(suite.Full) {
		loads = append(loads, load{100 * time.Millisecond, 1000})
	}
	for _, l := range loads {
		t.Run(l.syncTime.String(), func(t *testing.T) {
			withSlowDiskCluster(t, func(t *testing.T, c *slowDiskCluster) {
				c.start()
				setSyncTime(l.syncTime, c.hosts...)
				file := "sku,qty\n"
				for i := range l.skus {
					file += fmt.Sprintf("cap-%d,4\n", i)
				}
				var imported api.ImportSummary
				c.postWithoutTimeout("/v1/skus/import?delivery=DN-3", file, &imported)
				if imported.Created != l.skus {
					t.Fatalf("the import returned %+v, want %d created SKUs", imported, l.skus)
				}
				for _, job := range [][2]string{
					{"/v1/bulk", `{"prefix":"cap-","paused":true}`},
					{"/v1/bulk", `{"prefix":"cap-","paused":false}`},
					{"/v1/bulk", `{"prefix":"cap-","sold_before":"2000-01-01T00:00:00Z"}`},
					{"/v1/bulk/undo", `{"id":"` + imported.ID + `"}`},
				} {
					var result api.BulkResult
					c.postWithoutTimeout(job[0], job[1], &result)
					if result.Changed != l.skus {
						t.Fatalf("POST %s with %s returned %+v, want %d changed SKUs", job[0], job[1], result, l.skus)
					}
				}
			})
		})
	}
}

// postWithoutTimeout sends a request to the admin port of the first host, and decodes the response.
func (c *slowDiskCluster) postWithoutTimeout(path, body string, response any) {
	c.t.Helper()
	via := c.hosts[0]
	r := httptest.NewRequest(http.MethodPost, "http://"+via.name+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/json")
	w := httptest.NewRecorder()
	began := time.Now()
	via.adminHandler.ServeHTTP(w, r)
	c.t.Logf("POST %s took %v", path, time.Since(began))
	if err := json.Unmarshal(w.Body.Bytes(), response); err != nil || w.Code != http.StatusOK {
		c.t.Fatalf("POST %s returned %d %s (error %v), want 200", path, w.Code, w.Body, err)
	}
}
