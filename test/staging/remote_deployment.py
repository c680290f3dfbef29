"""Pods reach two servers through packaging/nginx.conf. The servers' URL lists both database hosts."""

from distance.client import is_ready
from peers.servers import ROOT
from servers import free_port

from .databases import PostgresPair
from .deployment import LANGUAGES, Pod, Server
from .machine import Machine
from .releases import Release

LEASE_S = 15  # the SDKs' default
NGINX_FOLDERS = " ".join(f"{name}_temp_path nginx;" for name in ("client_body", "proxy", "fastcgi", "scgi", "uwsgi"))


class RemotePod(Pod):
    def __init__(self, name: str, deployment: RemoteDeployment, language: str) -> None:
        super().__init__(name, deployment.database, language)
        self._url = f"http://127.0.0.1:{deployment.port}"

    def start(self, release: Release) -> None:
        self.start_shop(release, self._url, LEASE_S)

    def check_running(self) -> None:
        self.container.check_running()


class RemoteDeployment:
    def __init__(self, machine: Machine, release: Release) -> None:
        self.machine = machine
        self.release = release
        self.database = PostgresPair(machine)
        self.port = free_port()
        self.servers = [Server(f"server-{number}", self.database) for number in (1, 2)]
        self.pods: list[RemotePod] = []
        self._generation = 0
        for server in self.servers:
            server.start(release)
        self._start_nginx()
        self.start_pods()

    @property
    def services(self) -> list[Server | RemotePod]:
        return [*self.servers, *self.pods]

    def start_pods(self) -> None:
        """Starts a pod for each language. Earlier pods keep running, but are no longer listed."""
        self._generation += 1
        self.pods = [RemotePod(f"{language}-{self._generation}", self, language) for language in LANGUAGES]
        for pod in self.pods:
            pod.start(self.release)

    def _start_nginx(self) -> None:
        text = (ROOT / "packaging/nginx.conf").read_text()
        ports = {9091: self.servers[0].port, 9092: self.servers[1].port, 8080: self.port}
        changes = {f"127.0.0.1:{packaged}": f"127.0.0.1:{port}" for packaged, port in ports.items()}
        changes |= {"\nhttp {": f"\nhttp {{ {NGINX_FOLDERS}", "worker_processes auto": "worker_processes 2"}
        for old, new in changes.items():
            assert old in text, f"packaging/nginx.conf has no {old!r}"
            text = text.replace(old, new)
        (self.machine.folder / "nginx.conf").write_text(f"daemon off; pid nginx.pid; error_log stderr;\n{text}")
        command = ["nginx", "-p", self.machine.folder, "-c", "nginx.conf", "-e", "stderr"]
        self.machine.start("nginx", command, lambda: is_ready(self.port))
