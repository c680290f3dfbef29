"""The image passes through a registry, and its files run as its user in a read-only chroot."""

import json
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest
from release import FOLDER, MACHINE, VERSION, mount_system_folders, run
from servers import Daemon, free_port, is_listening, running, until

PLATFORMS = {"x86_64": "linux/amd64", "aarch64": "linux/arm64"}
ELF_MACHINES = {"x86_64": 62, "aarch64": 183}


@pytest.fixture(scope="module")
def image(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Pushes the archive as the release workflow does, and returns its name in the registry."""
    folder, port = tmp_path_factory.mktemp("registry"), free_port()
    command = ["crane", "registry", "serve", "--address", f"127.0.0.1:{port}"]
    name = f"127.0.0.1:{port}/flowfabric:{VERSION}"
    with running(Daemon(command, folder, folder / "log", lambda: is_listening(port))):
        archive = f"oci-archive:{FOLDER}/flowfabric-image-{VERSION}.oci.tar"
        run("skopeo", "copy", "--all", "--preserve-digests", "--dest-tls-verify=false", archive, f"docker://{name}")
        yield name


def unpack(image: str, machine: str, root: Path) -> None:
    root.mkdir()
    run("crane", "export", "--platform", PLATFORMS[machine], image, f"{root}.tar")
    run("tar", "-C", root, "--numeric-owner", "-xf", f"{root}.tar")


class Container:
    def __init__(self, image: str, folder: Path) -> None:
        self.root, self.port = folder / "root", free_port()
        self.config = json.loads(run("crane", "config", "--platform", PLATFORMS[MACHINE], image))["config"]
        self.variables = [*self.config["Env"], f"FF_LISTEN_ADDR=127.0.0.1:{self.port}", f"FF_API_TOKEN={'t' * 32}"]
        unpack(image, MACHINE, self.root)
        [self.volume] = [self.root / path.lstrip("/") for path in self.config["Volumes"]]
        for mount_point in self.root, self.volume:
            run("mount", "--bind", mount_point, mount_point)
        run("mount", "-o", "remount,bind,ro", self.root)
        mount_system_folders(self.root)

    def command(self, *words: str) -> list[str]:
        return [
            "chroot",
            f"--userspec={self.config['User']}",
            str(self.root),
            "/bin/env",
            "-i",
            *self.variables,
            *words,
        ]

    def is_healthy(self) -> bool:
        return subprocess.run(self.command(*self.config["Healthcheck"]["Test"][1:])).returncode == 0

    def server(self) -> Daemon:
        return Daemon(self.command(*self.config["Entrypoint"]), self.root, self.root.with_name("log"), self.is_healthy)


def test_image_has_every_linux_platform_of_the_release(image: str, tmp_path: Path) -> None:
    run("crane", "validate", "--remote", image)
    machines = [machine for machine in PLATFORMS if any(FOLDER.glob(f"*linux*_{machine}.whl"))]
    assert MACHINE in machines
    for machine in machines:
        root = tmp_path / machine
        unpack(image, machine, root)
        for program in "usr/bin/ff", "bin/sh":
            assert (root / program).read_bytes()[18] == ELF_MACHINES[machine]
        assert (root / "etc/ssl/certs/ca-certificates.crt").read_text().count("BEGIN CERTIFICATE") > 50


@pytest.mark.parametrize("store", ["sqlite", "postgres"])
def test_a_run_survives_a_restart(image: str, tmp_path: Path, store: str, request: pytest.FixtureRequest) -> None:
    container = Container(image, tmp_path)
    if store == "postgres":
        container.variables.append(f"FF_STORE_URL={request.getfixturevalue('postgres_url')}")
    ff = container.command(f"FF_TOKEN={'t' * 32}", "ff", "--url", f"http://127.0.0.1:{container.port}")
    assert container.config["User"] == "999:999"
    assert not container.is_healthy()
    with running(container.server()) as server:
        assert "Uid:\t999\t999" in Path(f"/proc/{server.process.pid}/status").read_text()
        run(*ff, "submit", "greet")
    assert server.process.returncode == 0, "the entry point must shut down gracefully on SIGTERM"
    with running(container.server()):
        assert "greet" in run(*ff, "list")
    assert (container.volume / "flowfabric.db").exists() == (store == "sqlite")


def test_search_works_with_the_mounts_of_the_chart(image: str, tmp_path: Path, postgres_url: str) -> None:
    container = Container(image, tmp_path)
    container.variables.append(f"FF_STORE_URL={postgres_url}")
    run("mount", "-o", "remount,bind,ro", container.volume)
    run("mount", "-t", "tmpfs", "tmpfs", container.root / "tmp")
    curl = ["curl", "-fsS", "-H", f"Authorization: Bearer {'t' * 32}"]
    api = f"http://127.0.0.1:{container.port}/v1"
    keys = [uuid.uuid4().hex for _ in range(2000)]  # the index of fewer runs fits in memory
    with running(container.server()):
        for first in range(0, len(keys), 250):
            batch = [{"task": "mail", "key": key} for key in keys[first : first + 250]]
            run(*curl, f"{api}/runs/batch", "--json", json.dumps({"runs": batch}))
        until(lambda: json.loads(run(*curl, f"{api}/runs?q={keys[-1]}"))["runs"], "the search to find the last run")


def test_health_check_accepts_tls(image: str, tmp_path: Path) -> None:
    container = Container(image, tmp_path)
    key, certificate = container.volume / "key.pem", container.volume / "cert.pem"
    run("openssl", "req", "-x509", "-newkey=ed25519", "-nodes", "-subj=/CN=test", "-keyout", key, "-out", certificate)
    run("chown", container.config["User"], key)
    container.variables += ["FF_TLS_KEY=/var/lib/flowfabric/key.pem", "FF_TLS_CERT=/var/lib/flowfabric/cert.pem"]
    with running(container.server()):
        assert container.is_healthy()
