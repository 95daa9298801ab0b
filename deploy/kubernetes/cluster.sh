#!/bin/sh
# cluster.sh DIR COMMAND… starts a Kubernetes cluster with four workers, runs the command there, and removes everything
# that it started. The image of the release in DIR is in a private registry at $registry, whose user and password are
# both "test". The command has kubectl and helm, and reaches pods and Services by their names: try "cluster.sh dist sh".
# With --no-workers in place of DIR, the script starts only the control plane, so no pod runs.
# All processes, networks and mounts are in namespaces that end with the command. The script requires root.
set -eu
self=$(realpath "$0")
programs=${XDG_CACHE_HOME:-$HOME/.cache}/stockade-kubernetes
machines='1 2 3 4'
export registry=10.9.0.1:5000

# start NAME COMMAND… runs it in the background, with a log.
start() {
  log=$dir/$1.log
  shift
  "$@" >"$log" 2>&1 &
}

# eventually COMMAND… repeats it until it succeeds, for at least a minute.
eventually() {
  tries=60
  until "$@" >/dev/null 2>&1; do
    tries=$((tries - 1))
    [ $tries -gt 0 ] || { echo "this does not succeed: $*" >&2; return 1; }
    sleep 1
  done
}

# install_programs installs the Kubernetes programs if they are missing. Version 1.34 is the newest in conda-forge.
# Newer kubelets also reject cgroups version 1.
install_programs() {
  PATH=$programs/bin:$PATH
  for tool in etcd coredns helm kubectl kubelet kube-apiserver kube-controller-manager kube-proxy kube-scheduler; do
    command -v $tool >/dev/null && continue
    command -v micromamba >/dev/null || { echo "Cannot run: $tool is missing. Install it, or micromamba." >&2; exit 1; }
    micromamba create -y -q -p "$programs" -c conda-forge etcd coredns kubernetes-helm \
      kubernetes-client=1.34 kubernetes-node=1.34 kubernetes-server=1.34 >/dev/null ||
      { echo "Cannot run: micromamba could not install Kubernetes." >&2; exit 1; }
  done
}

# build_pause_image builds the image that holds the namespaces of a pod, and saves it in $dir.
build_pause_image() {
  mkdir "$dir/pause"
  printf 'package main\n\nimport "time"\n\nfunc main() { time.Sleep(1 << 62) }\n' >"$dir/pause/main.go"
  CGO_ENABLED=0 go build -o "$dir/pause/pause" "$dir/pause/main.go"
  printf 'FROM scratch\nCOPY pause /\nENTRYPOINT ["/pause"]\n' >"$dir/pause/Containerfile"
  image=localhost/pause:$$
  podman build --quiet -t "$image" "$dir/pause" >/dev/null
  podman save --quiet -o "$dir/pause.tar" "$image"
  podman rmi "$image" >/dev/null
}

# enable_controllers ROOT passes the controllers of cgroups version 2 down to the machines, whose kubelets require them.
# Only the host's root cgroup can do so while it contains processes. Its controllers stay enabled afterward.
enable_controllers() {
  [ -e "$1/cgroup.controllers" ] || return 0 # In version 1, a cgroup has all controllers of its hierarchy.
  mkdir -p "$1/$group"
  for ancestor in "$1" "$1/$group"; do
    sed -E 's/[^ ]+/+&/g' "$ancestor/cgroup.controllers" >"$ancestor/cgroup.subtree_control" ||
      { echo "Cannot run: enabling the controllers of $ancestor failed. A container needs --cgroupns=host." >&2; exit 1; }
  done
}

# keep_kernel shows kubelets the settings that they would make, which are for all of this machine.
keep_kernel() {
  for set in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$dir/$(basename "${set%=*}")
    echo "${set#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${set%=*}"
  done
}

