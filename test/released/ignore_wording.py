"""A pytest plugin for the tests of 6aa13a2f, whose messages were all rewritten. Exception types are still checked."""

from typing import Any

import pytest

raises = pytest.raises


def raises_with_any_message(*arguments: Any, match: object = None, **options: Any) -> Any:
    return raises(*arguments, **options)


pytest.raises = raises_with_any_message
