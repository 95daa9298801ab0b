package eventloop

import "testing"

// TestResetReleasesLargeBody checks that a connection does not keep the memory of a large response.
func TestResetReleasesLargeBody(t *testing.T) {
	for size, want := range map[int]int{maxReusedBodyBytes: maxReusedBodyBytes, maxReusedBodyBytes + 1: 0} {
		r := Response{Body: make([]byte, size)}
		r.Reset()
		if cap(r.Body) != want {
			t.Errorf("Reset kept %d bytes of a body of %d bytes, want %d", cap(r.Body), size, want)
		}
	}
}

func TestResetReleasesResponseOfGoroutine(t *testing.T) {
	finished := make(chan struct{})
	x := &Exchange{Finish: func(func()) { close(finished) }}
	x.Go(func() {
		x.Response.AddHeader("Content-Type", "text/plain")
		x.Response.Body = append(x.Response.Body, "a product page"...)
	})
	<-finished
	x.Response.Reset()
	if kept := cap(x.Response.Body) + cap(x.Response.header); kept != 0 {
		t.Errorf("Reset kept %d bytes, want none", kept)
	}
}
