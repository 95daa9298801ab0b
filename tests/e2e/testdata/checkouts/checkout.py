"""Makes checkouts with the Python client. upgrade_libraries_test.go describes the protocol."""

import sys
from concurrent.futures import ThreadPoolExecutor

from stockade import Stockade

sku, *urls = sys.argv[1:]
stockade = Stockade(urls)


def check_out(_):
    reservation = stockade.reserve(sku=sku, quantity=1)
    return stockade.confirm(reservation["id"])


with ThreadPoolExecutor() as threads:
    for count in sys.stdin:
        for order in threads.map(check_out, range(int(count))):
            print(order["status"], flush=True)
