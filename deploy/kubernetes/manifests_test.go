package kubernetes

import (
	"flag"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

var update = flag.Bool("update", false, "generate stockade.yaml from the chart")

// TestManifestFileIsCurrent checks that stockade.yaml matches the chart's main template and its update policy, with
// default values. Only Helm needs the other templates.
func TestManifestFileIsCurrent(t *testing.T) {
	rendered := render(t, "stockade.yaml", "{}") + "---\n" + render(t, "update-policy.yaml", "{}")
	if *update {
		if err := os.WriteFile("stockade.yaml", []byte(rendered), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if committed, err := os.ReadFile("stockade.yaml"); err != nil || string(committed) != rendered {
		t.Errorf("stockade.yaml does not match the chart: run go test -update in this folder (%v)", err)
	}
}

// TestSettings checks that each setting reaches the manifests unchanged, including a large number.
func TestSettings(t *testing.T) {
	const changes = "settings: {STOCKADE_SNAPSHOT_ENTRIES: 1000000, STOCKADE_RETENTION: 15m, STOCKADE_INSECURE: true}"
	rendered := render(t, "stockade.yaml", changes)
	for _, want := range []string{`ENTRIES, value: "1000000"}`, `RETENTION, value: "15m"}`, `INSECURE, value: "true"}`} {
		if strings.Count(rendered, want) != 2 {
			t.Errorf("nodes and routers do not have %s", want)
		}
	}
}

// podsByKind returns the pod template of each object that has one, by the kind of the object.
func podsByKind(objects []runtime.Object) map[string]corev1.PodSpec {
	pods := make(map[string]corev1.PodSpec)
	for _, o := range objects {
		switch o := o.(type) {
		case *appsv1.StatefulSet:
			pods[o.Kind] = o.Spec.Template.Spec
		case *appsv1.Deployment:
			pods[o.Kind] = o.Spec.Template.Spec
		case *batchv1.CronJob:
			pods[o.Kind] = o.Spec.JobTemplate.Spec.Template.Spec
		case *batchv1.Job:
			pods[o.Kind] = o.Spec.Template.Spec
		}
	}
	return pods
}

// TestManifests checks the chart's objects, and the pods of nodes and routers.
func TestManifests(t *testing.T) {
	objects := renderObjects(t, "settings: {STOCKADE_IN_USE: 3}")
	kinds := make(map[string]int)
	for _, o := range objects {
		kinds[o.GetObjectKind().GroupVersionKind().Kind]++
		if nodes, ok := o.(*appsv1.StatefulSet); ok && *nodes.Spec.Replicas != 3 {
			t.Errorf("got %d replicas, want the 3 that --initial-cluster names", *nodes.Spec.Replicas)
		}
	}
	want := map[string]int{
		"Service": 3, "StatefulSet": 1, "Deployment": 1, "CronJob": 1, "Job": 1,
		"PersistentVolumeClaim": 1, "PodDisruptionBudget": 2, "NetworkPolicy": 1,
		"ValidatingAdmissionPolicy": 1, "ValidatingAdmissionPolicyBinding": 1,
	}
	if !maps.Equal(kinds, want) {
		t.Errorf("the chart creates %v, want %v", kinds, want)
	}
	pods := podsByKind(objects)
	checkPod(t, "node", pods["StatefulSet"])
	checkPod(t, "router", pods["Deployment"])
}

func TestUpdatePolicyCanBeLeftToAnAdministrator(t *testing.T) {
	if got := render(t, "update-policy.yaml", "updatePolicy: false"); got != "" {
		t.Errorf("with updatePolicy: false, the template renders %q, want nothing", got)
	}
}

// TestValuesReachAllPods checks the values that every pod needs in order to start, and the separate image of routers.
func TestValuesReachAllPods(t *testing.T) {
	const changes = `{image: "stockade:1", routerImage: "stockade:2", imagePullSecrets: [{name: registry}],
		nodeSelector: {pool: shop}, tolerations: [{key: dedicated, operator: Exists}]}`
	for kind, pod := range podsByKind(renderObjects(t, changes)) {
		if len(pod.ImagePullSecrets) != 1 || pod.NodeSelector["pool"] != "shop" || len(pod.Tolerations) != 1 {
			t.Errorf("the %s has the pull secrets %v, the selector %v and the tolerations %v, want one of each",
				kind, pod.ImagePullSecrets, pod.NodeSelector, pod.Tolerations)
		}
		want := "stockade:1"
		if kind == "Deployment" {
			want = "stockade:2"
		}
		if got := pod.Containers[0].Image; got != want {
			t.Errorf("the %s has the image %s, want %s", kind, got, want)
		}
	}
}

func TestCPURequests(t *testing.T) {
	for changes, want := range map[string][2]string{
		"{}":                           {"1", "500m"},
		"{cpu: 4, routerCPU: 1.5}":     {"4", "1500m"},
		"{cpu: 2500m, routerCPU: '2'}": {"2500m", "2"},
	} {
		pods := podsByKind(renderObjects(t, changes))
		request := func(kind string) string { return pods[kind].Containers[0].Resources.Requests.Cpu().String() }
		if got := [2]string{request("StatefulSet"), request("Deployment")}; got != want {
			t.Errorf("with %s, a node and a router request %q, want %q", changes, got, want)
		}
	}
}

func TestPodsAreSpreadOverZones(t *testing.T) {
	for changes, want := range map[string]corev1.UnsatisfiableConstraintAction{
		"{}":                corev1.ScheduleAnyway,
		"strictZones: true": corev1.DoNotSchedule,
	} {
		pods := podsByKind(renderObjects(t, changes))
		for kind, role := range map[string]string{"StatefulSet": "node", "Deployment": "router"} {
			spreadsRole := func(c corev1.TopologySpreadConstraint) bool {
				return c.TopologyKey == corev1.LabelTopologyZone && c.LabelSelector.MatchLabels["role"] == role && c.WhenUnsatisfiable == want
			}
			if got := pods[kind].TopologySpreadConstraints; !slices.ContainsFunc(got, spreadsRole) {
				t.Errorf("with %s, a %s has the constraints %+v, want %s for zones", changes, role, got, want)
			}
		}
	}
}

// TestExporter checks the exporter's pod for each kind of destination. TestManifests checks that it is off by default.
func TestExporter(t *testing.T) {
	for _, destination := range []string{"postgres", "webhook"} {
		objects := renderObjects(t, `{imagePullSecrets: [{name: registry}], nodeSelector: {pool: shop}, tolerations: [{key: a}],
			exporter: {destination: `+destination+`, settings: {STOCKADE_AFTER: 0}}}`)
		pod := objects[len(objects)-1].(*appsv1.StatefulSet).Spec.Template.Spec
		c := pod.Containers[0]
		hasState := slices.Contains(c.Args, "--state=/data/webhook.state")
		if c.Args[0] != "events" || hasState != (destination == "webhook") {
			t.Errorf("%s: the arguments are %q, want the events command, with a state file only for a webhook", destination, c.Args)
		}
		if c.Env[0].ValueFrom.SecretKeyRef == nil || !slices.Contains(c.Env, corev1.EnvVar{Name: "STOCKADE_AFTER", Value: "0"}) {
			t.Errorf("%s: the environment is %v, want the destination from a secret, and the setting", destination, c.Env)
		}
		if len(pod.ImagePullSecrets) != 1 || len(pod.NodeSelector) != 1 || len(pod.Tolerations) != 1 || *pod.EnableServiceLinks {
			t.Errorf("%s: the pod lacks the values for all pods, or has service links", destination)
		}
		if !*c.SecurityContext.ReadOnlyRootFilesystem || !*pod.SecurityContext.RunAsNonRoot || len(pod.Volumes[0].Secret.Items) != 1 {
			t.Errorf("%s: the pod needs a read-only root and a user, and must mount no private key", destination)
		}
		if c.Ports[0].Name != "metrics" {
			t.Errorf("%s: the port is named %q, but prometheus.yml scrapes the port named metrics", destination, c.Ports[0].Name)
		}
	}
}

func TestBackupSchedule(t *testing.T) {
	for changes, want := range map[string]string{
		"{}":                            `schedule: "7 * * * *"`,
		"backupSchedule: '*/5 * * * *'": `schedule: "*/5 * * * *"`,
	} {
		if !strings.Contains(render(t, "stockade.yaml", changes), want) {
			t.Errorf("with %s, the CronJob lacks %s", changes, want)
		}
	}
}

// TestBackupUpload renders the values in the manual. TestOperations in tests/e2e runs the same command of rclone.
func TestBackupUpload(t *testing.T) {
	page, err := os.ReadFile("../../docs/operations/backups.md")
	if err != nil {
		t.Fatal(err)
	}
	_, values, _ := strings.Cut(string(page), "```yaml\n")
	values, _, _ = strings.Cut(values, "```")
	pod := podsByKind(renderObjects(t, values))["CronJob"]
	if len(pod.InitContainers) != 1 || pod.InitContainers[0].Args[0] != "backup" || len(pod.Containers) != 1 {
		t.Fatalf("the pod has the init containers %+v and the containers %+v, want the backup before the upload", pod.InitContainers, pod.Containers)
	}
	upload := pod.Containers[0]
	command := strings.Replace(strings.Join(upload.Command, " "), " /backups ", " /var/lib/stockade-backups ", 1)
	if len(upload.Command) == 0 || !strings.Contains(string(page), "ExecStartPost="+command+"\n") {
		t.Errorf("the upload's command is %q, want the one that the manual gives for systemd", upload.Command)
	}
	if len(upload.EnvFrom) != 1 || !strings.Contains(string(page), "create secret generic "+upload.EnvFrom[0].SecretRef.Name+" ") {
		t.Errorf("the upload's environment is %+v, want the secret that the manual creates", upload.EnvFrom)
	}
	wantMounts := []corev1.VolumeMount{{Name: "backups", MountPath: "/backups", ReadOnly: true}, {Name: "tmp", MountPath: "/tmp"}}
	if !reflect.DeepEqual(upload.VolumeMounts, wantMounts) || len(pod.Volumes) != 3 {
		t.Errorf("the upload mounts %+v of the volumes %+v, want %+v and no certificate", upload.VolumeMounts, pod.Volumes, wantMounts)
	}
}

// TestEmptyValuesAreOmitted checks that an upgrade keeps the fields that an operator has patched into the objects. An
// empty list in the manifest would erase them, and the restarted pods could not be scheduled.
func TestEmptyValuesAreOmitted(t *testing.T) {
	rendered := render(t, "stockade.yaml", "{}")
	for _, field := range []string{"imagePullSecrets:", "nodeSelector:", "tolerations:"} {
		if strings.Contains(rendered, field) {
			t.Errorf("the default manifest has the field %s", field)
		}
	}
}

// TestStorageClasses checks the classes of the nodes' claims and of the backup claim. A claim without a class must
// omit the field, because an empty name disables the default class.
func TestStorageClasses(t *testing.T) {
	for changes, want := range map[string][]string{
		"{}":                       {"default", "default"},
		"storageClass: fast":       {"fast", "fast"},
		"backupStorageClass: safe": {"default", "safe"},
		"{storageClass: fast, backupStorageClass: safe}": {"fast", "safe"},
	} {
		var got []string
		for _, o := range renderObjects(t, changes) {
			switch o := o.(type) {
			case *appsv1.StatefulSet:
				got = append(got, storageClassOf(&o.Spec.VolumeClaimTemplates[0]))
			case *corev1.PersistentVolumeClaim:
				got = append(got, storageClassOf(o))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("with %s, the claims have the classes %q, want %q", changes, got, want)
		}
	}
}

func storageClassOf(claim *corev1.PersistentVolumeClaim) string {
	if claim.Spec.StorageClassName == nil {
		return "default"
	}
	return *claim.Spec.StorageClassName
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
	if live, ready := c.LivenessProbe.TimeoutSeconds, c.ReadinessProbe.TimeoutSeconds; min(live, ready) < 5 {
		t.Errorf("%s: the probes time out after %d and %d seconds, want at least 5 for a busy process", role, live, ready)
	}
	if got := c.ReadinessProbe.FailureThreshold; got > 3 {
		t.Errorf("%s: the pod stays ready for %d failed probes, want at most 3 because the disruption budget counts it", role, got)
	}
	if !ports[c.ReadinessProbe.HTTPGet.Port.StrVal] || !ports[c.LivenessProbe.HTTPGet.Port.StrVal] {
		t.Errorf("%s: a probe uses a port that the container does not declare", role)
	}
}
