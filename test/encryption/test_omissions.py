"""No SDK takes an omitted part of a result for a value, whichever SDK wrote it, with and without encryption."""

import itertools
import math

import pytest
from e2e.support.http_api import serving
from flowfabric import BadValue, StepFailed
from test_sdks import PROGRAMS, SDKS, TIMEOUT_S, TYPESCRIPT, connect, working

SHAPES = {"valid": [{"cents": 4200, "growth": 2}], "part": [{"cents": 4200, "growth": math.nan}], "whole": math.nan}


def growth_of(result):
    try:
        return float(result[0]["growth"])
    except BadValue as problem:
        return "StepFailed" if isinstance(problem, StepFailed) else "BadValue"


def define_tasks(app):
    @app.task
    def write_python(task, shape):
        return SHAPES[shape]

    @app.task
    def read_python(task, writer, shape):
        of_child = growth_of(task.run("child", app.remote(writer).call(shape=shape)))
        return [of_child, task.step("caller", lambda: growth_of(app.remote(writer).run(shape=shape)))]


@pytest.mark.parametrize("keys", ["", "k1"])
def test_every_pair_of_sdks(keys, monkeypatch):
    monkeypatch.setitem(PROGRAMS, "typescript", ["node", str(TYPESCRIPT / "out/test/drivers/omissions.js")])
    with serving() as server, working(server, "go", keys, OMISSIONS="1"), working(server, "typescript", keys):
        app = connect(server, keys)
        define_tasks(app)
        with app.worker():
            for writer, shape in itertools.product(SDKS, SHAPES):
                is_valid = shape == "valid"
                for reader in SDKS:
                    seen = app.remote(f"read_{reader}").submit(writer=f"write_{writer}", shape=shape).result(TIMEOUT_S)
                    assert seen == ([2, 2] if is_valid else ["StepFailed", "BadValue"]), (writer, reader, shape)
                run = app.remote(f"write_{writer}").submit(shape=shape)
                assert server.ff("wait", run.id).returncode == 0
                printed, codes = server.ff("result", run.id), [warning.code for warning in run.describe().warnings]
                expected = (False, []) if is_valid or keys else (True, ["result_incomplete"])
                assert (printed.returncode, "incomplete" in printed.stderr, codes) == (0, *expected), (writer, shape)
