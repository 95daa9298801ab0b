"""Checks that the manual shows the shop's code, and runs the tests that the manual shows."""

import os
import re
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

from tests.cluster import BINARY, ROOT

# The page's helper must pass on the server's explanation of an error.
ERROR_TEST = """
class HelperTest(unittest.TestCase):
    def test_error_is_explained(self):
        with self.assertRaisesRegex(RuntimeError, "must be before 2100"):
            advance_clock("2200-01-01T00:00:00Z")
"""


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

    def test_page_on_testing_is_a_passing_test_file(self) -> None:
        page = (ROOT / "docs/selling/test-your-checkout.md").read_text()
        code = "\n".join(re.findall("```python\n(.*?)```", page, re.DOTALL)) + ERROR_TEST
        self.assertIn("`python3 -m unittest test_checkout`", page)
        self.assertNotIn("sleep", code)
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "test_checkout.py").write_text(code)
            Path(directory, "stockade").symlink_to(Path(BINARY).resolve())
            environment = os.environ | {"PATH": directory, "no_proxy": "127.0.0.1"}
            result = subprocess.run([sys.executable, "-B", "-m", "unittest", "test_checkout"],
                                    cwd=directory, env=environment, text=True, capture_output=True)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertIn(f"Ran {code.count('def test_')} tests", result.stderr)
