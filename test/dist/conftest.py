import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from release import ROOT, SOURCE, Project, mount_system_folders, run
from servers import Postgres, program, running, temporary_folder


def mount_in_root(folder: Path, options: str) -> None:
    run("mount", "--mkdir", "--bind", "-o", options, folder, ROOT / folder.relative_to("/"))


@pytest.fixture(scope="session")
def environment() -> dict[str, str]:
    """Adds Python, Node and Go to the root, because those of Debian 12 are too old."""
    mount_system_folders(ROOT)
    folders = [Path(program(name)).parent for name in ("node", "go")]
    folders.append(Path(sys.base_prefix).resolve() / "bin")
    for folder in folders:
        mount_in_root(folder.parent, "ro")
    go_cache = run(SOURCE / "tool/cache-path", "go-without-cgo")
    mount_in_root(Path(go_cache), "rw")
    return {"PATH": ":".join([*map(str, folders), "/usr/bin"]), "HOME": "/root", "GOCACHE": go_cache}


@pytest.fixture
def project(environment: dict[str, str], request: pytest.FixtureRequest) -> Project:
    project = Project(request.node.name, environment)
    assert not project.shell("for name in cc gcc clang ld make ff ff-server; do command -v $name || true; done")
    return project


@pytest.fixture
def postgres_url() -> Iterator[str]:
    with temporary_folder() as work, running(Postgres(work)) as postgres:
        yield postgres.url
