#!/bin/sh
# Makes a release, and runs its package under a systemd of its own, in a container. The node must be started until it
# succeeds, read its settings again, outlive an upgrade, stop in time, and end with its package. The first run makes a
# Debian of 400 MB in DIR, which later runs use again.
#
# The script runs the system commands of the guides verbatim. Update it when those commands change.
set -eu
cd "$(dirname "$0")"

dir=${DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/stockade-systemd}
name=stockade-systemd-$$

packages=systemd,systemd-sysv,dbus,procps,needrestart
if [ "$(cat "$dir/done" 2>/dev/null)" != $packages ]; then
  rm -rf "$dir"
  mkdir -p "$dir"
  debootstrap --variant=minbase --include=$packages bookworm "$dir/root" >"$dir/log" || {
    tail "$dir/log" >&2
    echo "Cannot run: debootstrap could not install Debian." >&2
    exit 1
  }
  echo $packages >"$dir/done"
fi
(cd ../.. && PLATFORMS="linux/$(go env GOARCH)" make release >/dev/null)

on() { podman exec "$name" "$@"; }
show() { on systemctl show -P "$1" stockade@node; }
logged() { on journalctl -u stockade@node | grep -q "$1"; }
fail() { echo "$1" >&2; on journalctl -u stockade@node -n 20 -o cat >&2; exit 1; }

# soon COMMAND… repeats it until it succeeds.
soon() {
  for _ in $(seq 90); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 1
  done
  fail "this does not succeed: $*"
}

# write FILE TEXT creates a file in /etc/stockade.
write() { echo "$2" | podman exec -i "$name" tee "/etc/stockade/$1" >/dev/null; }

# configure MORE writes the node's settings.
configure() {
  write node.yaml "{id: a, initial-cluster: 'a=127.0.0.1:8402', gossip: '127.0.0.1:8403', http: 'shop.test:8400',
    certs: /etc/stockade/certs/a$1}"
}

# healthy [FLAG…] waits until the node, or the process that the flags select, can serve requests.
healthy() { on stockade health --wait 60s --certs /etc/stockade/certs/a "$@" >/dev/null; }

# with_apt ARGUMENT… has needrestart restart by itself, as on Ubuntu.
with_apt() { said=$(on env NEEDRESTART_MODE=a DEBIAN_FRONTEND=noninteractive apt-get -qq -y "$@" 2>&1) || fail "$said"; }

trap 'podman rm -f -t 0 "$name" >/dev/null' EXIT
trap 'exit 1' INT TERM
# runc and the limits are for machines that are containers themselves. With :O what is changed ends with the container.
# needrestart looks at the programs of other users, which takes SYS_PTRACE.
podman --runtime runc run -d --name "$name" --systemd=always --network none --ulimit nofile=4096:4096 --ulimit nproc=4096:4096 \
  --cap-add SYS_PTRACE --volume "$(realpath ../../dist/*.deb):/stockade.deb:ro" --rootfs "$dir/root:O" /sbin/init >/dev/null
soon on systemctl is-system-running --wait
on timedatectl | grep -q synchronized || fail "timedatectl does not report time synchronization"
with_apt install /stockade.deb

# Certificates that root has made are root's.
configure ''
on stockade certs create /etc/stockade/certs a=127.0.0.1,shop.test r1=127.0.0.1 >/dev/null
on systemctl start --no-block stockade@node
soon logged 'belongs to root.*chown -R stockade'
on chown -R stockade /etc/stockade/certs

# More failures than systemd forgives by default, and then the name is known.
until [ "$(show NRestarts)" -gt 6 ]; do
  [ "$(show ActiveState)" != failed ] || fail "systemd has given up"
  sleep 1
done
on sh -c 'echo 127.0.0.1 shop.test >>/etc/hosts'
soon on systemctl is-active stockade@node
healthy || fail "the node does not start"
pid=$(show MainPID)

configure ', log-level: debug'
on systemctl reload stockade@node
soon logged '"log_level":"debug"'
[ "$(show MainPID)" = "$pid" ] || fail "the reload has ended the node"
echo "started after 7 failures, and reloaded"

# A restore moves the data directory aside, and systemd must create a new one.
on systemctl stop stockade@node
on mv /var/lib/stockade /var/lib/stockade.old
on systemctl enable --now stockade@node
on systemctl is-enabled --quiet stockade@node || fail "the node does not start at boot"
on systemctl restart stockade@node
healthy || fail "the node does not restart"
pid=$(show MainPID)

write router.yaml "{http: '127.0.0.1:8500', ops: '127.0.0.1:8501', gossip: '127.0.0.1:8503', join: '127.0.0.1:8403',
  certs: /etc/stockade/certs/r1}"
on systemctl start stockade@router
on systemctl restart stockade@router
healthy --ops-url https://127.0.0.1:8501 || fail "the router does not restart"
on systemctl stop stockade@router
echo "enabled, and restarted a node and a router"

# The backup job has only the CA certificate and a token, as on a machine that runs no node.
write backup.token "$(on stockade token create backup --role admin --certs /etc/stockade/certs/a)"
on chown stockade /etc/stockade/backup.token
on chmod 600 /etc/stockade/backup.token
on install -D -m 644 /etc/stockade/certs/ca.crt /etc/stockade/ca/ca.crt
write backup.yaml "{ops-url: 'https://127.0.0.1:8401', certs: /etc/stockade/ca, token: '@/etc/stockade/backup.token'}"
on systemctl start stockade-backup
on stockade backup verify /var/lib/stockade-backups >/dev/null
on systemctl enable --now stockade-backup.timer
on systemctl is-active --quiet stockade-backup.timer || fail "the timer does not start"
echo "created a backup, and started its timer"

# The exporter reports that it is ready, and writes to its state directory.
token=$(on stockade token create events --role read --certs /etc/stockade/certs/a)
write events-file.yaml "{target: 'shop.test:8400', to: events.jsonl, certs: /etc/stockade/certs/a, token: '$token'}"
on systemctl start stockade-events@file || fail "the exporter does not start"
soon on test -e /var/lib/stockade-events/file/events.jsonl

# The same version once more runs the scripts of an upgrade, and replaces the program.
with_apt install --reinstall /stockade.deb
[ "$(show MainPID)" = "$pid" ] || fail "an upgrade has ended the node"
for unit in stockade@node stockade-events@file; do
  echo "$said" | grep -A 2 deferred | grep -q $unit || fail "needrestart has not deferred $unit: $said"
done
on mv /etc/needrestart/conf.d/stockade.conf /
with_apt install --reinstall /stockade.deb
[ "$(show MainPID)" != "$pid" ] || fail "needrestart leaves the node alone without being told: the test shows nothing"
on mv /stockade.conf /etc/needrestart/conf.d
echo "needrestart restarts the node only without the package's file"

on systemctl stop stockade@node
[ "$(show Result)" = success ] || fail "the node did not stop in time"
on systemctl start stockade@node
with_apt purge stockade
! on pgrep -x stockade || fail "the node or the exporter runs without its package"
[ "$(on systemctl show -P ActiveState stockade-backup.timer)" = inactive ] || fail "the timer runs without its package"
on test -d /var/lib/stockade/journal || fail "the data went with the package"
echo "stopped in time, and with its package"
