"""Django's languages and time zones. Django has one configuration in a process, so this runs in another."""

import pytest
from conftest import Start

pytest.importorskip("django")

PROGRAM = """
import django
from django.conf import settings
from django.utils import timezone, translation
from flowfabric import App, TestApp

settings.configure(TIME_ZONE="UTC")
django.setup()
app = App("unused.db")

def render():
    return [translation.gettext("Yes"), timezone.get_current_timezone_name()]

@app.task
def timed(task):
    with translation.override("de"), timezone.override("Asia/Tokyo"):
        local = task.options(timeout="1h").step("local", render)
    return local + task.options(timeout="1h").step("default", render)

@app.task
async def threaded(task):
    with translation.override("de"), timezone.override("Asia/Tokyo"):
        return await task.step("local", render)

@app.task
def lazy(task, subject: str):
    return [subject, translation.gettext_lazy("No")]

with TestApp(app):
    print(*timed.run())
    print(*threaded.run())
    with translation.override("fr"):
        print(*lazy.run(translation.gettext_lazy("Yes")))
"""


def test_steps_and_lazy_strings_use_the_active_locale(start: Start) -> None:
    assert start(PROGRAM).communicate()[0].splitlines() == ["Ja Asia/Tokyo Yes UTC", "Ja Asia/Tokyo", "Oui No"]
