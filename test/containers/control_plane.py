"""A private etcd, Kubernetes API server and controller manager on 127.0.0.1."""

import contextlib
import http.client
import json
import secrets
import signal
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from servers import Daemon, free_port, is_listening, running, until

from .tools import shell

PACKAGES = ("etcd=3.4", "kubernetes-server=1.34", "kubernetes-client=1.34")
NAMESPACE = "/api/v1/namespaces/default"


class ControlPlane:
    def __init__(self, environment: dict[str, str]) -> None:
        self._environment = environment
        self._folder = Path(environment["HOME"])
        self._port, self._token = free_port(), secrets.token_hex()
        (self._folder / "tokens.csv").write_text(f"{self._token},admin,admin,system:masters\n")
        shell(
            f"""openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1 \
              -keyout api.key -out api.pem
            kubectl config set-cluster test --server https://127.0.0.1:{self._port} --certificate-authority api.pem
            kubectl config set-credentials admin --token {self._token}
            kubectl config set-context test --cluster test --user admin
            kubectl config use-context test""",
            environment,
        )
        self._tls = ssl.create_default_context(cafile=self._folder / "api.pem")

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Returns None if the object doesn't exist."""
        status, response = self._send(method, path, body)
        assert status < 300 or status == 404, f"{method} {path}: {response!r}"
        return None if status == 404 else json.loads(response)

    def _send(self, method: str, path: str, body: object = None) -> tuple[int, bytes]:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        connection = http.client.HTTPSConnection("127.0.0.1", self._port, timeout=120, context=self._tls)
        with contextlib.closing(connection):
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()

    @contextlib.contextmanager
    def running(self) -> Iterator[ControlPlane]:
        etcd_port = free_port()
        clients, peers = f"http://127.0.0.1:{etcd_port}", f"http://127.0.0.1:{free_port()}"
        etcd = f"""etcd --data-dir=etcd --listen-client-urls={clients} --advertise-client-urls={clients}
            --listen-peer-urls={peers} --initial-advertise-peer-urls={peers} --initial-cluster=default={peers}"""
        api_server = f"""kube-apiserver --etcd-servers={clients} --bind-address=127.0.0.1 --secure-port={self._port}
            --permit-address-sharing --advertise-address=127.0.0.1 --endpoint-reconciler-type=none
            --tls-cert-file=api.pem --tls-private-key-file=api.key --token-auth-file=tokens.csv --anonymous-auth=false
            --service-account-key-file=api.key --service-account-signing-key-file=api.key
            --service-account-issuer=https://127.0.0.1:{self._port} --service-cluster-ip-range=192.0.2.0/24"""
        controllers = """kube-controller-manager --kubeconfig=kubeconfig --secure-port=0 --leader-elect=false
            --controllers=deployment,replicaset,job,serviceaccount,disruption"""
        with contextlib.ExitStack() as stack:
            for command, is_up in (
                (etcd, lambda: is_listening(etcd_port)),
                (api_server, lambda: self._send("GET", "/readyz")[0] == 200),
                (controllers, lambda: self.request("GET", f"{NAMESPACE}/serviceaccounts/default")),
            ):
                words = command.split()
                isolated = ["env", "-i", *map("=".join, self._environment.items()), *words]
                daemon = Daemon(isolated, self._folder, self._folder / f"{words[0]}.log", is_up)
                daemon.stop_signal = signal.SIGKILL
                stack.enter_context(running(daemon))
            yield self

    def define_resource(self, group: str, version: str, kind: str) -> None:
        """Stands in for an operator's definition, and accepts any fields."""
        path, plural = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", f"{kind.lower()}s"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        versions = [{"name": version, "served": True, "storage": True, "schema": schema}]
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": versions}
        self.request("POST", path, {"metadata": {"name": f"{plural}.{group}"}, "spec": spec})
        until(lambda: self._send("GET", f"/apis/{group}/{version}/{plural}")[0] == 200)
