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

# cannot_run reports that a task lacks a tool. long-tests.sh recognizes the prefix of the message.
cannot_run() {
  fail "Cannot run: $1" "${@:2}"
}

install_from_debian() {
  if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
    cannot_run "required tools are missing: ${missing_tools[*]:-$*}." \
      "Install them with your package manager. On Debian, run as root: apt-get install $*"
  fi
  local failure="apt-get could not install $*."
  echo "installing $*"
  policy=/usr/sbin/policy-rc.d # Its exit code 101 keeps packages from starting services.
  if [ ! -e $policy ]; then
    trap 'rm -f $policy' EXIT
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod +x $policy
  fi
  apt-get update -qq >/dev/null || cannot_run "$failure"
  DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "$@" >/dev/null || cannot_run "$failure"
}

install_from_conda() {
  local prefix=$root/bin/$1
  shift
  command -v micromamba >/dev/null || cannot_run \
    "installing $* from conda-forge requires micromamba (a single binary that does not need root)." \
    'See "Micromamba Installation" in the Mamba documentation, or run "brew install micromamba". Then run this command again.'
  echo "installing $* into $prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$@" >/dev/null ||
    cannot_run "micromamba could not install $* from conda-forge."
}

missing_tools=()
missing_packages=()

# mark_missing TOOL PACKAGE... records a missing tool, and the Debian packages that provide it.
mark_missing() {
  missing_tools+=("$1")
  missing_packages+=("${@:2}")
}

# need COMMAND PACKAGE... marks the packages as missing if the command does not exist.
need() {
  command -v "$1" >/dev/null || mark_missing "$@"
}

need_compiler() {
  local compiler=${CC:-cc}
  need "${compiler%% *}" gcc libc6-dev
}

need_release_tools() {
  need git git
  need gzip gzip
  need npm nodejs npm
  python3 -m pip --version >/dev/null 2>&1 || mark_missing pip python3-pip
  [[ $(tar --version 2>/dev/null) == *GNU* ]] || mark_missing 'GNU tar' tar
}

# Podman chooses its network backend permanently on first use, so its network tools must be installed with it.
need_podman() {
  need podman podman iptables runc netavark aardvark-dns
}

need_container_tools() {
  need_podman
  for tool in curl podman-compose runc; do
    need $tool $tool
  done
  for helper in aardvark-dns netavark; do
    [ -x /usr/lib/podman/$helper ] || [ -x /usr/libexec/podman/$helper ] || mark_missing $helper $helper
  done
}

need_systemd_tools() {
  need_podman
  need runc runc
  need debootstrap debootstrap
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

need_mysql_tools() {
  need mariadb-install-db mariadb-server
  /usr/bin/python3 -c 'import pymysql' 2>/dev/null || mark_missing PyMySQL python3-pymysql
}

need_php_tools() {
  need php php-cli
  for extension in apcu curl zip; do
    php --ri $extension >/dev/null 2>&1 || mark_missing php-$extension php-$extension
  done
  compgen -G '/usr/sbin/php-fpm*' >/dev/null || mark_missing PHP-FPM php-fpm
  need cgi-fcgi libfcgi-bin
  need phpcs php-codesniffer
}

need_java_tools() {
  need javac default-jdk-headless
  [ -e /usr/share/java/jackson-databind.jar ] || mark_missing Jackson libjackson2-databind-java
}

need_check_tools() {
  need_compiler
  need_release_tools
  need_container_tools
  need_package_tools
  need /usr/bin/pip3 python3-pip
  /usr/bin/python3 -c 'import ensurepip' 2>/dev/null || mark_missing venv python3-venv
  compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || mark_missing PostgreSQL postgresql
  for tool in chromium composer curl flake8 haproxy jq logrotate pgbouncer rclone shellcheck spin strace; do
    need $tool $tool
  done
  [ -x /usr/sbin/nginx ] || need nginx nginx
  need promtool prometheus
  need systemd-analyze systemd
  need_php_tools
  need_java_tools
  need uwsgi_python3 uwsgi-plugin-python3
  need /usr/bin/gunicorn gunicorn
  /usr/bin/python3 -c 'import gevent' 2>/dev/null || mark_missing gevent python3-gevent
}

need_kubernetes_tools() {
  need_network_tools
  for tool in conntrack containerd curl docker-registry openssl runc skopeo; do
    need $tool $tool
  done
  dpkg -s busybox-static >/dev/null 2>&1 || mark_missing "a static BusyBox" busybox-static
  need /usr/lib/cni/ptp containernetworking-plugins
}

case ${1:-} in
  check) need_check_tools ;;
  compiler) need_compiler ;;
  containers) need_container_tools ;;
  image) need_podman ;;
  java) need_java_tools ;;
  kubernetes) need_kubernetes_tools ;;
  mysql) need_mysql_tools ;;
  network) need_network_tools ;;
  packages) need_package_tools ;;
  release) need_release_tools ;;
  strace) need strace strace ;;
  systemd) need_systemd_tools ;;
  debian) missing_packages=("${@:2}") ;;
  conda) install_from_conda "${@:2}" ;;
  *) fail "Unknown group \"${1:-}\". See the usage at the top of $0." ;;
esac
[ ${#missing_packages[@]} = 0 ] || install_from_debian "${missing_packages[@]}"