# connect gives each machine an address, and routes to the pods of all and to Services.
connect() {
  mount -t tmpfs tmpfs /run
  echo 1 >/proc/sys/net/ipv4/ip_forward
  ip link set lo up
  ip link add lan type bridge
  ip addr add 10.9.0.1/24 dev lan
  ip link set lan up
  for n in $machines; do
    ip netns add n$n
    ip link add n$n type veth peer name eth0 netns n$n
    ip link set n$n master lan up
    ip -n n$n link set lo up
    ip -n n$n addr add 10.9.0.1$n/24 dev eth0
    ip -n n$n link set eth0 up
    ip -n n$n route add default via 10.9.0.1
    ip route add 10.244.$n.0/24 via 10.9.0.1$n
  done
  ip route add 10.96.0.0/16 via 10.9.0.11
  printf 'nameserver 10.9.0.1\nsearch svc.cluster.local\n' >"$dir/resolv.conf"
  mount --bind "$dir/resolv.conf" /etc/resolv.conf
}

start_control() {
  openssl genrsa -out "$dir/key" 2048 2>/dev/null
  echo 'test,admin,1,system:masters' >"$dir/tokens"
  cat >"$KUBECONFIG" <<END
{apiVersion: v1, kind: Config, current-context: test, contexts: [{name: test, context: {cluster: test, user: admin}}],
clusters: [{name: test, cluster: {server: "https://10.9.0.1:6443", insecure-skip-tls-verify: true}}],
users: [{name: admin, user: {token: test}}]}
END
  cat >"$dir/Corefile" <<END
cluster.local {
  bind 10.9.0.1
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG test
  }
}
. {
  bind 10.9.0.1
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
  start etcd etcd --data-dir "$dir/etcd"
  # Pods have the labels of zones by default from 1.35 on.
  start apiserver kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir="$dir/apiserver" --advertise-address=10.9.0.1 \
    --service-cluster-ip-range=10.96.0.0/16 --token-auth-file="$dir/tokens" --authorization-mode=RBAC \
    --service-account-issuer=https://test --service-account-key-file="$dir/key" --service-account-signing-key-file="$dir/key" \
    --kubelet-preferred-address-types=InternalIP --feature-gates=PodTopologyLabelsAdmission=true
  eventually kubectl get --raw /readyz
  start controllers kube-controller-manager --kubeconfig="$KUBECONFIG" --use-service-account-credentials \
    --service-account-private-key-file="$dir/key" --root-ca-file="$dir/apiserver/apiserver.crt"
  start scheduler kube-scheduler --kubeconfig="$KUBECONFIG"
  start dns coredns -conf "$dir/Corefile"
}

# start_registry starts the private registry and pushes the release's image. The image gets a second tag, "next", to
# which a test can upgrade.
start_registry() {
  # The registry accepts only bcrypt hashes. This is one of the password "test".
  # shellcheck disable=SC2016
  echo 'test:$2y$04$StockadeTestRegistry..j7PZmsPbJH7t4O/1yFS2Qams8qrkCbu' >"$dir/htpasswd"
  cat >"$dir/registry.yaml" <<END
version: 0.1
http: {addr: "$registry"}
storage: {filesystem: {rootdirectory: $dir/registry}}
auth: {htpasswd: {realm: test, path: $dir/htpasswd}}
END
  start registry docker-registry serve "$dir/registry.yaml"
  eventually curl -fsS --user test:test "http://$registry/v2/"
  version=$(basename "$release"/stockade-image-*.tar .tar | sed 's/stockade-image-//')
  for tag in "$version" next; do
    skopeo copy --quiet --all --dest-tls-verify=false --dest-creds test:test \
      "oci-archive:$release/stockade-image-$version.tar" "docker://$registry/stockade:$tag"
  done
}

# print_volumes prints the manifests of two storage classes, "disks" and "archive", and of one volume of each class on
# each machine. Neither class is the default. As in most clouds, a claim is bound only when a pod uses it.
print_volumes() {
  for class in disks archive; do
    cat <<END
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: $class}, provisioner: kubernetes.io/no-provisioner,
volumeBindingMode: WaitForFirstConsumer, allowVolumeExpansion: true}
END
    for n in $machines; do
      cat <<END
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: n$n-$class}, spec: {storageClassName: $class,
capacity: {storage: 100Gi}, accessModes: [ReadWriteOnce], local: {path: /var/lib/volumes/$class},
nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [n$n]}]}]}}}}
END
    done
  done
}

