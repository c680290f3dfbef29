"""The URL forms that frameworks and hosting services hand out. Nothing here opens a connection."""

import random
import traceback
import urllib.parse
from pathlib import Path

import pytest
from flowfabric import App, FlowFabricError
from flowfabric._embedded.database import private_folder
from flowfabric._embedded.database_urls import parse_database_url

TRANSLATIONS = [
    ("postgresql+psycopg://u:p@db/shop", "postgres://u:p@db/shop"),
    ("postgresql+psycopg2://u:p@/shop?host=/run/postgresql", "postgres://u:p@/shop?host=/run/postgresql"),
    ("postgresql+asyncpg://u:p@db/shop?ssl=true", "postgres://u:p@db/shop?sslmode=require"),
    ("postgresql+asyncpg://u@db/shop?ssl=verify-full", "postgres://u@db/shop?sslmode=verify-full"),
    ("postgis://u:p@db:5433/shop?schema=jobs\n", "postgres://u:p@db:5433/shop?schema=jobs"),
    ("postgres://u:p%40ss@[::1]:1,db2/shop", "postgres://u:p%40ss@[::1]:1,db2/shop"),
    ("postgres://u:p@s/s?w#d%@db/shop", "postgres://u:p%40s%2Fs%3Fw%23d%25@db/shop"),
    ("postgres://me@corp:p@db/shop", "postgres://me%40corp:p@db/shop"),
    ("postgres://db/shop?user=me@corp&password=a@b", "postgres://db/shop?user=me@corp&password=a%40b"),
    ("postgres://u:p@db/shop?application_name=a@b", "postgres://u:p@db/shop?application_name=a@b"),
    ("postgresql://u@db/shop?options=-c+lock_timeout%3D5s", "postgres://u@db/shop?options=-c%20lock_timeout%3D5s"),
    ("jdbc:postgresql://db/shop?user=u&password=p", "postgres://db/shop?user=u&password=p"),
    (
        "postgresql://u:p@ep-a-1-pooler.eu-west-2.aws.neon.tech/neondb?sslmode=require&channel_binding=require",
        "postgres://u:p@ep-a-1-pooler.eu-west-2.aws.neon.tech/neondb?sslmode=require&channel_binding=require",
    ),
    (
        "postgresql://postgres.ref:p@aws-0-eu-west-2.pooler.supabase.com:6543/postgres?pgbouncer=true",
        "postgres://postgres.ref:p@aws-0-eu-west-2.pooler.supabase.com:6543/postgres?pgbouncer=true",
    ),
    ("postgres://u@my-pooler.example:6543/shop", "postgres://u@my-pooler.example:6543/shop"),
    ("redis://cache", "valkey://cache"),
    ("redis://cache/?db=3&socket_timeout=5&prefix=jobs", "valkey://cache/3?prefix=jobs"),
    ("rediss://:p@cache:6380?ssl_cert_reqs=none", "valkeys://:p@cache:6380?tls_insecure=1"),
    (
        "rediss://u:p@cache/1?ssl_cert_reqs=required&ssl_ca_certs=/ca.pem",
        "valkeys://u:p@cache/1?tls_insecure=0&tls_ca=/ca.pem",
    ),
    ("valkeys://:a/b+c=@cache", "valkeys://:a%2Fb%2Bc%3D@cache"),
]


def test_translations() -> None:
    assert len(TRANSLATIONS) == 20
    assert [(url, parse_database_url(url).secret) for url, _ in TRANSLATIONS] == TRANSLATIONS


def test_any_encoded_password_arrives_unchanged_and_none_is_shown() -> None:
    generator = random.Random(42)
    for _ in range(3000):
        noise = ["".join(generator.choices("@:/?#&=%+[], é1a", k=generator.randrange(4))) for _ in range(2)]
        password = f"{noise[0]}hunter2{noise[1]}"
        encoded = urllib.parse.quote(password, safe="")
        url = parse_database_url(f"postgresql://app:{encoded}@db:1/shop?sslmode=require")
        assert url == (f"postgres://app:{encoded}@db:1/shop?sslmode=require", "postgres://db:1/shop")
        try:
            shown = repr(parse_database_url(f"postgresql://app:{password}@db:1/shop"))
        except FlowFabricError as problem:
            shown = str(problem)
        assert "hunter2" not in shown, password


@pytest.mark.parametrize("url", ["postgres://app:hunter2/shop", "redis://:hunter2@cache:port", "redis://h\0"])
def test_an_invalid_url_is_rejected_without_its_password(url: str) -> None:
    with pytest.raises(FlowFabricError, match="URL is not valid: use the form") as caught:
        App(url)
    assert caught.value.field == "store"
    assert "hunter2" not in "".join(traceback.format_exception(caught.value))


def test_a_directory_that_others_can_open_is_not_used(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    first = private_folder()
    assert private_folder() == first
    first.chmod(0o755)
    second = private_folder()
    second.rename(tmp_path / "elsewhere")
    second.symlink_to(tmp_path / "elsewhere")
    assert len({first, second, private_folder()}) == 3
