"""Checks that the guide shows the shop's code."""

import re
import textwrap
import unittest

from tests.cluster import ROOT


class GuideTest(unittest.TestCase):
    def test_code_blocks_are_excerpts_of_the_shop(self) -> None:
        checkout = (ROOT / "docs/selling/crash-safe-checkout.md").read_text()
        carts = (ROOT / "docs/selling/carts.md").read_text()
        waiting_room = (ROOT / "docs/selling/waiting-room.md").read_text()
        for guide, language, file, indent in [
            (checkout, "sql", "schema.sql", ""),
            (checkout, "python", "checkout.py", "    "),
            (carts, "python", "checkout.py", "    "),
            (waiting_room, "python", "waiting_room.py", ""),
        ]:
            source = (ROOT / "examples/shop" / file).read_text()
            blocks = re.findall(f"```{language}\n(.*?)```", guide, re.DOTALL)
            self.assertTrue(blocks, f"the guide has no {language} code")
            for block in blocks:
                # A block must be followed by the end of the file or a blank line, so that it omits no last lines.
                self.assertTrue("\n" + textwrap.indent(block, indent) + "\n" in f"\n{source}\n",
                                f"This block of the manual differs from {file}. Copy it again:\n{block}")
