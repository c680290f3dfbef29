#!/usr/bin/env python3
"""Tests the Windows packages under Wine against PostgreSQL and Valkey servers that run on Linux.

usage: wine_databases.py [CHECK…]    Run wine.py first, which installs the packages. FF names a Linux build.
"""

import contextlib
import json
import os
import re
import signal
import ssl
import subprocess
import sys
import tempfile
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

import wine

sys.path.extend(str(wine.BUILD.parent / folder) for folder in ("sdk/python/tests", "test"))
from secure_databases import PASSWORD, SecureDatabase, secure_database
from servers import FfServer, Postgres, Valkey, running, temporary_folder

SCRIPTS = wine.WINDOWS_PYTHON.parent
URLS = {
    "postgres": "postgres://app:{password}@{host}/postgres?sslmode=verify-full&channel_binding=require",
    "valkey": "rediss://:{password}@{host}/0?timeout_ms=30000",
}
CA_PARAMETERS = {"postgres": "sslrootcert", "valkey": "tls_ca"}
DEADLINE_S = 600

# Adds a certificate to the user's root store in the Wine prefix, and removes it when the input ends.
TRUST = """
import ctypes, sys
crypt, der = ctypes.WinDLL("crypt32"), bytes.fromhex(sys.argv[1])
crypt.CertOpenSystemStoreW.restype = ctypes.c_void_p
store, added = ctypes.c_void_p(crypt.CertOpenSystemStoreW(None, "ROOT")), ctypes.c_void_p()
X509_ASN_ENCODING, ADD_ALWAYS = 1, 4
assert crypt.CertAddEncodedCertificateToStore(store, X509_ASN_ENCODING, der, len(der), ADD_ALWAYS, ctypes.byref(added))
crypt.CertControlStore(store, 0, COMMIT := 3, None)
print("trusted", flush=True)
sys.stdin.read()
assert crypt.CertDeleteCertificateFromStore(added)
crypt.CertCloseStore(store, 0)
"""


def secure_url(
    kind: str, database: SecureDatabase, ca: str | None, password: str = PASSWORD, host: str = "localhost"
) -> str:
    url = URLS[kind].format(password=urllib.parse.quote(password, safe=""), host=f"{host}:{database.port}")
    return f"{url}&{CA_PARAMETERS[kind]}={urllib.parse.quote(ca)}" if ca else url


def ff(system: str, url: str, *arguments: str, succeeds: bool = True) -> str:
    program = ["wine", str(SCRIPTS / "ff.exe")] if system == "Windows" else [os.environ["FF"]]
    command = [*program, "--url", url, *arguments]
    with tempfile.TemporaryFile() as file:  # Wine's services would keep a pipe open
        ran = subprocess.run(
            command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, timeout=DEADLINE_S, check=False
        )
        file.seek(0)
        output = file.read().decode().strip()
    assert (ran.returncode == 0) == succeeds, f"ff {arguments} exited with {ran.returncode} on {system}: {output}"
    return output


@contextlib.contextmanager
def plain_database(kind: str) -> Iterator[Postgres | Valkey]:
    with temporary_folder() as work, running(Postgres(work) if kind == "postgres" else Valkey(work)) as database:
        yield database


@contextlib.contextmanager
def windows_server(store_url: str) -> Iterator[str]:
    with temporary_folder() as work:
        settings = {"FF_ALLOW_UNAUTHENTICATED": "1"}
        server = FfServer(store_url, work / "log", settings, program=SCRIPTS / "ff-server.exe", any_port=True)
        server.command.insert(0, "wine")
        server.stop_signal = signal.SIGKILL
        with running(server):
            yield server.origin


def use_sdks(windows_url: str, linux_url: str) -> None:
    """Each SDK crashes and resumes a run. Linux then finds both runs in the database."""
    wine.run_installed(["python_databases", "typescript_databases"], FF_DATABASE_URLS=windows_url)
    runs = ff("Linux", linux_url, "list")
    assert runs.count("completed") == 2, runs


def plain(kind: str) -> None:
    with plain_database(kind) as database:
        use_sdks(database.url, database.url)


def tls_and_password(kind: str) -> None:
    with secure_database(kind) as database:
        paths = wine.windows_path(database.certificate), str(database.certificate)
        use_sdks(*(secure_url(kind, database, path) for path in paths))


def rejections(kind: str) -> None:
    with secure_database(kind) as database:
        ca = wine.windows_path(database.certificate)
        for url, reason in (
            (secure_url(kind, database, ca, password="hunter2-wrong"), "password|WRONGPASS"),
            (secure_url(kind, database, ca, host="127.0.0.1"), "does not match|mismatch"),
            (secure_url(kind, database, None), "certificate verify failed|self-signed"),
        ):
            error = ff("Windows", url, "submit", "greet", "x", succeeds=False)
            assert re.search(reason, error), error
            assert "hunter2" not in error, error


def windows_roots(kind: str) -> None:
    """A URL that names no certificate authority uses the Windows root store."""
    with secure_database(kind) as database:
        der = ssl.PEM_cert_to_DER_cert(database.certificate.read_text())
        command = ["wine", str(wine.WINDOWS_PYTHON), "-c", TRUST, der.hex()]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT) as trust:
            assert trust.stdout
            assert (line := trust.stdout.readline()).strip() == b"trusted", line
            ff("Windows", secure_url(kind, database, None), "submit", "greet", "x")


def restart(kind: str) -> None:
    """A Windows server reconnects, and exchanges a value with Linux that is larger than the socket buffers."""
    value = json.dumps("世界" * 100_000, ensure_ascii=False)
    with plain_database(kind) as database, windows_server(database.url) as url, tempfile.NamedTemporaryFile() as file:
        Path(file.name).write_text(value, encoding="utf-8")
        before = ff("Linux", url, "submit", "greet", f"@{file.name}")
        database.stop()
        database.start()
        after = ff("Linux", url, "submit", "greet", "after")
        assert ff("Linux", database.url, "input", before) == value
        assert ff("Windows", database.url, "input", before) == value
        assert "after" in ff("Linux", database.url, "input", after)


CHECKS = {check.__name__: check for check in (plain, tls_and_password, rejections, windows_roots, restart)}


def main(names: list[str]) -> None:
    wine.prepare()
    os.environ.pop("SSL_CERT_FILE", None)
    for name in names or CHECKS:
        for kind in URLS:
            CHECKS[name](kind)
            print(f"ok     {kind}: {name}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
