#!/bin/sh
# The user, its data in /var/lib/stockade and the certificates stay, also after a purge: they may be the last copy.
set -e
[ ! -d /run/systemd/system ] || systemctl daemon-reload
