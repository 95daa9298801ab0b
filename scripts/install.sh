#!/usr/bin/env bash
# Installs the tools of the Makefile's tasks. It starts no service, because tests start their own servers.
#
# Usage:
#   install.sh TOOL...                installs the Debian packages of the tools that are missing (see need_tool)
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

can_install() {
  [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null
}

install_from_debian() {
  if ! can_install; then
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
  # A process that a package starts must not inherit the lock of wait_for_other_installations.
  DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "$@" >/dev/null 9<&- || cannot_run "$failure"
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

# install_js_runtimes installs Bun and Deno from their makers' npm packages, because Debian has neither.
install_js_runtimes() {
  local prefix=$root/bin/js-runtimes packages='bun@1.5.0 deno@2.9.11'
  [ "$(cat "$prefix/installed" 2>/dev/null)" != "$packages" ] || return 0
  echo "installing $packages into $prefix"
  # shellcheck disable=SC2086 # Each package is a word.
  npm install --no-audit --no-fund --loglevel error --prefix "$prefix" $packages >/dev/null || cannot_run "npm could not install $packages."
  echo "$packages" >"$prefix/installed"
}

needs_js_runtimes=false
missing_tools=()
missing_packages=()

# mark_missing TOOL PACKAGE... records a missing tool, and the Debian packages that provide it.
mark_missing() {
  [[ " ${missing_tools[*]:-} " != *" $1 "* ]] || return 0
  missing_tools+=("$1")
  missing_packages+=("${@:2}")
}

# need COMMAND PACKAGE... marks the packages as missing if the command does not exist.
need() {
  command -v "$1" >/dev/null || mark_missing "$@"
}

# need_tool NAME marks the packages of a tool, or of a group of tools, as missing if they are not installed.
need_tool() {
  case $1 in
    chromium | composer | curl | debootstrap | flake8 | git | haproxy | iptables | pgbouncer | python3 | rclone | runc | shellcheck | spin | strace)
      need "$1" "$1"
      ;;
    compiler)
      local compiler=${CC:-cc}
      need "${compiler%% *}" gcc libc6-dev
      ;;
    ip) need ip iproute2 ;;
    libreoffice) need soffice libreoffice-calc-nogui ;;
    logrotate) need /usr/sbin/logrotate logrotate ;;
    nginx) [ -x /usr/sbin/nginx ] || need nginx nginx ;;
    npm) require_nodejs ;;
    phpcs) need phpcs php-codesniffer ;;
    # Podman chooses its network backend permanently on first use, so its network tools must be installed with it.
    podman) need podman podman iptables runc netavark aardvark-dns ;;
    postgresql) compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || mark_missing PostgreSQL postgresql ;;
    prometheus) need promtool prometheus ;;
    rpm) need rpm rpm && need dnf dnf ;;
    systemd) need systemd-analyze systemd ;;
    compose) need_compose_tools ;;
    java) need_java_tools ;;
    js-runtimes) need_tool npm && needs_js_runtimes=true ;;
    kubernetes) need_kubernetes_tools ;;
    mysql) need_mysql_tools ;;
    php) need_php_tools ;;
    python-hosts) need_python_hosts ;;
    release) need_release_tools ;;
    *) fail "Unknown tool \"$1\". See need_tool in $0." ;;
  esac
}

# require_nodejs installs nothing, because Debian's Node.js is too old.
require_nodejs() {
  local major
  major=$(node --print 'parseInt(process.versions.node)' 2>/dev/null) || major=0
  if ((major < 26)) || ! command -v npm >/dev/null; then
    cannot_run 'this task requires Node.js 26 or later, with npm.' 'Install it, and run this command again.'
  fi
}

need_release_tools() {
  need_tool git
  need_tool npm
  need gzip gzip
  python3 -m pip --version >/dev/null 2>&1 || mark_missing pip python3-pip
  [[ $(tar --version 2>/dev/null) == *GNU* ]] || mark_missing 'GNU tar' tar
}

need_compose_tools() {
  need_tool podman
  need_tool runc
  need podman-compose podman-compose
  for helper in aardvark-dns netavark; do
    [ -x /usr/lib/podman/$helper ] || [ -x /usr/libexec/podman/$helper ] || mark_missing $helper $helper
  done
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
}

need_java_tools() {
  need javac default-jdk-headless
  [ -e /usr/share/java/jackson-databind.jar ] || mark_missing Jackson libjackson2-databind-java
}

# need_python_hosts covers the environments and the servers in which the tests run the Python client.
need_python_hosts() {
  need /usr/bin/pip3 python3-pip
  /usr/bin/python3 -c 'import ensurepip' 2>/dev/null || mark_missing venv python3-venv
  need uwsgi_python3 uwsgi-plugin-python3
  need /usr/bin/gunicorn gunicorn
  /usr/bin/python3 -c 'import gevent' 2>/dev/null || mark_missing gevent python3-gevent
}

need_kubernetes_tools() {
  need_tool ip
  for program in conntrack containerd curl docker-registry iptables openssl runc skopeo; do
    need $program $program
  done
  dpkg -s busybox-static >/dev/null 2>&1 || mark_missing "a static BusyBox" busybox-static
  need /usr/lib/cni/ptp containernetworking-plugins
}

# wait_for_other_installations takes a lock until the script exits. Targets run in parallel, but apt-get fails while
# another one runs, and a tool can be in PATH before it works.
wait_for_other_installations() {
  if can_install; then
    exec 9</var/lib/dpkg
    flock 9
  fi
}

case ${1:-} in
  '') fail "Name a tool. See the usage at the top of $0." ;;
  conda) install_from_conda "${@:2}" ;;
  debian)
    wait_for_other_installations
    missing_packages=("${@:2}")
    ;;
  *)
    wait_for_other_installations
    for tool in "$@"; do
      need_tool "$tool"
    done
    ;;
esac
[ ${#missing_packages[@]} = 0 ] || install_from_debian "${missing_packages[@]}"
[ $needs_js_runtimes = false ] || install_js_runtimes
