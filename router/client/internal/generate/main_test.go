package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
)

// TestOpenAPIClients checks that the generated files match the OpenAPI document and the templates.
func TestOpenAPIClients(t *testing.T) {
	files, err := renderFiles("../../../httpapi/openapi.json", "../..")
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		got, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s is out of date: run go generate ./router/client", path)
		}
	}
}

// TestOpenAPIClientComments checks that a description cannot break out of its comment, and that lists stay lists.
func TestOpenAPIClientComments(t *testing.T) {
	long := strings.Repeat("x", commentWidth-len(" * - "))
	for _, c := range []struct{ got, want string }{
		{formatBlockComment(2, "Accepts */*."), `  /** Accepts *\/*. */`},
		{formatBlockComment(0, "Cases:\n\n- "+long+" more"), "/**\n * Cases:\n *\n * - " + long + "\n *   more\n */"},
		{formatDocstring(4, `Has \n and """.`), `    """Has \\n and \"\"\"."""`},
		{formatDocstring(0, `Send "1"`), `"""Send "1"` + "\n" + `"""`},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

func TestOperationNeedsClass(t *testing.T) {
	api := new(spec)
	op, err := api.parseOperation("POST", "/v1/waitlist", &operationObject{Class: "demand"})
	if err != nil || op.Class != "demand" {
		t.Errorf("parseOperation returned the class %q and %v, want demand", op.Class, err)
	}
	for _, class := range []string{"", "urgent"} {
		if _, err := api.parseOperation("POST", "/v1/waitlist", &operationObject{Class: class}); err == nil {
			t.Errorf("parseOperation accepted the class %q, want an error", class)
		}
	}
}
