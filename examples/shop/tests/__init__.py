"""The tests of the shop. The processes that they start must not inherit the developer's settings."""

import os

for name in list(os.environ):
    if name.startswith(("STOCKADE_", "SHOP_")):
        del os.environ[name]
