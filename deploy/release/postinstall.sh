#!/bin/sh
set -e
getent passwd stockade >/dev/null || useradd --system --home-dir /var/lib/stockade --shell /usr/sbin/nologin stockade
[ ! -d /run/systemd/system ] || systemctl daemon-reload
if [ "${1-}" = 1 ] || [ "${1-}:${2-}" = configure: ]; then # the first time
  echo "Stockade: see /etc/stockade/node.yaml, then run: systemctl enable --now stockade@node"
else
  echo "Stockade: nothing was restarted. Do that on one machine after the other: /usr/share/doc/stockade/operations.md, Upgrades"
fi
