"""Runs the web server, the stock reader and the worker. README.md lists the environment variables."""

import logging
import os
import sqlite3
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

from catalog import LIMIT_GROUP
from checkout import SCHEMA
from database import Database
from live_stock import LiveStock
from payments import Payments
from stockade import Stockade
from web import Server, ShopCheckouts


def open_shop() -> Server:
    data_dir = Path(os.environ.get("SHOP_DATA_DIR", "bin/shop"))
    data_dir.mkdir(parents=True, exist_ok=True)
    stockade = Stockade(
        os.environ.get("SHOP_STOCKADE_URLS", "http://127.0.0.1:8400").split(","),
        token=os.environ.get("SHOP_STOCKADE_TOKEN", ""),
        ca=os.environ.get("SHOP_STOCKADE_CA"),
        timeout=3,
        random_start=True,  # Otherwise, all processes of the shop would call the first router.
    )
    checkouts = ShopCheckouts(
        Database(data_dir / "shop.db", SCHEMA),
        stockade,
        Payments(data_dir / "payments.db"),
        limit_group=LIMIT_GROUP,
        ttl_seconds=int(os.environ.get("SHOP_TTL_SECONDS", 600)),
        wait_ms=int(os.environ.get("SHOP_WAIT_MS", 0)),
    )
    live_stock = LiveStock(stockade)
    live_stock.refresh()
    host, _, port = os.environ.get("SHOP_LISTEN", "127.0.0.1:8080").rpartition(":")
    return Server((host or "127.0.0.1", int(port)), checkouts, live_stock)


def main() -> None:
    logging.basicConfig(format="%(asctime)s %(message)s")
    try:
        server = open_shop()
    except (OSError, ValueError) as error:
        sys.exit(f"Cannot start the shop: {error}. Check the SHOP_ variables that examples/shop/README.md lists.")
    except sqlite3.DatabaseError as error:
        sys.exit(f"Cannot open the shop's database: {error}. If another version of the shop created it,"
                 " delete the data directory (bin/shop by default), or set SHOP_DATA_DIR to a new one.")
    threading.Thread(target=server.serve_forever, daemon=True).start()
    threading.Thread(target=server.live_stock.refresh_forever, daemon=True).start()
    print("The shop is at http://{}:{}".format(*server.server_address), flush=True)
    while True:
        server.checkouts.work()
        time.sleep(1)


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
