"""An integration whose library is missing or unsupported raises an error that says what to install."""

import subprocess
import sys
from pathlib import Path

import flowfabric
import pytest
from flowfabric._util.extras import require_package


def install_fake_package(folder: Path, version: str, monkeypatch: pytest.MonkeyPatch) -> None:
    about = folder / f"fake_library-{version}.dist-info"
    about.mkdir()
    (about / "METADATA").write_text(f"Metadata-Version: 2.1\nName: fake-library\nVersion: {version}\n")
    monkeypatch.syspath_prepend(folder)


def test_a_missing_package() -> None:
    with pytest.raises(ImportError) as raised:
        require_package("fake-library", at_least="2.9", below="3", extra="fake")
    assert str(raised.value) == (
        "This FlowFabric integration needs fake-library>=2.9,<3, but it is not installed. "
        'Run: pip install "flowfabric[fake]"'
    )


@pytest.mark.parametrize("version", ["2.9", "2.9.0", "2.10.1", "2.99.post1"])
def test_a_supported_version(version: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    install_fake_package(tmp_path, version, monkeypatch)
    require_package("fake-library", at_least="2.9", below="3", extra="fake")


@pytest.mark.parametrize("version", ["2.8.99", "3", "3.0.0", "3.0rc1", "10.0", "unknown"])
def test_an_unsupported_version(version: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    install_fake_package(tmp_path, version, monkeypatch)
    with pytest.raises(ImportError, match=rf'version {version} is installed. Run: pip install "flowfabric\[fake\]"'):
        require_package("fake-library", at_least="2.9", below="3", extra="fake")


@pytest.mark.parametrize(("version", "is_tested"), [("2.9", True), ("2.11.9", True), ("2.12", False), ("3.0", False)])
def test_an_untested_version_only_warns(
    version: str, is_tested: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, recwarn: pytest.WarningsRecorder
) -> None:
    install_fake_package(tmp_path, version, monkeypatch)
    require_package("fake-library", at_least="2.9", tested="2.11", extra="fake")
    expected = f"tested with fake-library 2.9 to 2.11, but version {version} is installed"
    assert any(expected in str(warning.message) for warning in recwarn) != is_tested


def test_importing_the_sdk_does_not_even_look_for_the_libraries_of_integrations() -> None:
    program = """
import sys
wanted = set()
sys.addaudithook(lambda event, arguments: event == "import" and wanted.add(arguments[0].partition(".")[0]))
from flowfabric import *
import flowfabric.pytest_plugin
print(*wanted)
"""
    root = Path(flowfabric.__file__).parents[1]
    wanted = set(subprocess.check_output([sys.executable, "-c", program], cwd=root, text=True).split())
    assert "flowfabric" in wanted
    assert not wanted & {"agents", "langchain", "langgraph", "mcp", "openai", "pydantic", "pydantic_ai"}
    assert not wanted & {"django", "django_tasks"}
