"""Typed results of TypeScript tasks, which leave an omitted part null or absent and list its path."""

import copy
import dataclasses
import json
from typing import Any

import pytest
from flowfabric import BadValue, StepFailed
from flowfabric._codec.omissions import mark_listed_omissions
from flowfabric._codec.unsaved import UnsavedOfChild, load_partly


@dataclasses.dataclass(frozen=True)
class Score:
    id: int
    ratio: float | None = None


def load(value: Any, annotation: Any, *paths: list[Any]) -> Any:
    types = [[path, "omitted", "NaN cannot be stored as JSON"] for path in paths]
    return load_partly(mark_listed_omissions(copy.deepcopy(value), types), annotation, "result")


@pytest.mark.parametrize(
    ("value", "annotation", "path", "expected"),
    [
        ({"id": 7}, Score, ["ratio"], Score(7)),
        ({"id": 7}, dict[str, float], ["ratio"], {"id": 7}),
        ([7, None], Any, [1], [7, None]),
        (None, float | None, [], None),
        ([{"id": 7}], Any, [], [{"id": 7}]),  # the omitted parts were too many to list
    ],
)
def test_the_result_is_read_as_it_is_stored(value: Any, annotation: Any, path: list[Any], expected: Any) -> None:
    assert load(value, annotation, path) == expected


def test_a_model_is_read_as_it_is_stored() -> None:
    pydantic = pytest.importorskip("pydantic")

    class Model(pydantic.BaseModel):
        id: int
        share: float = pydantic.Field(0, alias="ratio")

    assert load([{"id": 7}], list[Model], [None, "ratio"]) == [Model(id=7, ratio=0)]
    assert load({"id": 7}, Model, ["unknown"]) == Model(id=7, ratio=0)


def test_a_required_part_has_no_substitute() -> None:
    with pytest.raises(BadValue):
        load({}, Score, ["id"])
    with pytest.raises(BadValue, match="was not saved"):
        bool(load(None, Any, []))


@pytest.mark.parametrize(
    "written",
    [
        mark_listed_omissions([{"id": 7}], [[[None, "ratio"], "omitted", "NaN"]]),
        [{"id": 7, "ratio": [0, {"$flowfabric.unstorable": "NaN"}]}],
    ],
    ids=["typescript", "go"],
)
def test_only_looking_up_an_omitted_key_fails(written: Any) -> None:
    [result] = load_partly(written, Any, "result", UnsavedOfChild)
    assert (json.dumps(result), Score(**result), result.get("ratio")) == ('{"id": 7}', Score(7), None)
    for kind in KeyError, BadValue, StepFailed:
        with pytest.raises(kind, match=r"^result.*was not saved"):
            result["ratio"]
