package kubernetes

import (
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	appsv1 "k8s.io/api/apps/v1"
)

// TestValuesSchema validates changes to values.yaml against the chart's schema, with the same library that Helm
// uses.
func TestValuesSchema(t *testing.T) {
	schema, err := jsonschema.NewCompiler().Compile("chart/values.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	for change, valid := range map[string]bool{
		"{}": true,
		"exporter: {destination: webhook, storage: 1Gi, settings: {STOCKADE_AFTER: 0}}":          true,
		"{nodes: 5, routers: 0, memory: 1.5Gi, storage: 100G, global: {a: b}}":                   true,
		"settings: {STOCKADE_IN_USE: 3, STOCKADE_INSECURE: true, GOMEMLIMIT: 3GiB, no_proxy: a}": true,
		"{imagePullSecrets: [{name: a}], nodeSelector: {a: b}, tolerations: [{key: a}]}":         true,
		"{routerImage: a, storageClass: b, backupStorageClass: c}":                               true,

		"nodez: 5": false, "nodes: 2": false, "memory: 4GB": false, "memory: 4": false, "image: {tag: a}": false,
		"settings: {log-level: debug}": false, "settings: {STOCKADE_JOIN: [a, b]}": false,
		"exporter: {destination: kafka}": false, "exporter: {to: a}": false,
		"{replicas: 5, nodes: 5}": true, "{replicas: 5, nodes: 4}": false, "{replicas: 4, nodes: 5}": false,
		"{cpu: 4, routerCPU: 1500m, strictZones: true}": true, "cpu: 0": false, "routerCPU: 2Gi": false, "strictZones: a": false,
		"backupSchedule: '*/5 * * * *'": true, "backupSchedule: '@daily'": true, "backupSchedule: 5m": false,
		"backupUpload: {image: a, command: [b], secret: c}": true, "backupUpload: {command: [b]}": false,
		"imagePullSecrets: [a]": false, "nodeSelector: {a: true}": false,
	} {
		if err := schema.Validate(chartValues(t, change)); valid != (err == nil) {
			t.Errorf("validating %s returned %v, want valid = %v", change, err, valid)
		}
	}
}

// TestNotesCreateSecrets checks that the chart's notes create every secret that the pods need, with the same
// commands as the comments in stockade.yaml. test.sh runs these commands.
func TestNotesCreateSecrets(t *testing.T) {
	notes, manifests := render(t, "NOTES.txt", "{}"), render(t, "stockade.yaml", "{}")
	for line := range strings.Lines(notes) {
		if strings.HasPrefix(line, "  ") && !strings.Contains(manifests, "# "+line) {
			t.Errorf("stockade.yaml lacks %s", line)
		}
	}
	for _, after := range strings.Split(manifests, "secretName: ")[1:] {
		if secret, _, _ := strings.Cut(after, ","); !strings.Contains(notes, "create secret generic "+secret+" ") {
			t.Errorf("the notes do not create the secret %s", secret)
		}
	}
}

// TestBindJobIsRenamed checks that an upgrade replaces the Job that binds the backup claim, because Kubernetes rejects
// a change to an existing Job.
func TestBindJobIsRenamed(t *testing.T) {
	name := regexp.MustCompile(`name: stockade-bind-backups-\w+`)
	before := name.FindString(render(t, "bind-backups.yaml", "{}"))
	after := name.FindString(render(t, "bind-backups.yaml", "image: other"))
	if before == after {
		t.Errorf("the Job has %q with both images, want different names", before)
	}
}

