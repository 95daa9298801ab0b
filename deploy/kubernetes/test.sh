#!/bin/sh
# test.sh DIR installs the chart of the release in DIR, does what its notes say, and sells while all its pods are replaced.
# It is for the Kubernetes of cluster.sh.
set -eu
release=$(realpath "$1")
manifests=$(realpath "$(dirname "$0")/stockade.yaml")
work=$(mktemp -d)
cd "$work"
trap 'rm -rf "$work"' EXIT

fail() {
  echo "$1" >&2
  kubectl -n stockade get pods >&2
  kubectl -n stockade get events --field-selector type=Warning >&2
  kubectl -n stockade logs --prefix --tail 3 -l app=stockade >&2
  exit 1
}

# ready waits until all pods are, and new.
ready() {
  for set in statefulset/stockade deployment/stockade-router; do
    kubectl -n stockade rollout status $set --timeout 3m >/dev/null || fail "$set does not get ready"
  done
}

version=$(basename "$release"/stockade-image-*.tar .tar | sed 's/stockade-image-//')
tar -xf "$release/stockade-$version-linux-$(go env GOARCH).tar.gz" --strip-components 1
PATH=$work:$PATH

chart=$release/stockade-chart-$version.tgz
helm lint --strict --quiet "$chart"
helm template "$chart" --set nodez=5 2>&1 | grep -q nodez || fail "Helm takes a misspelt value"
helm install stockade "$chart" -n stockade --create-namespace --set "image=localhost/stockade:$version" >notes
kubectl apply --dry-run=server -f "$manifests" >/dev/null 2>applied || fail "stockade.yaml is refused: $(cat applied)"

# The last command of the notes makes a token.
sed -n 's/^  //p' notes >steps
sed '$d' steps | sh -eu >/dev/null
ready
token=$(tail -n 1 steps | sh -eu)

kubectl -n stockade exec stockade-0 -- /stockade sku put tee-black --on-hand 10 --certs /certs >/dev/null
curl -fsS --cacert certs/ca.crt -H "Authorization: Bearer $token" -H 'Content-Type: application/json' -H 'Idempotency-Key: 1' \
  -d '{"sku":"tee-black","quantity":1}' https://stockade-http.stockade/v1/reservations >/dev/null

stockade bench hot --target stockade-http.stockade:443 --ops-url https://stockade-ops.stockade --certs certs/router \
  --rate 100 --duration 60s --quiet >sale &
kubectl -n stockade rollout restart statefulset/stockade deployment/stockade-router >/dev/null
ready
wait $! || fail "the units do not add up: $(cat sale)"
cat sale
grep -q ' reserve  accepted ' sale || fail "nothing was sold"
! grep -E '^ +(reserve|repeat) ' sale | grep -qv ' accepted ' || fail "requests failed during the rolling restart"

kubectl -n stockade create job --from=cronjob/stockade-backup backup >/dev/null
kubectl -n stockade wait --for condition=Complete job/backup --timeout 1m >/dev/null || fail "no backup was made"
kubectl -n stockade logs job/backup
