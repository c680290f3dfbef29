"""Parses the URL of a server. No message from here contains a password."""

import re
import urllib.parse
from typing import NamedTuple

from ..errors import FlowFabricError

STORE_ADVICE = "use a file name such as shop.db, or a sqlite:, postgres://, valkey:// or http(s):// URL"

PATH_PREFIX = re.compile(r"[!-~]*")


class ServerUrl(NamedTuple):
    scheme: str
    host: str
    port: int | None
    prefix: str  # empty, or a path without a trailing slash

    def authority(self, port: int | None) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if port is None else f"{host}:{port}"

    def __str__(self) -> str:
        return f"{self.scheme}://{self.authority(self.port)}{self.prefix}"


def parse_url(url: str) -> ServerUrl:
    """A colon without a port is rejected, because it usually comes from an empty variable."""
    if url.lower().startswith(("http://", "https://")) and "@" in url.rstrip("@"):
        raise invalid_url(url, "remove the user name and password, and pass token= instead")
    try:
        parts = urllib.parse.urlsplit(url)
        port = parts.port
    except ValueError:
        parts, port = None, None
    if not parts or port == 0 or not parts.hostname or parts.scheme not in ("http", "https"):
        raise invalid_url(url, STORE_ADVICE)
    if "@" in url or parts.netloc.endswith(":"):
        raise invalid_url(url, STORE_ADVICE)
    if parts.query or parts.fragment:
        raise invalid_url(url, "remove the query string or fragment")
    if not PATH_PREFIX.fullmatch(parts.path):
        raise invalid_url(url, "percent-encode the spaces and non-ASCII characters in its path")
    return ServerUrl(parts.scheme, parts.hostname, port, parts.path.rstrip("/"))


def without_secrets(url: str) -> str:
    """Errs on the side of hiding too much, because a password may contain any character."""
    scheme = re.match(r"[\w+.:-]*://", url)
    head, rest = (scheme[0], url[scheme.end() :]) if scheme else ("", url)
    before, _, after = rest.rpartition("@")
    if "=" in before:  # the @ may be inside a parameter's value
        return f"{head}…"
    return head + re.sub(r"(?s)([?#=]).*", r"\1…", after)


def invalid_url(url: str, advice: str) -> FlowFabricError:
    problem = f"{without_secrets(url)} is not the URL of a FlowFabric server"
    return FlowFabricError(problem, code="config", field="store", advice=advice)
