#!/bin/sh
# Starts a temporary PostgreSQL server with a stock table, and the example shop without any shoes. Ctrl-C stops them and
# deletes their data. Usage: run.sh BIN, where the directory BIN contains the programs stockade and drop.
set -eu

bin=$(cd "${1:?usage: run.sh BIN}" && pwd)
here=$(cd "$(dirname "$0")" && pwd)

for debian_bin in /usr/lib/postgresql/*/bin; do PATH=$PATH:$debian_bin; done
initdb=$(command -v initdb) || {
  echo 'PostgreSQL is not installed. Install version 15 or later, for example with "apt install postgresql",' >&2
  echo 'or add the directory that contains initdb to PATH.' >&2
  exit 1
}
pg_ctl=$(dirname "$initdb")/pg_ctl

# PostgreSQL does not run as root.
as_owner() (
  cd "$dir"
  if [ "$(id -u)" = 0 ]; then runuser -u postgres -- "$@"; else "$@"; fi
)

clean_up() {
  trap '' INT TERM HUP
  kill $shop 2>/dev/null || true
  wait
  as_owner "$pg_ctl" stop --silent -D postgres -m immediate || true
  rm -rf "$dir"
}

dir=$(mktemp -d /tmp/stockade-drop-XXXXXX) # The path of a socket must be short.
shop=
trap clean_up EXIT
trap 'exit 0' INT TERM HUP
[ "$(id -u)" != 0 ] || chown postgres "$dir"

# These settings replace any that point to a real database or cluster.
settings="unset PGSERVICE PGHOSTADDR STOCKADE_TOKEN STOCKADE_CERTS STOCKADE_CONFIG
export PGHOST=$dir PGPORT=5432 PGUSER=postgres PGDATABASE=postgres"
eval "$settings"

as_owner "$initdb" -D postgres -U postgres --auth=trust --locale=C -E UTF8 --no-sync >/dev/null
as_owner "$pg_ctl" start --silent -D postgres -l postgres.log -o "-k $dir -c listen_addresses=" ||
  { cat "$dir/postgres.log" >&2; exit 1; }
psql --quiet --no-psqlrc -v ON_ERROR_STOP=1 -f "$here/schema.sql" \
  -c "INSERT INTO stock VALUES ('shoe-41', 50), ('shoe-42', 50), ('shoe-43', 50)"

SHOP_DATA_DIR=$dir/shop SHOP_PAIRS=0 "$here/../shop/run.sh" "$bin/stockade" &
shop=$!
until [ -s "$dir/shop/addresses.json" ]; do
  kill -0 $shop 2>/dev/null || exit 1 # The shop has printed the reason.
  sleep 0.1
done
admin=$(python3 -c 'import json, sys; print(json.load(sys.stdin)["ops"])' <"$dir/shop/addresses.json")
echo "$settings STOCKADE_OPS_URL=http://$admin PATH=\"$bin:\$PATH\"" >"$bin/drop.env"
echo "The stock table is ready. In a second terminal, run: . $1/drop.env && drop give shoe-42 10 spring"
wait $shop
