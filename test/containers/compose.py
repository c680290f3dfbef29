"""Validates the Compose files, and runs the example's commands and health checks as local processes."""

import contextlib
import json
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
from servers import Daemon, Postgres, free_port, program, running, temporary_folder

from .tools import ROOT, guide_blocks, localize, shell, tool_environment


def local_process(service: Any, addresses: dict[str, str], environment: dict[str, str]) -> Daemon:
    variables = {"FF_LISTEN_ADDR": "127.0.0.1:9090", **service["environment"]}  # the image listens on this port
    environment = environment | {name: localize(value, addresses) for name, value in variables.items()}
    prefix = ["env", "-i", *map("=".join, environment.items())]
    command = service.get("entrypoint") or service.get("command") or ["ff-server"]
    check = [localize(word, addresses) for word in service["healthcheck"].get("test", [])[1:]]

    def is_healthy() -> bool:
        return subprocess.run(prefix + check, capture_output=True, check=False).returncode == 0

    folder = Path(environment["HOME"])
    return Daemon(prefix + command, folder, folder / f"{command[0]}.log", is_healthy)


def check_scrape(configuration: str, folder: Path) -> None:
    (folder / "prometheus.yml").write_text(configuration.replace("15s", "1s"))
    address = f"127.0.0.1:{free_port()}"

    def has_metrics() -> bool:
        query = [program("promtool"), "query", "instant", f"http://{address}", "ff_build_info"]
        return b"flowfabric" in subprocess.run(query, capture_output=True, check=False).stdout

    options = ["--config.file=prometheus.yml", "--storage.tsdb.path=metrics", f"--web.listen-address={address}"]
    with running(Daemon([program("prometheus"), *options], folder, folder / "prometheus.log", has_metrics)):
        assert has_metrics()


def main() -> None:
    _, *create_secrets, _, submit = guide_blocks("bash")[-1].splitlines()
    with temporary_folder() as folder, running(Postgres(folder)) as postgres, contextlib.ExitStack() as stack:
        environment = tool_environment(folder, "docker-compose=5")
        for name in "compose.yaml", "shop.py":
            shutil.copy(ROOT / "examples/compose" / name, folder)
        with pytest.raises(AssertionError, match="required variable"):
            shell("docker-compose config", environment)
        shell("\n".join(create_secrets), environment)
        shell(f"docker-compose --env-file .env -f {ROOT}/packaging/compose.yaml --profile postgres config", environment)
        project = json.loads(shell("docker-compose config --format json", environment))
        services = project["services"]
        assert services["server"]["image"].removeprefix("flowfabric:") in shell("ff --version", environment)
        grace, stop_period = services["worker"]["command"][-1], services["worker"]["stop_grace_period"]
        assert int(stop_period.removesuffix("s")) >= int(grace.removesuffix("s")) + 15

        user = services["postgres"]["environment"]["POSTGRES_USER"]
        postgres.sql(f"CREATE ROLE {user} LOGIN; CREATE DATABASE {user} OWNER {user};")
        addresses = dict.fromkeys(("server:9090", "127.0.0.1:9090"), f"127.0.0.1:{free_port()}")
        addresses |= {"postgres:5432": f"127.0.0.1:{postgres.port}", "127.0.0.1:9091": f"127.0.0.1:{free_port()}"}
        shell(shlex.join(local_process(services["schema"], addresses, environment).command), environment)
        for name in "server", "worker":
            stack.enter_context(running(local_process(services[name], addresses, environment)))
        client = services["worker"] | {"command": shlex.split(submit.removeprefix("docker compose exec worker"))}
        result = shell(shlex.join(local_process(client, addresses, environment).command), environment)
        assert "receipt for 4200 cents" in result, result
        check_scrape(localize(project["configs"]["prometheus"]["content"], addresses), folder)


if __name__ == "__main__":
    main()
