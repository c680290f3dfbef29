"""Checks that the library behind an integration is installed, in a version that the integration supports."""

import importlib.metadata
import re
import warnings


def require_package(package: str, *, at_least: str, below: str = "", tested: str = "", extra: str) -> None:
    """Raises ImportError with the command to run, unless `at_least <= installed version < below`.

    `package` is the name on PyPI, and `extra` is the extra of `flowfabric` that installs a supported version.
    A minor release after `tested` causes a warning.
    """
    try:
        installed = importlib.metadata.version(package)
    except importlib.metadata.PackageNotFoundError:
        problem = "it is not installed"
    else:
        release = release_numbers(installed)
        if release_numbers(at_least) <= release and (not below or release < release_numbers(below)):
            if tested and release[:2] > release_numbers(tested)[:2]:
                warnings.warn(
                    f"FlowFabric is tested with {package} {at_least} to {tested}, but version {installed} is "
                    f'installed. If the integration fails, run: pip install "{package}=={tested}.*"',
                    stacklevel=3,
                )
            return
        problem = f"version {installed} is installed"
    supported = f">={at_least},<{below}" if below else f">={at_least}"
    raise ImportError(
        f"This FlowFabric integration needs {package}{supported}, but {problem}. "
        f'Run: pip install "flowfabric[{extra}]"',
        name=package,
    )


def release_numbers(version: str) -> tuple[int, ...]:
    """The first three numbers of a version. A pre-release counts as its release, so `6.0rc1` is (6, 0, 0)."""
    release = re.match(r"\d+(\.\d+)*", version)
    numbers = [int(number) for number in release[0].split(".")] if release else []
    return (*numbers, 0, 0, 0)[:3]
