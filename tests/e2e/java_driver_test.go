package e2e

import (
	"net/http"
	"os"
	"os/exec"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// javaDriver is a process that runs the Java example on behalf of a test. Its code is testdata/java/Driver.java.
type javaDriver struct{ address string }

// javaSettings has the arguments of the example's constructor. Calls with equal settings share one instance.
type javaSettings struct {
	Addresses     []string `json:"addresses"`
	Token         string   `json:"token,omitempty"`
	CAFile        string   `json:"caFile"`
	TimeoutMillis int64    `json:"timeoutMillis"`
}

// javaOutcome has the status of the reservation that a call returned, or the fields of its failure.
type javaOutcome struct {
	Status           string
	Kind, Code       string
	IsOutcomeUnknown bool
}

// javaResult adds the parts of a call's result that a test cannot predict.
type javaResult struct {
	javaOutcome
	ID, Message string
}

func needJava(t *testing.T) {
	t.Helper()
	if os.Getenv("JAVA_EXAMPLE") == "" {
		t.Skip("needs a JDK and Jackson: make test-java")
	}
}

// startJavaDriver starts the driver from the classes that "make test-java" has compiled and put on CLASSPATH.
func startJavaDriver(t *testing.T) javaDriver {
	t.Helper()
	host := clitest.RandomLoopbackPrefix() + "1"
	driver := javaDriver{address: host + ":8480"}
	proctest.StartServer(t, exec.Command("java", "-XX:TieredStopAtLevel=1", "Driver", host, "8480"), driver.address, "/ready")
	return driver
}

// reserve reserves one unit of a SKU.
func (d javaDriver) reserve(settings javaSettings, key, sku string) javaResult {
	return d.call(settings, "reserve", key, map[string]any{"sku": sku, "quantity": 1, "ttl_seconds": 3600})
}

// call calls a method of the example. If the driver itself fails, the result has the kind "DRIVER".
func (d javaDriver) call(settings javaSettings, method, subject string, request map[string]any) (result javaResult) {
	body := map[string]any{"settings": settings, "method": method, "subject": subject, "request": request}
	response, err := apitest.Call(http.MethodPost, d.address, "/call", "", body)
	if err := decodeSuccess(response, err, &result); err != nil {
		return javaResult{javaOutcome: javaOutcome{Kind: "DRIVER"}, Message: err.Error()}
	}
	return result
}
