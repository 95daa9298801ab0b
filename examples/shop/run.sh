#!/bin/sh
# Starts Stockade and the shop, and stops both on Ctrl-C. Usage: run.sh STOCKADE_BINARY
# SHOP_PAIRS is the initial stock of each size.
set -eu

stockade=${1:?usage: run.sh STOCKADE_BINARY}
here=$(dirname "$0")
export SHOP_DATA_DIR="${SHOP_DATA_DIR:-$here/../../bin/shop}"
addresses=$SHOP_DATA_DIR/addresses.json

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' ||
  { echo "The shop requires Python 3.10 or later. Install it as python3." >&2; exit 1; }

mkdir -p "$SHOP_DATA_DIR"
rm -f "$addresses"
"$stockade" dev --seed none --data-dir "$SHOP_DATA_DIR/stockade" --addr-file "$addresses" >/dev/null &
cluster=$! shop=
trap 'trap "" INT TERM HUP; kill $shop $cluster 2>/dev/null || true; wait' EXIT
trap 'exit 0' INT TERM HUP

until [ -s "$addresses" ]; do
  kill -0 $cluster 2>/dev/null || exit 1 # Stockade has printed the reason.
  sleep 0.1
done

address() { python3 -c 'import json, sys; print("http://" + json.load(sys.stdin)[sys.argv[1]])' "$1" <"$addresses"; }
admin_url=$(address ops)

create_sku() {
  "$stockade" sku get "$1" --ops-url "$admin_url" >/dev/null 2>&1 ||
    "$stockade" sku put "$@" --ops-url "$admin_url" >/dev/null
}
max_pairs=$(sed -n 's/^MAX_PAIRS = //p' "$here/catalog.py")
for size in 41 42 43; do
  create_sku shoe-$size --on-hand "${SHOP_PAIRS:-2}" --limit-group shoe --max-per-buyer "$max_pairs" --buyer-required --require-token
done
create_sku socks --on-hand 100

echo "Stockade's console is at $admin_url. Press Ctrl-C to stop Stockade and the shop."
SHOP_STOCKADE_URLS=$(address http) PYTHONPATH=$here/../../router/client/python python3 -B "$here/shop.py" &
shop=$!
wait $shop