# machine N runs one that has /var and /run of its own.
machine() {
  for own in var run; do
    mkdir -p "$dir/n$1/$own"
    mount --bind "$dir/n$1/$own" /$own
  done
  ln -s /run /var/run
  mkdir -p /var/lib/kubelet /var/lib/volumes/disks /var/lib/volumes/archive /var/log /var/tmp /run/cni
  for cgroups in $(findmnt -nt cgroup,cgroup2 -o TARGET); do mkdir -p "$cgroups/$group/n$1"; done
  cat >/run/cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp", "ipam":
  {"type": "host-local", "ranges": [[{"subnet": "10.244.$1.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
  # The score of a process can't be lowered on machines that are containers themselves.
  cat >/run/containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "$pause"
  restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
  conf_dir = "/run/cni"
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."$registry"]
  endpoint = ["http://$registry"]
END
  cat >/run/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
cgroupRoot: /$group/n$1
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [10.9.0.1]
clusterDomain: cluster.local
resolvConf: ""
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
failSwapOn: false
evictionHard: {nodefs.available: 1%}
END
  cat >/run/proxy.yaml <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: $KUBECONFIG}
hostnameOverride: n$1
clusterCIDR: 10.244.0.0/16
conntrack: {maxPerCore: 0}
END
  start "n$1-containerd" containerd --config /run/containerd.toml
  eventually ctr version
  ctr -n k8s.io images import "$dir/pause.tar" >/dev/null
  start "n$1-proxy" kube-proxy --config /run/proxy.yaml
  start "n$1-kubelet" kubelet --config /run/kubelet.yaml --kubeconfig "$KUBECONFIG" --hostname-override "n$1" \
    --node-ip "10.9.0.1$1" --node-labels "topology.kubernetes.io/zone=z$1"
  wait
}

start_workers() {
  keep_kernel
  start_registry
  for n in $machines; do MACHINE=$n nsenter --net=/run/netns/n$n unshare --mount "$self" & done
  print_volumes | kubectl apply -f - >/dev/null
  eventually kubectl wait --for condition=Ready node/n1 node/n2 node/n3 node/n4
}

# inside COMMAND… is the first process of the namespaces.
inside() {
  connect
  start_control
  [ -z "$release" ] || start_workers
  "$@"
}

# clean ends the first process, and so all others, and removes what outlives them.
clean() {
  status=$?
  trap - EXIT
  [ -z "$first" ] || pkill -KILL -P "$first" || true
  wait
  [ $status = 0 ] || tail -n 1 "$dir"/*.log >&2 || true # An early failure leaves no logs.
  for cgroups in $(findmnt -nt cgroup,cgroup2 -o TARGET); do
    [ ! -e "$cgroups/$group" ] || find "$cgroups/$group" -depth -type d -exec rmdir {} +
  done
  rm -rf "$dir"
  exit $status
}

if [ -n "${MACHINE-}" ]; then
  machine "$MACHINE"
elif [ $$ = 1 ]; then
  inside "$@"
else
  release=
  [ "$1" = --no-workers ] || release=$(realpath "$1")
  shift
  install_programs
  dir=$(mktemp -d)
  group=stockade-$$
  first=
  trap clean EXIT
  trap 'exit 1' INT TERM
  if [ -n "$release" ]; then
    enable_controllers /sys/fs/cgroup
    build_pause_image
    export pause="$image"
  fi
  export PATH release dir group KUBECONFIG="$dir/kubeconfig"
  unshare --net --mount --pid --fork --kill-child --mount-proc "$self" "$@" <&0 &
  first=$!
  wait $first
fi
