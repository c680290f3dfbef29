"""Translates the database URLs that frameworks and hosting services hand out into those that ff-server takes."""

import re
import urllib.parse
from typing import NamedTuple

from ..errors import FlowFabricError

SCHEME = re.compile(r"(?:jdbc:)?(postgres|postgresql|pgsql|postgis|valkeys?|rediss?)(?:\+\w+)?://", re.IGNORECASE)
HOST = r"(?:\[[\w:.%]+\]|[\w.%-]*)(?::\d+)?"
ADDRESS = re.compile(rf"({HOST}(?:,{HOST})*)(/[^?]*)?(?:\?(.*))?", re.DOTALL)
KEYWORD = re.compile(r"(\w+)\s*=\s*(?:'(?:\\.|[^\\'])*'|(?:\\.|\S)*)\s*", re.ASCII)

# Parameters that only configure another client library. The PostgreSQL store drops such parameters itself.
VALKEY_IGNORED = {
    *("decode_responses", "encoding", "protocol", "client_name", "max_connections", "health_check_interval"),
    *("socket_timeout", "socket_connect_timeout", "socket_keepalive", "retry_on_timeout", "family"),
    "ssl_check_hostname",
}
RENAMED = {"ssl_ca_certs": "tls_ca", "ssl_certfile": "tls_cert", "ssl_keyfile": "tls_key"}
SSL_MODES = {"true": "require", "1": "require", "false": "disable", "0": "disable"}


class DatabaseUrl(NamedTuple):
    secret: str  # for the server's environment only
    shown: str  # without the credentials and parameters

    def __repr__(self) -> str:
        return self.shown  # error reporters record the local variables of a traceback


def is_database_url(url: str) -> bool:
    return SCHEME.match(url.strip()) is not None


def is_connection_string(store: str) -> bool:
    """Whether it has the form `host=db dbname=shop`. src/daemon/connection_string.c translates it."""
    keys = [] if KEYWORD.sub("", store).strip() else KEYWORD.findall(store)
    if len(keys) > 1:
        return "host" in keys or "dbname" in keys
    return keys == ["dbname"] and not re.search(r"[./\\]", store)


def parse_database_url(url: str) -> DatabaseUrl:
    url = url.strip()
    scheme = SCHEME.match(url)
    assert scheme
    name = scheme[1].lower()
    family = "postgres" if name.startswith("p") else "valkey"
    name = "postgres" if family == "postgres" else "valkeys" if name in ("valkeys", "rediss") else "valkey"
    credentials, address = split_credentials(url[scheme.end() :])
    parts = ADDRESS.fullmatch(address)
    if not parts or "\0" in url or "@" in (parts[2] or ""):
        raise FlowFabricError(
            f"the {name}:// URL is not valid",
            code="config",
            field="store",
            advice=f"use the form {name}://USER:PASSWORD@HOST:PORT/DATABASE, and percent-encode special characters",
        )
    hosts, path = parts[1], parts[2] or ""
    pairs = (pair.partition("=") for pair in (parts[3] or "").split("&"))
    parameters = [(key, value) for key, _, value in pairs if key]
    if family == "postgres":
        parameters = [translate_postgres_parameter(key, value) for key, value in parameters]
    else:
        parameters = [(key, value) for key, value in parameters if key not in VALKEY_IGNORED]
        path = next((f"/{value}" for key, value in parameters if key == "db"), path)
        parameters = [translate_valkey_parameter(key, value) for key, value in parameters if key != "db"]
    query = "&".join(f"{key}={value}" for key, value in parameters)
    return DatabaseUrl(f"{name}://{credentials}{hosts}{path}{'?' if query else ''}{query}", f"{name}://{hosts}{path}")


def split_credentials(rest: str) -> tuple[str, str]:
    """Returns `USER:PASSWORD@`, percent-encoded, and the remainder.

    Like SQLAlchemy, this accepts a password whose special characters are not encoded. The credentials end at the last
    `@` that is not in a parameter's value.
    """
    for at in reversed([found.start() for found in re.finditer("@", rest)]):
        before = rest[:at]
        addresses = (ADDRESS.fullmatch(text) for text in (before, before.partition("@")[2]))
        if any(address and "=" in (address[3] or "") for address in addresses):
            continue
        user, colon, password = before.partition(":")
        return f"{reencode(user)}{colon}{reencode(password)}@", rest[at + 1 :]
    return "", rest


def reencode(text: str) -> str:
    return urllib.parse.quote(urllib.parse.unquote_to_bytes(text), safe="")


def translate_postgres_parameter(key: str, value: str) -> tuple[str, str]:
    if key == "ssl":  # asyncpg and JDBC
        return "sslmode", SSL_MODES.get(value.lower(), value)
    if key == "password":
        return key, reencode(value)
    return key, reencode(value.replace("+", " ")) if key == "options" else value


def translate_valkey_parameter(key: str, value: str) -> tuple[str, str]:
    if key == "ssl_cert_reqs":  # redis-py and Celery
        return "tls_insecure", "1" if value.lower() in ("none", "cert_none") else "0"
    return ("tls", value.lower()) if key == "ssl" else (RENAMED.get(key, key), value)
