package kubernetes

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"text/template"

	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

var update = flag.Bool("update", false, "generate stockade.yaml from the chart")

// renderManifests returns the manifests that the chart generates with the given settings.
func renderManifests(t *testing.T, settings map[string]any) []byte {
	t.Helper()
	values := defaultValues(t)
	values["settings"] = settings
	return executeTemplate(t, "stockade.yaml", values)
}

func defaultValues(t *testing.T) map[string]any {
	t.Helper()
	text, err := os.ReadFile("chart/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	values := make(map[string]any)
	if err := yaml.Unmarshal(text, &values); err != nil {
		t.Fatal(err)
	}
	return values
}

// executeTemplate renders one template of the chart for the namespace "stockade". The chart uses no Helm-specific
// functions, so text/template can render it.
func executeTemplate(t *testing.T, name string, values map[string]any) []byte {
	t.Helper()
	chart, err := template.ParseFiles("chart/templates/" + name)
	if err != nil {
		t.Fatal(err)
	}
	var rendered bytes.Buffer
	data := map[string]any{"Release": map[string]any{"Namespace": "stockade"}, "Chart": map[string]any{"AppVersion": "0.1.0"}, "Values": values}
	if err := chart.Option("missingkey=error").Execute(&rendered, data); err != nil {
		t.Fatal(err)
	}
	return rendered.Bytes()
}

// TestManifestFileIsCurrent checks that stockade.yaml matches the chart's output with default values.
func TestManifestFileIsCurrent(t *testing.T) {
	rendered := renderManifests(t, nil)
	if *update {
		if err := os.WriteFile("stockade.yaml", rendered, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if committed, err := os.ReadFile("stockade.yaml"); err != nil || !bytes.Equal(committed, rendered) {
		t.Errorf("stockade.yaml does not match the chart: run go test -update in this folder (%v)", err)
	}
}

// TestSettings checks that each setting reaches the manifests unchanged, including a large number.
func TestSettings(t *testing.T) {
	rendered := renderManifests(t, map[string]any{"STOCKADE_SNAPSHOT_ENTRIES": 1e6, "STOCKADE_RETENTION": "15m", "STOCKADE_INSECURE": true})
	for _, want := range []string{`ENTRIES, value: "1000000"}`, `RETENTION, value: "15m"}`, `INSECURE, value: "true"}`} {
		if bytes.Count(rendered, []byte(want)) != 2 {
			t.Errorf("nodes and routers do not have %s", want)
		}
	}
}

// TestManifests decodes each document strictly, so that an unknown or duplicate field is an error. It then checks
// the objects and their pods.
func TestManifests(t *testing.T) {
	b := renderManifests(t, map[string]any{"STOCKADE_IN_USE": 3})
	codecs := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict)
	documents := yaml.NewDocumentDecoder(io.NopCloser(bytes.NewReader(b)))
	defer documents.Close()
	pods := make(map[string]corev1.PodSpec)
	kinds := make(map[string]int)
	buf := make([]byte, len(b)+1)
	for {
		n, err := documents.Read(buf)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		object, kind, err := codecs.UniversalDeserializer().Decode(buf[:n], nil, nil)
		if err != nil {
			t.Errorf("cannot decode a manifest: %v\n%s", err, buf[:n])
			continue
		}
		kinds[kind.Kind]++
		switch o := object.(type) {
		case *appsv1.StatefulSet:
			pods["node"] = o.Spec.Template.Spec
			if *o.Spec.Replicas != 3 {
				t.Errorf("got %d replicas, want the 3 that --initial-cluster names", *o.Spec.Replicas)
			}
		case *appsv1.Deployment:
			pods["router"] = o.Spec.Template.Spec
		}
	}
	for kind, want := range map[string]int{"Service": 3, "StatefulSet": 1, "Deployment": 1, "CronJob": 1, "PersistentVolumeClaim": 1, "PodDisruptionBudget": 2, "NetworkPolicy": 1} {
		if kinds[kind] != want {
			t.Errorf("%d of kind %s, want %d", kinds[kind], kind, want)
		}
	}
	for role, pod := range pods {
		checkPod(t, role, pod)
	}
}

// checkPod checks the requirements for the pods of nodes and routers.
func checkPod(t *testing.T, role string, pod corev1.PodSpec) {
	t.Helper()
	if pod.EnableServiceLinks == nil || *pod.EnableServiceLinks || pod.Affinity == nil || pod.Affinity.PodAntiAffinity == nil {
		t.Errorf("%s: it needs enableServiceLinks: false and an anti-affinity", role)
	}
	if pod.AutomountServiceAccountToken == nil || *pod.AutomountServiceAccountToken {
		t.Errorf("%s: the pod mounts a service account token, which it does not need", role)
	}
	c := pod.Containers[0]
	if c.Args[0] != role || c.ReadinessProbe == nil || c.LivenessProbe == nil || c.SecurityContext == nil ||
		!*c.SecurityContext.ReadOnlyRootFilesystem || !*pod.SecurityContext.RunAsNonRoot {
		t.Errorf("%s: it needs both probes, a read-only root and a user", role)
	}
	if _, version, _ := strings.Cut(c.Image, ":"); version == "" || version == "latest" {
		t.Errorf("%s: the image %s has no version", role, c.Image)
	}
	if c.Resources.Requests.StorageEphemeral().IsZero() || c.Resources.Limits.StorageEphemeral().IsZero() {
		t.Errorf("%s: it needs requests and limits of ephemeral storage", role)
	}
	if role == "node" && !c.Resources.Requests.Memory().Equal(*c.Resources.Limits.Memory()) {
		t.Error("a node's memory request differs from its limit, want them equal because a node uses all of its limit")
	}
	if !slices.Contains(c.Env, corev1.EnvVar{Name: "STOCKADE_IN_USE", Value: "3"}) {
		t.Errorf("%s: a setting is missing in %v", role, c.Env)
	}
	ports := make(map[string]bool)
	for _, p := range c.Ports {
		ports[p.Name] = true
	}
	if !ports[c.ReadinessProbe.HTTPGet.Port.StrVal] || !ports[c.LivenessProbe.HTTPGet.Port.StrVal] {
		t.Errorf("%s: a probe uses a port that the container does not declare", role)
	}
}
