#!/bin/sh
# test.sh DIR runs a release's image: the demo by the line of the documents, and the nodes and routers of compose.yml.
# It sells through both.
set -eu
# The commands under test must not inherit the developer's settings.
for setting in $(env | grep -o '^STOCKADE_[A-Z0-9_]*'); do unset "$setting"; done
release=$(realpath "$1")
cd "$(dirname "$0")"

project=stockade-test-$$
image=localhost/$project
dir=$(mktemp -d)
tar -xf "$release"/stockade-*-linux-"$(go env GOARCH)".tar.gz -C "$dir" --strip-components 1
stockade=$dir/stockade

fail() { echo "$1" >&2; exit 1; }

# soon WHAT COMMAND… repeats it until it succeeds.
soon() {
  what=$1
  shift
  for _ in $(seq 240); do
    if "$@" >>"$dir/log" 2>&1; then return; fi
    sleep 0.25
  done
  fail "$what"
}

cleanup() {
  status=$?
  trap - EXIT
  of="label=io.podman.compose.project=$project"
  [ $status = 0 ] || { cat "$dir/log"; podman ps -aq --filter "$of" | xargs -r -n 1 podman logs --tail 20; } >&2
  {
    podman ps -aq --filter "$of" | xargs -r podman rm -f -v -t 0
    podman volume ls -q --filter "$of" | xargs -r podman volume rm
    podman network rm "${project}_default"
    podman rmi "$image"
  } >/dev/null 2>&1 || true
  rm -rf "$dir"
  exit $status
}
trap cleanup EXIT
trap 'exit 1' INT TERM

podman load --quiet -i "$(find "$release" -name 'stockade-image-*')" >"$dir/log" 2>&1
loaded=$(sed -n 's/^Loaded image: //p' "$dir/log")
podman tag "$loaded" "$image"
podman untag "$loaded" "$loaded"

label() { podman image inspect --format "{{index .Labels \"org.opencontainers.image.$1\"}}" "$image"; }
labels="$(label title) $(label licenses) $(label version)+$(label revision | cut -c -12)"
[ "$labels" = "Stockade Apache-2.0 $("$stockade" version | cut -d ' ' -f 2)" ] || fail "the image's labels say $labels"

# runc and the limits are for machines that are containers themselves.
limits='--ulimit nofile=4096:4096 --ulimit nproc=4096:4096'

# The demo has ports of its own on this machine, 23400 for 8400, and keeps its data in the image's /tmp.
line=$(grep -hE '^(docker|podman) run .* stockade dev ' ../../docs/operations/deployment.md | sed 's/ *#.*//' | cut -d ' ' -f 3- | sort -u)
[ "$(echo "$line" | grep -c .)" = 1 ] || fail "the documents do not have one line for the demo: $line"
# shellcheck disable=SC2046,SC2086 # a word for each
podman --runtime runc run --name "$project" --label "io.podman.compose.project=$project" $limits \
  $(echo "$line" | sed -e 's/:8400-8401:/:23400-23401:/' -e "s, stockade , $image ,") >"$dir/banner" 2>>"$dir/log" &
demo=$!
soon "the demo does not start" grep -q '^Press Ctrl-C' "$dir/banner"
! podman port "$project" | grep -v -e '-> 127.0.0.1:' || fail "the demo is published to other machines"
sed -i 's,//127.0.0.1:840,//127.0.0.1:2340,g' "$dir/banner"
console=$(awk '$1 == "Console" && $2 ~ "^http://127.0.0.1:" { print $2 }' "$dir/banner")
curl -fsS -H 'Accept: text/html' "$console" | grep -q '<title>Stockade' || fail "the console does not open: $(cat "$dir/banner")"
grep -E '^  (id=|curl )' "$dir/banner" | sh -e | grep -c '"confirmed"' >/dev/null || fail "the banner's commands sell nothing"
for file in LICENSE THIRD-PARTY-NOTICES.txt; do podman cp "$project:/licenses/$file" - | tar -xO | cmp - "$dir/$file"; done
podman kill --signal INT "$project" >/dev/null
wait $demo || fail "the demo does not end well"
echo "the demo sells"

# up SERVICE…
up() {
  podman-compose -p "$project" -f "$dir/compose.yml" --podman-args='--runtime runc' --podman-run-args="$limits" up -d "$@" >>"$dir/log" 2>&1
}

# Ports of its own on this machine: 18400 for 8400.
sed -e "s|image: stockade\$|image: $image|" -e 's/"127.0.0.1:/&1/g' compose.yml >"$dir/compose.yml"
up certs n1 n2 n3 r1 r2

for volume in node-certs router-certs prometheus-certs; do
  path=$(podman volume inspect --format '{{.Mountpoint}}' "${project}_$volume")
  [ "$(stat -c %u "$path" "$path/tls.key" | sort -u)" = 65532 ] || fail "user 65532 does not own the volume $volume"
  [ ! -e "$path/ca.key" ] || fail "the volume $volume has the CA's key"
done

podman cp "${project}_r1_1:/certs/router/." "$dir/certs"
export STOCKADE_CERTS="$dir/certs"
for ops in 18401 18411; do
  soon "the router at $ops does not get ready" "$stockade" health --ops-url https://127.0.0.1:$ops
done
podman exec "${project}_n1_1" /stockade health --live >>"$dir/log" 2>&1 # the image's health check

"$stockade" bench hot --target 127.0.0.1:18400 --target 127.0.0.1:18410 --rate 100 --duration 2s --warmup 0s --quiet --ops-url https://127.0.0.1:18401 | tee "$dir/bench"
grep -q '^proof: [1-9]' "$dir/bench" || fail "nothing was sold"

# The cluster grows by a changed number.
sed -i '/ n4: /s/scale: 0/scale: 1/' "$dir/compose.yml"
up n4
joined() { "$stockade" cluster status --json --ops-url https://127.0.0.1:18401 | tr -d ' \n' | grep -q '"id":"n4"'; }
soon "n4 has not joined" joined
# A new node gets a replica only once several shards are active.
"$stockade" cluster split --to 2 --yes --ops-url https://127.0.0.1:18401 >>"$dir/log" 2>&1 || fail "the cluster was not split"
votes() { "$stockade" cluster status --json --ops-url https://127.0.0.1:18401 | tr -d ' \n' | grep -q '"voters":\[[^]]*"n4"'; }
soon "n4 gets no part of the shards" votes
echo "n4 has joined"
