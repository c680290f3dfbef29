"""The application's processes: pods with embedded engines, and two ff-servers behind nginx."""

import contextlib
import subprocess
import sys
import tempfile
from pathlib import Path

from distance.client import is_ready
from servers import FfServer, free_port

from .container import Container
from .machine import clean_environment

SHOP = Path(__file__).with_name("shop")
LANGUAGES = ("python", "node")
LEASE_S = 5

# The connection limit is Debian's default. Timeouts, buffering and body sizes are nginx's own defaults.
NGINX_CONF = """
daemon off;
pid nginx.pid;
error_log stderr;
events {{ worker_connections 768; }}
http {{
  access_log off;
  client_body_temp_path nginx;
  proxy_temp_path nginx;
  fastcgi_temp_path nginx;
  scgi_temp_path nginx;
  uwsgi_temp_path nginx;
  upstream flowfabric {{ {servers} }}
  server {{
    listen 127.0.0.1:{port};
    location / {{
      proxy_pass http://flowfabric;
      proxy_set_header Host $http_host;
    }}
  }}
}}
"""


def find_engines(container: Container) -> set[int]:
    engines = set()
    for pid in container.list_processes():
        with contextlib.suppress(OSError):
            if b"\0--users\0" in Path(f"/proc/{pid}/cmdline").read_bytes():
                engines.add(pid)
    return engines


class Service:
    """A name under which one container after another runs."""

    def __init__(self, name, database):
        self.name = name
        self.database = database
        self.machine = database.machine
        self.container = None

    def check_running(self):
        self.container.check_running()


class Server(Service):
    def __init__(self, name, database):
        super().__init__(name, database)
        self._daemon = FfServer("", self.machine.folder / f"{name}.log", program="ff-server")
        self.port = self._daemon.port

    def start(self, release):
        self._daemon.use_build(release.programs)
        environment = release.environment | {"FF_STORE_URL": self.database.url("servers", release.uses_pooler)}
        environment["FF_ALLOW_UNAUTHENTICATED"] = "1"  # nginx's workers may run as another user
        self.container = self.machine.start_daemon(self.name, self._daemon, environment)


class Pod(Service):
    def __init__(self, name, database, language):
        super().__init__(name, database)
        self.language = language
        self._engines = set()

    def start(self, release):
        self.start_shop(release, self.database.url("pods", release.uses_pooler), LEASE_S)
        self._engines = find_engines(self.container)
        assert self._engines, f"{self.name} has no embedded engine of its own"

    def start_shop(self, release, store, lease_s):
        private = Path(tempfile.mkdtemp(dir=self.machine.folder))  # processes with one TMPDIR would share an engine
        commands = {"python": [sys.executable, SHOP / "shop.py"], "node": [release.node, SHOP / "shop.cjs"]}
        environment = release.environment | {
            "TMPDIR": str(private),
            "SHOP_POD": self.name,
            "SHOP_LEASE_S": str(lease_s),
            "SHOP_STORE": store,
        }
        self.container = self.machine.start(self.name, commands[self.language], (private / "ready").exists, environment)

    def check_running(self):
        """The SDK replaces an engine that has crashed, which would hide the crash."""
        super().check_running()
        assert self._engines & find_engines(self.container), f"the embedded engine of {self.name} has exited"


class Deployment:
    def __init__(self, database, release, pod_count):
        self.database = database
        self.machine = database.machine
        self.release = release
        self.servers = [Server(f"server-{number}", database) for number in (1, 2)]
        languages = (LANGUAGES * pod_count)[:pod_count]
        self.pods = [Pod(f"{language}-{number}", database, language) for number, language in enumerate(languages, 1)]
        self.services = [*self.servers, *self.pods]
        for service in self.services:
            service.start(release)
        self.port = free_port()
        self._start_nginx()

    def run_ff(self, *args):
        url = self.database.url("servers", self.release.uses_pooler)
        environment = clean_environment() | self.release.environment | {"FF_URL": url}
        command, timeout_s = [self.release.programs / "ff", *args], self.machine.patience_s
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=timeout_s)
        assert done.returncode == 0, f"{command} failed: {done.stderr}"
        return done.stdout.strip()

    def _start_nginx(self):
        # By default nginx avoids a restarted server for 10 seconds, so a quick rolling restart would leave it none.
        servers = " ".join(f"server 127.0.0.1:{server.port} max_fails=0;" for server in self.servers)
        folder = self.machine.folder
        (folder / "nginx.conf").write_text(NGINX_CONF.format(servers=servers, port=self.port))
        command = ["nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr"]
        self.machine.start("nginx", command, lambda: is_ready(self.port))
