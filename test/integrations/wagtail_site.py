"""Runs in a project from `wagtail start`, and changes only its settings. Its tasks must fill the search index."""

import os
import subprocess
import sys
import time
from pathlib import Path

import django

SETTINGS = """
INSTALLED_APPS += ["flowfabric.django"]
TASKS = {"default": {"BACKEND": "flowfabric.django.FlowFabricBackend", "OPTIONS": {"STORE": "runs.db"}}}
"""


def check_that_both_frameworks_get_their_own_classes() -> None:
    import django_tasks
    from django import tasks
    from wagtail.tasks import update_reference_index_task

    assert type(update_reference_index_task) is django_tasks.base.Task
    for framework in tasks, django_tasks:
        assert framework.default_task_backend.task_class is framework.base.Task
        try:
            framework.default_task_backend.get_result("missing")
        except framework.exceptions.TaskResultDoesNotExist:
            continue
        raise AssertionError(framework)


def publish_and_search() -> None:
    import django_tasks.signals
    from django.core.management import call_command
    from wagtail.models import Page

    call_command("migrate", verbosity=0)
    results = []
    django_tasks.signals.task_enqueued.connect(lambda task_result, **_: results.append(task_result), weak=False)
    page = Page.objects.get(slug="home").add_child(instance=Page(title="Aardvark husbandry", slug="aardvark"))
    assert "modelsearch.tasks.insert_or_update_object_task" in {result.task.module_path for result in results}
    assert not Page.objects.search("aardvark")

    # Django's default settings for SQLite fail a transaction instead of waiting if another thread is writing.
    with subprocess.Popen([sys.executable, "manage.py", "flowfabric_worker", "--threads", "1"]) as worker:
        try:
            deadline = time.monotonic() + 600
            for result in results:
                while not result.is_finished:
                    assert time.monotonic() < deadline and worker.poll() is None
                    time.sleep(0.2)
                    result.refresh()
                assert result.status == "SUCCESSFUL", result.errors
        finally:
            worker.terminate()
    assert list(Page.objects.search("aardvark")) == [page]


with Path("mysite/settings/base.py").open("a") as settings:
    settings.write(SETTINGS)
sys.path.insert(0, ".")
os.environ["DJANGO_SETTINGS_MODULE"] = "mysite.settings.dev"
django.setup()
check_that_both_frameworks_get_their_own_classes()
publish_and_search()
print("Wagtail found the page")
