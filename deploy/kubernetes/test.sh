#!/bin/sh
# test.sh DIR installs the chart of the release in DIR. It then upgrades and scales the cluster with Helm during a sale,
# as docs/operations/kubernetes.md describes, deletes all node pods at once, and upgrades after a full stop. Finally, it
# restores the cluster from one surviving volume, with the commands in docs/operations/kubernetes.md. Run it in the
# Kubernetes cluster of cluster.sh.
set -eu
# The commands under test must not inherit the developer's settings.
for setting in $(env | grep -o '^STOCKADE_[A-Z0-9_]*'); do unset "$setting"; done
release=$(realpath "$1")
manifests=$(realpath "$(dirname "$0")/stockade.yaml")
repository=$(realpath "$(dirname "$0")/../..")
work=$(mktemp -d)
cd "$work"
trap 'rm -rf "$work"' EXIT

fail() {
  echo "$1" >&2
  kubectl -n stockade get pods,pvc >&2
  kubectl -n stockade get events --field-selector type=Warning >&2
  kubectl -n stockade logs --prefix --tail 3 -l app=stockade >&2
  exit 1
}

# expect WHAT WANT GOT fails unless the last two arguments are equal.
expect() { [ "$2" = "$3" ] || fail "$1: got '$3', want '$2'"; }

# in_pod ARGUMENT… runs a Stockade command in the first node's pod.
in_pod() { kubectl -n stockade exec stockade-0 -- /stockade "$@" --certs /certs; }

# upgrade OPTION… applies values.yaml with the given overrides, and waits until the pods are ready.
upgrade() {
  helm upgrade stockade "$chart" -n stockade --values values.yaml --wait "$@" >/dev/null
}

# pods ROLE FIELD prints the distinct values of a field in the pods with that role, except for pods that are shutting down.
pods() {
  template="{{range .items}}{{if not .metadata.deletionTimestamp}}{{println $2}}{{end}}{{end}}"
  kubectl -n stockade get pods -l "role=$1" -o "go-template=$template" | sort -u
}

images() { pods "$1" '(index .spec.containers 0).image'; }

# count_rejections IP prints how many requests a pod has rejected for lack of stock.
count_rejections() {
  curl -fsS --cacert certs/ca.crt --cert certs/router/tls.crt --key certs/router/tls.key \
    --connect-to "::$1:8401" https://stockade-ops.stockade/metrics >metrics || fail "the metrics of $1 are not readable"
  awk '/^stockade_http_requests_total.*code="insufficient-stock"/ { sum += $NF } END { print sum + 0 }' metrics
}

# check_router_shares checks that default Go clients stay with the Service, and reach all three routers. The Service
# chooses at random, so a router gets less than half of its share in about one of 200,000 runs.
check_router_shares() {
  clients=150
  in_pod sku put sold-out --on-hand 0 >/dev/null
  STOCKADE_TOKEN=$token ./application -url https://stockade-http.stockade -ca certs/ca.crt -sku sold-out -clients $clients ||
    fail "the Go clients failed"
  total=0
  for router in $(pods router .status.podIP); do
    calls=$(count_rejections "$router")
    [ "$calls" -ge $((clients / 6)) ] || fail "the router at $router got $calls of $clients calls, want about a third"
    total=$((total + calls))
  done
  # A client may leave a router that a busy machine has stalled.
  [ $total -ge $((clients * 9 / 10)) ] || fail "the routers got $total of $clients calls, want at least 90%"
}

# router_runs prints a line for each router that changes if its pod is replaced or its container restarts.
router_runs() { pods router '.metadata.uid (index .status.containerStatuses 0).restartCount'; }

# await_sale IP waits until the router at that address has accepted a reservation, for about two minutes.
await_sale() {
  curl -fs --retry 120 --retry-max-time 120 --retry-delay 1 --retry-all-errors --max-time 10 --cacert certs/ca.crt \
    -H "Authorization: Bearer $token" -H 'Content-Type: application/json' -H "Idempotency-Key: $1" \
    -d '{"sku":"tee-black","quantity":1}' --connect-to "::$1:8400" https://stockade-http.stockade/v1/reservations >/dev/null
}

count_members() { in_pod cluster status | grep -c '^stockade-[0-9].* serving '; }

# manual_commands PAGE HEADING FIRST LAST prints a range of the command blocks that follow a heading of the manual.
manual_commands() {
  sed -n "/^#* $2\$/,\$p" "$repository/docs/operations/$1" |
    awk -v first="$3" -v last="$4" '/```$/ { inside = 0 } inside && block >= first && block <= last; /```bash$/ { inside = 1; block++ }' |
    sed -e 's/^   //' -e "s,dist/stockade-chart-VERSION.tgz,$chart," -e "s,image: busybox,image: \"$busybox\","
}

