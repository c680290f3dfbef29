"""The round trips and statements of the Python SDK. go/counts and typescript/counts expect the same numbers."""

import sys

from counts import exact
from counts.session import DRIVERS

exact.main([sys.executable, str(DRIVERS / "driver.py")])
