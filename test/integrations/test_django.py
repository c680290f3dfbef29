"""The Django Tasks backend from the wheel: its guide, Django 6, the backport on Django 5.2, and Wagtail."""

from pathlib import Path

import pytest
from servers import Postgres, running, temporary_folder
from virtualenvs import HERE, Virtualenv

CASES = 35


def import_error(virtualenv: Virtualenv) -> str:
    return virtualenv.run(virtualenv.python, "-c", "import flowfabric.django", check=False)


@pytest.fixture(scope="module")
def django_6(tmp_path_factory: pytest.TempPathFactory) -> Virtualenv:
    virtualenv = Virtualenv(tmp_path_factory.mktemp("django-6"), lock="django")
    virtualenv.follow_guide("django")
    virtualenv.run("pip", "install", "pytest", "psycopg[binary]")
    assert virtualenv.run("django-admin", "--version").startswith("6.")
    return virtualenv


def test_django_6_without_the_backport(django_6: Virtualenv) -> None:
    django_6.run("pip", "uninstall", "django-tasks")
    assert django_6.pytest("django_cases") == CASES


def test_transactions_on_the_database_of_the_store(django_6: Virtualenv, monkeypatch: pytest.MonkeyPatch) -> None:
    with temporary_folder() as work, running(Postgres(work)) as postgres:
        monkeypatch.setitem(django_6.environment, "POSTGRES_PORT", str(postgres.port))
        assert django_6.pytest("django_cases/test_transactions.py") == 5


def test_an_unmodified_wagtail(django_6: Virtualenv, tmp_path: Path) -> None:
    django_6.run("pip", "install", "wagtail")
    django_6.check_versions_are_pinned()
    django_6.run("wagtail", "start", "mysite", tmp_path)
    output = django_6.run(django_6.python, HERE / "wagtail_site.py", cwd=tmp_path)
    assert output.endswith("Wagtail found the page\n"), output


def test_the_backport_on_django_5(tmp_path: Path) -> None:
    virtualenv = Virtualenv(tmp_path, lock="django-5")
    advice = 'but it is not installed. Run: pip install "flowfabric[django]"'
    virtualenv.run("pip", "install", "./sdk/python")
    assert f"needs django>=5.2,<7, {advice}" in import_error(virtualenv)
    virtualenv.run("pip", "install", "django")
    assert f"needs django-tasks>=0.12,<0.13, {advice}" in import_error(virtualenv)
    virtualenv.run("pip", "install", "./sdk/python[django]", "pytest")
    assert virtualenv.run("django-admin", "--version").startswith("5.2.")
    assert virtualenv.pytest("django_cases") == CASES

    [metadata] = virtualenv.folder.glob("venv/lib/*/site-packages/django-5.2.*.dist-info/METADATA")
    text = metadata.read_text()
    metadata.unlink()  # it is a hard link into uv's cache
    metadata.write_text(text.replace("\nVersion: 5.2.", "\nVersion: 5.1."))
    assert "but version 5.1." in import_error(virtualenv)