restore_commands() { manual_commands kubernetes.md 'Restore a backup' "$@"; }

full_stop_commands() { manual_commands kubernetes.md 'Upgrade after a full stop' "$@"; }

# confirm_order KEY sells two units, and prints the URL of the order.
confirm_order() {
  curl -fsS --cacert certs/ca.crt -H "Authorization: Bearer $token" -H 'Content-Type: application/json' -H "Idempotency-Key: $1" \
    -d '{"sku":"tee-black","quantity":2}' https://stockade-http.stockade/v1/reservations >reservation
  url=https://stockade-http.stockade/v1/reservations/$(grep -o 'r-[0-9a-z]\{16\}' reservation | head -n 1)
  curl -fsS --cacert certs/ca.crt -H "Authorization: Bearer $token" -X POST "$url/confirm" >/dev/null
  echo "$url"
}

# is_confirmed URL reads an order. It retries, because a Service learns of new routers shortly after they are ready.
is_confirmed() {
  curl -fsS --retry 10 --retry-connrefused --cacert certs/ca.crt -H "Authorization: Bearer $token" "$1" | grep -q '"status":"confirmed"'
}

# check_full_stop confirms an order, and then follows the manual to change the image. The order must survive.
check_full_stop() {
  order=$(confirm_order before-stop)
  full_stop_commands 1 2 | sh -eu >claims || fail "the cluster was not stopped"
  expect "the pods after the stop" "" "$(kubectl -n stockade get pods -l 'role in (node, router, exporter)' -o name)"
  expect "the number of volumes to copy" 3 "$(grep -c '^data-stockade-[0-9]' claims)"
  sed -i "s,^image: .*,image: $image," values.yaml
  full_stop_commands 3 3 | sh -eu >/dev/null || fail "the cluster did not start after the full stop"
  expect "the nodes' image after the full stop" "$image" "$(images node)"
  expect "the routers' image after the full stop" "$image" "$(images router)"
  is_confirmed "$order" || fail "the order from before the full stop is not readable"
}

# push_busybox builds an image from this system's BusyBox, and lets all pods pull it and run on any worker.
push_busybox() {
  mkdir -p busybox/bin
  cp "$(command -v busybox)" busybox/bin
  for program in ls sleep tar; do ln -s busybox busybox/bin/$program; done
  tar -C busybox -cf busybox.tar bin
  skopeo copy --quiet --dest-tls-verify=false --dest-creds test:test tarball:busybox.tar "docker://$busybox"
  kubectl -n stockade patch serviceaccount default -p '{"imagePullSecrets":[{"name":"registry"}]}' >/dev/null
  kubectl taint nodes --all dedicated- >/dev/null
}

# supply_empty_volumes erases the nodes' volumes, and lets new claims use them.
supply_empty_volumes() {
  find "${dir:?}"/n*/var/lib/volumes/disks -mindepth 1 -delete
  for n in 1 2 3 4; do
    kubectl patch pv "n$n-disks" -p '{"spec":{"claimRef":null}}' >/dev/null
  done
}

# check_restore confirms an order after the last backup, and then follows the manual. The order must survive.
check_restore() {
  order=$(confirm_order late)
  echo "$token" >shop.token
  push_busybox
  kubectl -n stockade delete jobs --all --cascade=foreground >/dev/null
  restore_commands 1 3 >collect
  CLUSTER_ID=$(in_pod cluster status --json | sed -En 's/.*"cluster_id": *"(.{8}).*/\1/p') sh -eu collect >/dev/null || fail "the data was not collected"
  restore_commands 4 4 >start
  head -n 1 start | sh -eu >/dev/null
  supply_empty_volumes
  sed 1d start | sh -eu >/dev/null || fail "the empty cluster did not start"
  restore_commands 5 5 | sh -eu >restored || fail "the backup was not loaded"
  ! grep 'cannot confirm that router' restored || fail "the restore did not reach all routers"
  kubectl -n stockade port-forward pod/stockade-0 8401 >/dev/null &
  forwarding=$!
  stockade health --wait 1m --ops-url https://localhost:8401 --certs certs/nodes >/dev/null
  restore_commands 6 7 | sh -eu >/dev/null || fail "the last steps of the restore failed"
  kill $forwarding
  is_confirmed "$order" || fail "the old token cannot read the order from after the backup"
}

version=$(basename "$release"/stockade-image-*.tar .tar | sed 's/stockade-image-//')
tar -xf "$release/stockade-$version-linux-$(go env GOARCH).tar.gz" --strip-components 1
PATH=$work:$PATH
CGO_ENABLED=0 go build -C "$repository" -buildvcs=false -o "$work/application" ./tests/kubernetes
image=${registry:?run this script with cluster.sh}/stockade:$version
next_image=$registry/stockade:next
busybox=$registry/busybox:1

