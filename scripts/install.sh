#!/usr/bin/env bash
# Installs the tools of the Makefile's tasks. It starts no service, because tests start their own servers.
#
# Usage:
#   install.sh GROUP                  installs the missing Debian packages of a group in this file
#   install.sh debian PACKAGE...      installs Debian packages
#   install.sh conda NAME PACKAGE...  installs packages from conda-forge into bin/NAME, and replaces its contents
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

install_from_debian() {
  local advice="Required packages are missing. On Debian, run as root: apt-get install $*"
  [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || fail "$advice"
  echo "installing $*"
  policy=/usr/sbin/policy-rc.d # Its exit code 101 keeps packages from starting services.
  if [ ! -e $policy ]; then
    trap 'rm -f $policy' EXIT
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod +x $policy
  fi
  apt-get update -qq >/dev/null || fail "$advice"
  DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "$@" >/dev/null || fail "$advice"
}

install_from_conda() {
  local prefix=$root/bin/$1
  shift
  command -v micromamba >/dev/null || fail \
    "Installing $* from conda-forge requires micromamba (a single binary that does not need root)." \
    'See "Micromamba Installation" in the Mamba documentation, or run "brew install micromamba". Then run this command again.'
  echo "installing $* into $prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$@" >/dev/null
}

missing=()

# need COMMAND PACKAGE... marks the packages as missing if the command does not exist.
need() {
  command -v "$1" >/dev/null || missing+=("${@:2}")
}

need_compiler() {
  local compiler=${CC:-cc}
  need "${compiler%% *}" gcc libc6-dev
}

need_release_tools() {
  need npm nodejs npm
  need /usr/bin/pip3 python3-pip python3-venv
  need runc runc
  need podman podman iptables
  need podman-compose podman-compose
  # Podman chooses its network backend permanently on first use, so its network tools must be installed with it.
  need /usr/lib/podman/aardvark-dns aardvark-dns
  need /usr/lib/podman/netavark netavark
}

need_package_tools() {
  need rpm rpm
  need dnf dnf
  need ip iproute2
}

need_network_tools() {
  need ip iproute2
  need iptables iptables
}

need_check_tools() {
  need_compiler
  need_release_tools
  need_package_tools
  compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || missing+=(postgresql)
  for tool in chromium composer curl flake8 haproxy logrotate pgbouncer spin strace; do
    need $tool $tool
  done
  need promtool prometheus
  need systemd-analyze systemd
  need php php-cli php-curl php-zip
  need phpcs php-codesniffer
  need cgi-fcgi libfcgi-bin php-fpm php-apcu
  need uwsgi_python3 uwsgi-plugin-python3
  need /usr/bin/gunicorn gunicorn python3-gevent
}

need_kubernetes_tools() {
  need_network_tools
  for tool in conntrack containerd curl docker-registry openssl runc skopeo; do
    need $tool $tool
  done
  need /usr/lib/cni/ptp containernetworking-plugins
}

case ${1:-} in
  check) need_check_tools ;;
  compiler) need_compiler ;;
  kubernetes) need_kubernetes_tools ;;
  network) need_network_tools ;;
  packages) need_package_tools ;;
  release) need_release_tools ;;
  strace) need strace strace ;;
  debian) missing=("${@:2}") ;;
  conda) install_from_conda "${@:2}" ;;
  *) fail "Unknown group \"${1:-}\". See the usage at the top of $0." ;;
esac
[ ${#missing[@]} = 0 ] || install_from_debian "${missing[@]}"
