"""Takes the place of the scheduler, the kubelet and kube-proxy. It runs each pod's command as a local process.

It sends probes more often than the pod asks for, and records a failed liveness probe instead of restarting the process.
"""

import base64
import contextlib
import http.client
import json
import random
import socket
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from servers import free_port

from .control_plane import NAMESPACE, ControlPlane
from .tools import localize

SERVICE = "flowfabric"
POLL_S = 0.3


class Pod:
    def __init__(self, api: ControlPlane, manifest: Any, environment: dict[str, str], service_port: int) -> None:
        self._api, self._spec = api, manifest["spec"]
        [self._container] = self._spec["containers"]
        self.name, self.labels = manifest["metadata"]["name"], manifest["metadata"]["labels"]
        self._path = f"{NAMESPACE}/pods/{self.name}"
        self.ports = {port["name"]: free_port() for port in self._container.get("ports", ())}
        self.readiness = "closed"  # "ready", or the reason of the last readiness probe
        self.liveness: list[str] = []  # the result of each liveness probe
        self.kill_at: float | None = None
        self._reported: object = None
        home = Path(environment["HOME"])
        self.folder, self.log = home / self.name, home / f"{self.name}.pod.log"
        self.folder.mkdir()
        api.request("POST", f"{self._path}/binding", {"metadata": {"name": self.name}, "target": {"name": "runner"}})
        environment = environment | dict.fromkeys(("HOME", "TMPDIR"), str(self.folder)) | self._variables(service_port)
        command = self._container["command"] + self._container.get("args", [])
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, env=environment, stdout=log, stderr=log)

    def _read_secret(self, name: str) -> dict[str, str]:
        data = self._api.request("GET", f"{NAMESPACE}/secrets/{name}")["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def _variables(self, service_port: int) -> dict[str, str]:
        replacements = {f"//{SERVICE}:9090": f"//127.0.0.1:{service_port}"}
        for port in self._container.get("ports", ()):
            for host in "0.0.0.0", "":
                replacements[f"{host}:{port['containerPort']}"] = f"127.0.0.1:{self.ports[port['name']]}"
        volumes = {volume["name"]: volume for volume in self._spec.get("volumes", ())}
        for mount in self._container.get("volumeMounts", ()):
            if "emptyDir" in volumes[mount["name"]]:
                continue  # the process uses this machine's temporary folder
            folder = self.folder.with_suffix(f".{mount['name']}")
            folder.mkdir()
            for key, value in self._read_secret(volumes[mount["name"]]["secret"]["secretName"]).items():
                (folder / key).write_text(value)
            replacements[mount["mountPath"]] = str(folder)
        variables = {}
        for entry in self._container["env"]:
            secret = entry.get("valueFrom", {}).get("secretKeyRef")
            value = self._read_secret(secret["name"])[secret["key"]] if secret else entry["value"]
            variables[entry["name"]] = localize(value, replacements)
            assert not entry["name"].endswith("_ADDR") or variables[entry["name"]].startswith("127.0.0.1:"), entry
        return variables

    def _probe(self, kind: str) -> str:
        target = self._container[kind]["httpGet"]
        connection = http.client.HTTPConnection("127.0.0.1", self.ports[target["port"]], timeout=120)
        with contextlib.closing(connection), contextlib.suppress(OSError):
            connection.request("GET", target["path"])
            response = connection.getresponse()
            return "ready" if response.status == 200 else str(json.load(response)["reason"])
        return "closed"

    def update(self, is_deleted: bool) -> None:
        if is_deleted and self.kill_at is None:
            self.kill_at = time.monotonic() + self._spec["terminationGracePeriodSeconds"]
            self.readiness = "terminating"
            self.process.terminate()
        if self.kill_at is not None and time.monotonic() > self.kill_at:
            self.process.kill()
        if not is_deleted and self.ports and (self.liveness or self._probe("startupProbe") == "ready"):
            self.liveness.append(self._probe("livenessProbe"))
            self.readiness = self._probe("readinessProbe")
        phase = {None: "Running", 0: "Succeeded"}.get(self.process.poll(), "Failed")
        assert phase != "Failed", f"{self.name} exited with {self.process.returncode}"
        if self._container["securityContext"]["readOnlyRootFilesystem"]:
            assert not list(self.folder.iterdir()), f"{self.name} wrote to a read-only file system"
        ready = {"type": "Ready", "status": str(self.readiness == "ready")}
        if (state := {"phase": phase, **ready}) != self._reported:
            self._reported = state
            ready["lastTransitionTime"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())  # for minReadySeconds
            status = {"phase": phase, "conditions": [ready]}
            self._api.request("PATCH", f"{self._path}/status", {"status": status})
        if is_deleted and phase != "Running":
            self._api.request("DELETE", f"{self._path}?gracePeriodSeconds=0")


class Runner:
    def __init__(self, api: ControlPlane, environment: dict[str, str]) -> None:
        self._api, self._environment = api, environment
        self._pods: dict[str, Pod] = {}
        self._endpoints: list[int] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.service_port: int = self._listener.getsockname()[1]
        self._stopped = threading.Event()

    def pods(self, component: str) -> list[Pod]:
        """Includes the pods that have exited."""
        return [pod for pod in list(self._pods.values()) if pod.labels["app.kubernetes.io/component"] == component]

    @contextlib.contextmanager
    def running(self) -> Iterator[Runner]:
        threading.Thread(target=self._serve, daemon=True).start()
        with self._listener, ThreadPoolExecutor() as pool:
            updates = pool.submit(self._update_all)
            try:
                yield self
            except BaseException:
                for pod in list(self._pods.values()):
                    print(f"---- {pod.name}: {pod.readiness}\n{pod.log.read_text()[-2000:]}")
                raise
            finally:
                self._stopped.set()
                updates.result()

    def _update_all(self) -> None:
        try:
            while not self._stopped.wait(POLL_S):
                for manifest in self._api.request("GET", f"{NAMESPACE}/pods")["items"]:
                    name = manifest["metadata"]["name"]
                    if name not in self._pods:
                        self._pods[name] = Pod(self._api, manifest, self._environment, self.service_port)
                    self._pods[name].update(is_deleted="deletionTimestamp" in manifest["metadata"])
                self._update_endpoints()
        finally:
            for pod in self._pods.values():
                pod.process.kill()
                pod.process.wait()

    def _update_endpoints(self) -> None:
        if service := self._api.request("GET", f"{NAMESPACE}/services/{SERVICE}"):
            [target] = [port["targetPort"] for port in service["spec"]["ports"] if port["port"] == 9090]
            pods = [pod for pod in self._pods.values() if service["spec"]["selector"].items() <= pod.labels.items()]
            self._endpoints = [pod.ports[target] for pod in pods if pod.readiness == "ready"]

    def _serve(self) -> None:
        with contextlib.suppress(OSError):  # the listener was closed
            while True:
                threading.Thread(target=self._forward, args=(self._listener.accept()[0],), daemon=True).start()

    def _forward(self, client: socket.socket) -> None:
        with (
            client,
            contextlib.suppress(OSError, IndexError),  # no pod is ready
            socket.create_connection(("127.0.0.1", random.choice(self._endpoints))) as server,
        ):
            requests = threading.Thread(target=copy_stream, args=(client, server), daemon=True)
            requests.start()
            copy_stream(server, client)
            requests.join()


def copy_stream(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)
