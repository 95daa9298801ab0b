#!/bin/sh
# Even a purge keeps the stockade user, the data in /var/lib/stockade and the certificates, because this machine may have
# the only copy.
set -e
[ ! -d /run/systemd/system ] || systemctl daemon-reload
