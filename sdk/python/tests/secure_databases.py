"""PostgreSQL and Valkey servers that accept only TLS and a password, as hosted ones do."""

import contextlib
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from servers import Postgres, Valkey, give_to_postgres, running, temporary_folder

PASSWORD = "hunter2@/?#%:x"


class SecureDatabase(NamedTuple):
    port: int
    certificate: Path  # self-signed, for the name localhost
    server: Postgres | Valkey


@contextlib.contextmanager
def secure_database(kind: str) -> Iterator[SecureDatabase]:
    with temporary_folder() as folder:
        key, certificate = folder / "key.pem", folder / "certificate.pem"
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=localhost"
        names = ["-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate]
        subprocess.run([*request.split(), *names], check=True, stderr=subprocess.DEVNULL)
        if kind == "valkey":
            server = Valkey(folder, "--tls-cert-file", str(certificate), "--tls-key-file", str(key))
            server.command += ["--port", "0", "--tls-port", str(server.port), "--tls-auth-clients", "no"]
            server.command += ["--requirepass", PASSWORD]
            server.is_up = lambda: "Ready to accept connections" in server.output()
        else:
            server = Postgres(folder, "-l", f"--ssl_cert_file={certificate}", f"--ssl_key_file={key}")
            give_to_postgres(key)
            server.run_tool("postgres", "--single", "postgres", stdin=f"ALTER ROLE app PASSWORD '{PASSWORD}'".encode())
            (server.data / "pg_hba.conf").write_text("hostssl all all 127.0.0.1/32 scram-sha-256\n")
        with running(server):
            yield SecureDatabase(server.port, certificate, server)
