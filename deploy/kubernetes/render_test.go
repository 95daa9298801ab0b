package kubernetes

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"text/template"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"sigs.k8s.io/yaml"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
)

// object is a decoded YAML or JSON object.
type object = map[string]any

// chartValues returns the chart's default values with the given changes, which are in YAML.
func chartValues(t *testing.T, changes string) object {
	t.Helper()
	defaults, err := os.ReadFile("chart/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	values := make(object)
	for _, text := range [][]byte{defaults, []byte(changes)} {
		// As in Helm, the detour through JSON makes every number a float64.
		asJSON, err := yaml.YAMLToJSON(text)
		if err != nil {
			t.Fatal(err)
		}
		var layer object
		if err := json.Unmarshal(asJSON, &layer); err != nil {
			t.Fatal(err)
		}
		mergeValues(values, layer)
	}
	return values
}

// mergeValues copies changes into values. As in Helm, it merges nested objects.
func mergeValues(values, changes object) {
	for key, change := range changes {
		nested, isObject := values[key].(object)
		if nestedChanges, ok := change.(object); ok && isObject {
			mergeValues(nested, nestedChanges)
		} else {
			values[key] = change
		}
	}
}

// helmFunctions returns the few functions of Helm that the chart uses, so that the tests do not need Helm. The
// function lookup finds the objects in existing, whose keys have the form KIND/NAME.
func helmFunctions(existing map[string]object) template.FuncMap {
	return template.FuncMap{
		"fail":      func(message string) (string, error) { return "", errors.New(message) },
		"int":       func(number float64) int { return int(number) },
		"lookup":    func(_, kind, _, name string) object { return existing[kind+"/"+name] },
		"sha256sum": func(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) },
		"toJson": func(value any) (string, error) {
			encoded, err := json.Marshal(value)
			return string(encoded), err
		},
		"untilStep": func(start, stop, step int) (numbers []int) {
			for n := start; n < stop; n += step {
				numbers = append(numbers, n)
			}
			return numbers
		},
	}
}

// executeTemplate renders one template of the chart for the namespace "stockade", in a Kubernetes cluster that has the
// given objects.
func executeTemplate(name string, values object, existing map[string]object) (string, error) {
	chart, err := template.New(name).Funcs(helmFunctions(existing)).ParseGlob("chart/templates/*")
	if err != nil {
		return "", err
	}
	var rendered bytes.Buffer
	err = chart.Option("missingkey=error").Execute(&rendered, object{
		"Release": object{"Namespace": "stockade"},
		"Chart":   object{"Version": "0.1.0", "AppVersion": "0.1.0"},
		"Values":  values,
	})
	return rendered.String(), err
}

// render renders one template for a new installation, with the given changes to the values.
func render(t *testing.T, name, changes string) string {
	t.Helper()
	rendered, err := executeTemplate(name, chartValues(t, changes), nil)
	if err != nil {
		t.Fatal(err)
	}
	return rendered
}

// renderObjects returns all objects that the chart creates. It decodes them strictly, so that an unknown or duplicate
// field is an error.
func renderObjects(t *testing.T, changes string) (objects []runtime.Object) {
	t.Helper()
	scheme := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(appsv1.AddToScheme, batchv1.AddToScheme, corev1.AddToScheme,
		networkingv1.AddToScheme, policyv1.AddToScheme, admissionv1.AddToScheme)
	if err := groups.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	decoder := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
	for _, name := range []string{"stockade.yaml", "update-policy.yaml", "bind-backups.yaml", "exporter.yaml"} {
		for document := range strings.SplitSeq(render(t, name, changes), "\n---\n") {
			if strings.TrimSpace(document) == "" {
				continue
			}
			decoded, _, err := decoder.Decode([]byte(document), nil, nil)
			if err != nil {
				t.Fatalf("cannot decode a manifest: %v\n%s", err, document)
			}
			objects = append(objects, decoded)
		}
	}
	return objects
}
