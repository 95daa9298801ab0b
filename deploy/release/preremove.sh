#!/bin/sh
# dpkg says "remove" and rpm 0 when no other version follows. An upgrade stops nothing: nodes are restarted one after the other.
set -e
case "${1-}" in remove | 0) [ ! -d /run/systemd/system ] || systemctl stop 'stockade@*' stockade-backup.timer ;; esac
