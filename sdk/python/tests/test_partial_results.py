"""Typed results of TypeScript tasks, which leave an omitted part null or absent and list its path."""

import copy
import dataclasses
from collections.abc import Callable
from typing import Any

import pytest
from flowfabric import BadValue
from flowfabric._codec.omissions import mark_listed_omissions
from flowfabric._codec.unsaved import load_partly
from pydantic import AliasPath, BaseModel, Field


@dataclasses.dataclass(frozen=True)
class Score:
    id: int
    ratio: float | None = None


class Model(BaseModel):
    id: int
    share: float = Field(0, alias="ratio")


class Report(BaseModel):
    scores: list[Model]


def load(value: Any, annotation: Any, *paths: list[Any]) -> Any:
    types = [[path, "omitted", "NaN cannot be stored as JSON"] for path in paths]
    return load_partly(mark_listed_omissions(copy.deepcopy(value), types), annotation, "result")


@pytest.mark.parametrize(
    ("value", "annotation", "path", "parts"),
    [
        ({"id": 7}, Score, ["ratio"], lambda r: (r.id, r.ratio)),
        ({"id": 7}, Model, ["ratio"], lambda r: (r.id, r.share)),
        ({"id": 7}, dict[str, float | None], ["ratio"], lambda r: (r["id"], r["ratio"])),
        ({"1": 7}, dict[int, float], ["2"], lambda r: (r[1], r[2])),
        ([7, None], tuple[int, float | None], [1], lambda r: r),
        ({"scores": [{"id": 7}]}, Report, ["scores", None, "ratio"], lambda r: (r.scores[0].id, r.scores[0].share)),
    ],
)
def test_only_the_omitted_part_is_unusable(
    value: Any, annotation: Any, path: list[Any], parts: Callable[[Any], Any]
) -> None:
    present, omitted = parts(load(value, annotation, path))
    assert present == 7
    with pytest.raises(BadValue, match="was not saved"):
        bool(omitted)


def test_an_omitted_field_that_the_model_lacks_is_ignored() -> None:
    assert load({"id": 7}, Model, ["ratio"], ["unknown"]).id == 7


def test_a_default_never_stands_for_a_part_that_cannot_be_located() -> None:
    class Flattened(BaseModel):
        ratio: float = Field(0, validation_alias=AliasPath("stats", "ratio"))

    with pytest.raises(BadValue, match="was not saved"):
        float(load({"stats": {}}, Flattened, ["stats", "ratio"]).ratio)
