#!/usr/bin/env python3
"""Checks that programs without options are right, with each saga driver (README.md). Needs Python and ff-server."""

import sys

import default_branches  # noqa: F401 (each of these modules registers its rows)
import default_calls  # noqa: F401
import default_children  # noqa: F401
import default_failures  # noqa: F401
from saga_play import check_drivers

if __name__ == "__main__":
    sys.exit(check_drivers(__doc__))
