package httpapi

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"stockade/internal/testutil/openapitest"
)

// TestOperationExamples validates the example request and response that the API reference shows for each operation.
func TestOperationExamples(t *testing.T) {
	doc := loadOpenAPI()
	for path, item := range doc.Root["paths"].(map[string]any) {
		for method, value := range item.(map[string]any) {
			operation, isOperation := value.(map[string]any)
			if !isOperation {
				continue
			}
			t.Run(operation["operationId"].(string), func(t *testing.T) {
				pointer := "/paths/" + openapitest.EscapePointerToken(path) + "/" + method
				checkExampleRequest(t, path, pointer)
				body, _ := doc.Resolve(pointer + "/requestBody/required")
				file, _ := doc.Resolve(pointer + "/x-example/file")
				if checkExampleBodies(t, pointer+"/requestBody") == 0 && body == true && file == nil {
					t.Error("the required request body has no example")
				}
				examples, hasJSON := 0, false
				for status := range operation["responses"].(map[string]any) {
					examples += checkExampleBodies(t, pointer+"/responses/"+status)
					content, _ := doc.Resolve(pointer + "/responses/" + status + "/content/application~1json")
					hasJSON = hasJSON || content != nil
				}
				if hasJSON && examples == 0 {
					t.Error("no response has an example")
				}
			})
		}
	}
}

// checkExampleRequest compares the path, query and headers of x-example with the operation's parameters.
func checkExampleRequest(t *testing.T, path, pointer string) {
	t.Helper()
	doc := loadOpenAPI()
	rawTarget, _ := doc.Resolve(pointer + "/x-example/target")
	text, _ := rawTarget.(string)
	target, err := url.Parse(text)
	pattern := regexp.MustCompile(`{\w+}`).ReplaceAllString(path, "[^/]+")
	if err != nil || !regexp.MustCompile("^"+pattern+"$").MatchString(target.Path) {
		t.Fatalf("the example's target %q does not match %s", text, path)
	}
	var declared []string
	list, _ := doc.Resolve(pointer + "/parameters")
	parameters, _ := list.([]any)
	for _, value := range parameters {
		parameter := value.(map[string]any)
		if ref, ok := parameter["$ref"].(string); ok {
			resolved, _ := doc.Resolve(strings.TrimPrefix(ref, "#"))
			parameter = resolved.(map[string]any)
		}
		name := parameter["name"].(string)
		declared = append(declared, name)
		header, _ := doc.Resolve(pointer + "/x-example/headers/" + name)
		if parameter["in"] == "header" && parameter["required"] == true && header == nil {
			t.Errorf("the example lacks the required header %s", name)
		}
	}
	for name := range target.Query() {
		if !slices.Contains(declared, name) {
			t.Errorf("the example has the unknown query parameter %s", name)
		}
	}
}

// checkExampleBodies validates the examples of a request body or response, and returns their number.
func checkExampleBodies(t *testing.T, pointer string) (examples int) {
	t.Helper()
	doc := loadOpenAPI()
	value, pointer := doc.Resolve(pointer)
	holder, _ := value.(map[string]any)
	content, _ := holder["content"].(map[string]any)
	for media, entry := range content {
		example := entry.(map[string]any)["example"]
		if example == nil {
			continue
		}
		examples++
		body, err := json.Marshal(example)
		if err != nil {
			t.Fatal(err)
		}
		if text, isText := example.(string); isText {
			body = []byte(text)
		}
		if err := doc.CheckBody(pointer, openapitest.Response{Header: http.Header{"Content-Type": {media}}, Body: body}); err != nil {
			t.Error(err)
		}
	}
	return examples
}

// TestManualIsServed reads the API reference and another page of the manual from the admin port.
func TestManualIsServed(t *testing.T) {
	h := newHarness(t)
	for page, want := range map[string]string{
		"reference/README":       `<h1 id="api-reference">`,
		"reference/reservations": `<h2 id="post-v1reservationsidconfirm">POST /v1/reservations/{id}/confirm</h2>`,
		"guides/operate":         `id="rolling-restart"`,
	} {
		if a := h.do("GET", "/console/"+page+".html", "").wantStatus(http.StatusOK); !strings.Contains(string(a.body), want) {
			t.Errorf("the page %s does not contain %s", page, strconv.Quote(want))
		}
	}
}
