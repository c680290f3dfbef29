"""The checks of Django's transactions. Django has one configuration in a process, so these run in another."""

import pytest
from conftest import Start

pytest.importorskip("django")

PROGRAM = """
import logging, sys
from django.conf import settings
from django.db import connection, transaction
from flowfabric import App, TestApp

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db"}})
logging.basicConfig(stream=sys.stdout, format="%(message)s")
app = App("unused.db")

@app.task
def order(task):
    task.step("safe", transaction.atomic(lambda: None))

with TestApp(app, inline=INLINE) as test:
    order.run()
    with transaction.atomic():
        order.options(transaction=connection).submit()
        print("without transaction=")
        order.run()
        order.run()
"""


@pytest.mark.parametrize("is_inline", [False, True])
def test_a_submission_in_the_transaction_of_a_test_is_reported_once(start: Start, is_inline: bool) -> None:
    program = start(PROGRAM.replace("INLINE", str(is_inline)))
    marker, *others = program.communicate()[0].splitlines()
    assert (program.returncode, marker) == (0, "without transaction=")
    assert ["inline=True" in line for line in others] == ([] if is_inline else [True])


ATOMIC_PROGRAM = """
import pytest
from django.conf import settings
from django.db import transaction
from flowfabric import App, FlowFabricError, TestApp

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db"}})
app = App("unused.db")

@app.task
def order(task):
    task.step("safe", transaction.atomic(print), "safe")
    with transaction.atomic():
        task.step("unsafe", print, "unsafe")

with TestApp(app, inline=INLINE), transaction.atomic(), pytest.raises(FlowFabricError, match="unsafe: a step"):
    order.run()
"""


@pytest.mark.parametrize("is_inline", [False, True])
def test_a_step_in_the_tasks_own_transaction_fails_the_run(start: Start, is_inline: bool) -> None:
    program = start(ATOMIC_PROGRAM.replace("INLINE", str(is_inline)))
    assert (program.communicate()[0], program.returncode) == ("safe\n", 0)
