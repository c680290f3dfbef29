"""Checks that every Go block in the docs is an excerpt from an example or a test that CI runs."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SOURCES = ("sdk/go/**/*_test.go", "sdk/go/examples/**/*.go", "test/go/**/*_test.go")
PAGES = ("sdk/go/README.md", "doc/guides/go.md")

tested = [" ".join(path.read_text().split()) for pattern in SOURCES for path in ROOT.glob(pattern)]
for page in PAGES:
    blocks = re.findall(r"^```go\n(.*?)^```", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)
    if not blocks:
        sys.exit(f"{page} has no Go block.")
    for block in blocks:
        if not any(" ".join(block.split()) in source for source in tested):
            sys.exit(f"{page}: no example or test contains this block:\n{block}")
