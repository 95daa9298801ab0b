#!/bin/sh
# test-updates.sh checks which node pods Kubernetes replaces during an update, and which it lets a drain evict. The script
# sets the status of the pods itself, so run it without workers: cluster.sh --no-workers test-updates.sh.
set -eu
chart=$(dirname "$0")/chart
controller=system:serviceaccount:kube-system:statefulset-controller

k() { kubectl -n stockade "$@"; }

fail() {
  echo "$1" >&2
  k get pods -o wide -L controller-revision-hash >&2
  k get events --field-selector involvedObject.kind=StatefulSet >&2
  exit 1
}

# await OBJECT FIELD VALUE waits until the object exists, and its field has the value.
await() {
  for _ in $(seq 240); do
    got=$(k get "$1" --ignore-not-found -o "jsonpath={$2}")
    [ "$got" != "$3" ] || return 0
    sleep 0.5
  done
  fail "$2 of $1 is '$got', want '$3'"
}

# await_image TAG N… waits until the pods with those numbers have the image.
await_image() {
  tag=$1
  shift
  for n in "$@"; do await "pod/stockade-$n" '.spec.containers[0].image' "stockade:$tag"; done
}

# set_status PHASE READY N… reports the status of pods, as a kubelet does.
set_status() {
  status=$(printf '{"status": {"phase": "%s", "conditions": [{"type": "Ready", "status": "%s"}]}}' "$1" "$2")
  shift 2
  for n in "$@"; do k patch pod "stockade-$n" --subresource status -p "$status" >/dev/null; done
}

# await_ready_count COUNT waits until the controller and the disruption budget have acted on the status of the pods.
await_ready_count() {
  await statefulset/stockade .status.availableReplicas "$1"
  await poddisruptionbudget/stockade .status.currentHealthy "$1"
}

apply() { helm upgrade --install stockade "$chart" -n stockade --create-namespace "$@" >/dev/null; }

# expect_rejection REASON COMMAND… fails unless the API server rejects the command for that reason.
expect_rejection() {
  reason=$1
  shift
  ! response=$("$@" 2>&1) || fail "'$*' succeeded, want a rejection with '$reason'"
  echo "$response" | grep -q "$reason" || fail "'$*' failed with '$response', want a rejection with '$reason'"
}

# evict N asks whether a drain could evict the pod.
evict() {
  printf '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "stockade-%s"}}' "$1" |
    kubectl create --raw "/api/v1/namespaces/stockade/pods/stockade-$1/eviction?dryRun=All" -f - >/dev/null
}

# replace N asks whether the controller could delete the pod. Only Kubernetes 1.37 and later try that during a stalled update.
replace() { k delete pod "stockade-$1" --as $controller --dry-run=server >/dev/null; }

# finish_update TAG N… checks that the pods are replaced in the given order.
finish_update() {
  version=$1
  shift
  for next in "$@"; do
    await_image "$version" "$next"
    set_status Running True "$next"
  done
  k rollout status statefulset/stockade --timeout 2m >/dev/null || fail "the update to $version did not finish"
}

apply --set image=stockade:1
finish_update 1 0 1 2
await_ready_count 3
evict 0 || fail "a node of a healthy cluster cannot be evicted"

set_status Running False 1
await_ready_count 2
expect_rejection 'disruption budget' evict 0
set_status Running True 1
await_ready_count 3
echo "a node that has fallen behind prevents the eviction of another one"

apply --set image=stockade:broken
await_image broken 2
set_status Running False 2
await_ready_count 2
expect_rejection 'disruption budget' evict 0
# A second node pauses, so the third one loses its quorum.
set_status Running False 1 0
await_ready_count 0
for old in 0 1; do
  await_image 1 $old
  expect_rejection 'this node is not ready' replace $old
  expect_rejection 'disruption budget' evict $old
done
k delete pod stockade-0 --dry-run=server >/dev/null || fail "an operator cannot delete a pod"
set_status Running True 0
await_ready_count 1
expect_rejection 'other nodes are not ready' replace 0
set_status Running True 1
await_ready_count 2
await_image 1 0 1
echo "a stalled update replaces no further pod"

helm rollback stockade -n stockade >/dev/null
finish_update 1 2
echo "a rollback replaces the stalled pod"

apply --set image=stockade:2
finish_update 2 2 1 0
echo "an update replaces all pods"

set_status Failed False 0
await pod/stockade-0 .status.phase Pending
finish_update 2 0
echo "a pod that has ended is recreated"

apply --set image=stockade:2 --set nodes=5
await_image 2 3 4
apply --set image=stockade:2
await statefulset/stockade .status.replicas 3
echo "pods that are not ready can be scaled down"