// TestScalingDownSparesReadyNodes lowers the number of nodes from five, and checks that the chart rejects the change
// if it would stop a pod that is ready.
func TestScalingDownSparesReadyNodes(t *testing.T) {
	pod := func(ready string) object {
		return object{"status": object{"conditions": []object{
			{"type": "PodScheduled", "status": "True"},
			{"type": "Ready", "status": ready},
		}}}
	}
	for _, test := range []struct {
		changes       string
		fourth, fifth object
		wantRemoval   string // The node that the error must name for removal, if any.
	}{
		{changes: "nodes: 6", fourth: pod("True"), fifth: pod("True")},
		{changes: "nodes: 5", fourth: pod("True"), fifth: pod("True")},
		{changes: "nodes: 4", fourth: pod("True"), fifth: pod("True"), wantRemoval: "stockade-4"},
		{changes: "nodes: 4", fourth: pod("True"), fifth: pod("False")},
		{changes: "nodes: 3", fourth: pod("True"), fifth: pod("False"), wantRemoval: "stockade-3"},
		{changes: "nodes: 3", fourth: pod("False")},
	} {
		_, err := executeTemplate("check-nodes.yaml", chartValues(t, test.changes), map[string]object{
			"StatefulSet/stockade": {"spec": object{"replicas": 5.0}},
			"Pod/stockade-2":       pod("True"),
			"Pod/stockade-3":       test.fourth,
			"Pod/stockade-4":       test.fifth,
		})
		rejected := err != nil
		if rejected != (test.wantRemoval != "") || rejected && !strings.Contains(err.Error(), "remove "+test.wantRemoval) {
			t.Errorf("the upgrade %+v returned %v", test, err)
		}
	}
}

// TestBackupVolumeSize checks that an upgrade resizes the backup volume only on request. A volume cannot shrink, and
// not every storage class can enlarge one.
func TestBackupVolumeSize(t *testing.T) {
	installed := map[string]object{
		"PersistentVolumeClaim/stockade-backups": {"spec": object{"resources": object{"requests": object{"storage": "30Gi"}}}},
	}
	for _, c := range []struct {
		changes  string
		existing map[string]object
		want     string
	}{
		{"{}", nil, "100Gi"},
		{"storage: 500Gi", nil, "500Gi"},
		{"{}", installed, "30Gi"},
		{"backupStorage: 200Gi", installed, "200Gi"},
	} {
		rendered, err := executeTemplate("stockade.yaml", chartValues(t, c.changes), c.existing)
		if err != nil || !strings.Contains(rendered, "\n  resources: {requests: {storage: "+c.want+"}") {
			t.Errorf("with %s and the objects %v, no claim has the size %s (error: %v)", c.changes, c.existing, c.want, err)
		}
	}
}

// nodeArgs returns the arguments of the nodes, with the given changes to the values.
func nodeArgs(t *testing.T, changes string) []string {
	t.Helper()
	for _, rendered := range renderObjects(t, changes) {
		if nodes, ok := rendered.(*appsv1.StatefulSet); ok {
			return nodes.Spec.Template.Spec.Containers[0].Args
		}
	}
	t.Fatal("the chart has no StatefulSet")
	return nil
}

func TestFiveReplicasHaveFiveInitialNodes(t *testing.T) {
	args := strings.Join(nodeArgs(t, "{replicas: 5, nodes: 7}"), " ")
	if !strings.Contains(args, "--replicas=5") || strings.Count(args, ".stockade:8402") != 5 {
		t.Errorf("the nodes have the arguments %s, want five replicas and five initial nodes", args)
	}
}

func TestUpgradeCannotChangeReplicas(t *testing.T) {
	choices := []string{"{replicas: 3, nodes: 5}", "{replicas: 5, nodes: 5}"}
	for _, installed := range choices {
		pod := object{"spec": object{"containers": []object{{"args": nodeArgs(t, installed)}}}}
		existing := map[string]object{"StatefulSet/stockade": {"spec": object{"template": pod}}}
		for _, wanted := range choices {
			_, err := executeTemplate("check-replicas.yaml", chartValues(t, wanted), existing)
			if wantError := wanted != installed; wantError != (err != nil) {
				t.Errorf("the upgrade from %s to %s returned %v, want an error: %v", installed, wanted, err, wantError)
			}
		}
	}
}
