#!/bin/sh
# Stops the services only when the package is uninstalled, in which case dpkg passes "remove" and rpm passes 0.
# An upgrade leaves the services running, so that the operator can do a rolling restart.
set -e
case "${1-}" in remove | 0) [ ! -d /run/systemd/system ] || systemctl stop 'stockade@*' 'stockade-events@*' stockade-backup.timer ;; esac