chart=$release/stockade-chart-$version.tgz
helm lint --strict --quiet "$chart"
helm template "$chart" --set nodez=5 2>&1 | grep -q nodez || fail "Helm accepts a misspelled value"

# The manifest's comments contain the commands that create the namespace and the secrets. The last one creates a token.
sed -n 's/^#   //p' "$manifests" >steps
sed '$d' steps | sh -eu >/dev/null
kubectl apply --dry-run=server -f "$manifests" >/dev/null 2>applied || fail "stockade.yaml is rejected: $(cat applied)"

# Kubernetes creates a namespace's service account in the background, and rejects pods until then.
kubectl -n stockade wait --for create --timeout 2m serviceaccount/default >/dev/null

# The registry is private, so a pod without the pull secret cannot start.
kubectl -n stockade run no-secret --image "$image" >/dev/null
kubectl -n stockade wait --for 'jsonpath={..waiting.reason}=ImagePullBackOff' --timeout 2m pod/no-secret >/dev/null ||
  fail "a pod without the pull secret did not reach ImagePullBackOff"
kubectl -n stockade delete pod no-secret --wait=false >/dev/null

# No pod can start without the toleration, and no claim can be bound without its storage class.
kubectl taint nodes --all dedicated=stockade:NoSchedule >/dev/null
kubectl label nodes --all pool=stockade >/dev/null
kubectl -n stockade create secret docker-registry registry --docker-username test --docker-password test \
  --docker-server "$registry" >/dev/null
cat >values.yaml <<END
image: $image
imagePullSecrets: [{name: registry}]
nodeSelector: {pool: stockade}
tolerations: [{key: dedicated, value: stockade, effect: NoSchedule}]
strictZones: true
storageClass: disks
backupStorageClass: archive
backupSchedule: "@yearly"
backupUpload: {image: $image, command: [/stockade, backup, verify, /backups]}
END
helm install stockade "$chart" -n stockade --values values.yaml --wait >/dev/null || fail "the installation failed"

token=$(tail -n 1 steps | sh -eu)
in_pod sku put tee-black --on-hand 10 >/dev/null
curl -fsS --cacert certs/ca.crt -H "Authorization: Bearer $token" -H 'Content-Type: application/json' -H 'Idempotency-Key: 1' \
  -d '{"sku":"tee-black","quantity":1}' https://stockade-http.stockade/v1/reservations >/dev/null

until [ -e stop-selling ]; do
  stockade bench hot --target stockade-http.stockade:443 --ops-url https://stockade-ops.stockade --certs certs/router \
    --rate 50 --duration 30s --quiet
done >sale &
sale=$!

upgrade --set "routerImage=$next_image" || fail "the routers were not upgraded"
expect "the routers' image" "$next_image" "$(images router)"
expect "the nodes' image before their upgrade" "$image" "$(images node)"
sed -i "s,^image: .*,image: $next_image," values.yaml
upgrade || fail "the nodes were not upgraded"
expect "the nodes' image" "$next_image" "$(images node)"

upgrade --set nodes=4 --set routers=3 || fail "the cluster was not scaled up"
expect "members after scaling up" 4 "$(count_members)"
check_router_shares

! upgrade 2>rejection || fail "Helm stopped a node that was still a member"
grep 'cluster remove stockade-3' rejection | sh -eu >/dev/null || fail "the suggested command failed: $(cat rejection)"
kubectl -n stockade wait --for condition=Ready=false pod/stockade-3 >/dev/null
upgrade || fail "the cluster was not scaled down"
kubectl -n stockade delete pvc data-stockade-3 >/dev/null
expect "members after scaling down" 3 "$(count_members)"

touch stop-selling
wait $sale || fail "the units do not add up: $(cat sale)"
grep ' reserve  accepted ' sale || fail "nothing was sold"
! grep -E '^ +(reserve|repeat) ' sale | grep -qv ' accepted ' || fail "requests failed during the upgrades: $(cat sale)"

# All nodes leave gracefully, and return at new addresses.
routers_before=$(router_runs)
kubectl -n stockade delete pods -l role=node >/dev/null
kubectl -n stockade rollout status statefulset/stockade --timeout 5m >/dev/null || fail "the deleted node pods did not return"
for router in $(pods router .status.podIP); do
  await_sale "$router" || fail "the router at $router sells nothing after all node pods were deleted"
done
in_pod health --cluster --wait 2m >/dev/null || fail "the cluster is not healthy after all node pods were deleted"
expect "the routers' pods and restarts" "$routers_before" "$(router_runs)"

check_full_stop

kubectl -n stockade create job --from=cronjob/stockade-backup backup >/dev/null
kubectl -n stockade wait --for condition=Complete job/backup --timeout 1m >/dev/null || fail "no backup was created"
kubectl -n stockade logs job/backup -c upload | grep 'intact and balanced' || fail "the upload container cannot read the backup"

check_restore
