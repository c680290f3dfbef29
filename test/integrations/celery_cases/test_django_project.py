"""A Django project with django-celery-beat and django-celery-results, on Celery and on the adapter."""

import subprocess
import sys
from collections.abc import Callable

import pytest
from deployment import PATIENCE_S, Deployment

FILES = {
    "settings.py": """
SECRET_KEY = "test"
ROOT_URLCONF = "urls"
INSTALLED_APPS = ["books", "django_celery_beat", "django_celery_results"]
OPTIONS = {"timeout": 60, "transaction_mode": "IMMEDIATE"}
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db", "OPTIONS": OPTIONS}}
""",
    "project.py": "from shop import app\napp.autodiscover_tasks()",
    "books/__init__.py": "",
    "books/tasks.py": """
from celery import shared_task
from django.dispatch import Signal

book_saved = Signal()

@shared_task
def import_book():
    return [effect for _, effect in book_saved.send(None)]
""",
    "urls.py": """
from books.tasks import book_saved
from celery import shared_task

urlpatterns = []
book_saved.connect(lambda **_: "feed updated", weak=False)

@shared_task
def only_in_a_view():
    return "found"
""",
}

PREPARE = """
from django.core.management import call_command
from django_celery_beat.models import IntervalSchedule, PeriodicTask

call_command("migrate", verbosity=0)
interval = IntervalSchedule.objects.create(every=1, period="seconds")
PeriodicTask.objects.create(name="tick", task="shop.note", args='[1, "tick"]', interval=interval)
"""

USE = """
from celery import chord
from django.db import transaction
from django_celery_results.models import TaskResult
import books.tasks, shop, urls

for outcome in ("rolled back", "committed"):
    with transaction.atomic():
        shop.note.delay_on_commit(outcome, "transactions")
        transaction.set_rollback(outcome != "committed")
result = chord([books.tasks.import_book.s(), urls.only_in_a_view.s()])(shop.echo.s())
print(result.get(), TaskResult.objects.get(task_id=result.id).status)
"""


def run_in_project(shop: Deployment, code: str) -> str:
    command = [sys.executable, "-c", f"import django, project\ndjango.setup()\n{code}"]
    return subprocess.check_output(command, cwd=shop.folder, env=shop.environment, text=True, timeout=2 * PATIENCE_S)


@pytest.mark.parametrize("system", ["celery", "adapter"])
def test_discovery_transactions_schedules_and_results(deploy: Callable[..., Deployment], system: str) -> None:
    shop = deploy(system, result_backend="django-db")
    shop.environment["DJANGO_SETTINGS_MODULE"] = "settings"
    (shop.folder / "books").mkdir()
    for name, text in FILES.items():
        (shop.folder / name).write_text(text)
    run_in_project(shop, PREPARE)
    shop.start_worker(app="project")
    assert run_in_project(shop, USE) == "[['feed updated'], 'found'] SUCCESS\n"
    assert shop.await_entries("transactions") == ["committed"]
    shop.spawn("-A", "project", "beat", "--scheduler", "django")
    shop.await_entries("tick", 2)
