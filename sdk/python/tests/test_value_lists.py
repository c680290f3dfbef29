"""A long list is converted in bulk. The result, or the error, must be the same as for its items one by one."""

import copy
import datetime
import enum
import json
import os
import random
import typing
from dataclasses import dataclass, field
from typing import Any

import pytest
from flowfabric import BadValue
from flowfabric._codec.decode import from_json
from flowfabric._codec.encode import to_json
from flowfabric._codec.lazy_values import consume_lazy
from flowfabric._codec.values import dump_step, load_step

pydantic = pytest.importorskip("pydantic")
FIRST_SEED = int(os.environ.get("FF_SEED", "1"))


class Color(enum.Enum):
    RED = "red"


@dataclass
class Point:
    x: int
    y: float = 0.0


@dataclass
class Point3(Point):
    z: int = 0


@dataclass
class Shape:
    name: str
    tags: list[str]
    corner: Point
    path: list[Point]
    color: Color | None
    day: datetime.date
    extra: Any = None


@dataclass
class Growing:
    text: str

    def __post_init__(self) -> None:
        self.text += "!" * self.text.startswith("b")


@dataclass
class Keyword:
    a: int
    b: str = field(kw_only=True)


@dataclass
class Tree:
    children: list[Tree]


class Price(pydantic.BaseModel):
    cents: int = pydantic.Field(alias="Cents")
    day: datetime.date | None = None


class Secret(pydantic.BaseModel):
    word: pydantic.SecretStr | None


class Renaming(pydantic.BaseModel):
    size: int = 0

    def model_dump(self, **options: Any) -> Any:
        return super().model_dump(**options) | {"unit": "cm"}


class Basket(pydantic.BaseModel):
    prices: list[Price]


def make(source: random.Random, kind: Any, depth: int = 2) -> Any:
    """Now and then, the value doesn't fit its annotation or would change."""
    is_odd = source.random() < 0.02
    if typing.get_origin(kind) is list:
        return [make(source, typing.get_args(kind)[0], depth - 1) for _ in range(source.randrange(7) if depth else 0)]
    makers = {
        str: lambda: 1 if is_odd else source.choice(["", "a", "é"]),
        int: lambda: True if is_odd else source.randrange(3),
        Point: lambda: (Point3 if is_odd else Point)(make(source, int), source.choice([1.5, 2])),
        Shape: lambda: Shape(
            make(source, str),
            make(source, list[str]),
            make(source, Point),
            make(source, list[Point]),
            source.choice([None, Color.RED]),
            datetime.date(2027, 1, 8),
            float("nan") if is_odd else {"any": [1]},
        ),
        Growing: lambda: Growing("b" if is_odd else "a"),
        Keyword: lambda: Keyword(1, b=make(source, str)),
        Tree: lambda: Tree(make(source, list[Tree], depth)),
        Price: lambda: Price.model_construct(Cents=None) if is_odd else Price(Cents=source.randrange(9)),
        Secret: lambda: Secret(word="hush" if is_odd else None),
        Renaming: lambda: Renaming(size=3),
        Basket: lambda: Basket.model_construct(prices=make(source, list[Price])),
    }
    return makers[kind]()


def damage(source: random.Random, part: Any) -> Any:
    if source.random() < 0.01:
        return source.choice([None, "text", 7, [], {}, {"unknown": 1}])
    if isinstance(part, dict):
        return {name: damage(source, item) for name, item in part.items() if source.random() > 0.005}
    return [damage(source, item) for item in part] if isinstance(part, list) else part


def outcome(convert: Any) -> Any:
    try:
        return repr(convert())
    except BadValue as error:
        return type(error), error.field


KINDS = [list[str], Point, Shape, Growing, Keyword, Tree, Price, Secret, Renaming, Basket]


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_list_is_converted_like_its_items(kind: Any) -> None:
    errors = 0
    for seed in range(FIRST_SEED, FIRST_SEED + 150):
        source = random.Random(seed)
        items = [make(source, kind) for _ in range(source.randrange(3, 9))]
        errors += check_list(source, items, kind)
    assert 0 < errors < 150


def check_list(source: random.Random, items: list[Any], kind: Any) -> bool:
    """Returns whether the damaged JSON was rejected."""
    each = outcome(lambda: [to_json(item, f"v[{i}]") for i, item in enumerate(items)])
    assert outcome(lambda: to_json(items, "v")) == each
    if not isinstance(each, str):
        return False
    written = to_json(items, "v")
    each = outcome(lambda: [from_json(one, kind, f"v[{i}]", items[i]) for i, one in enumerate(written)])
    assert outcome(lambda: from_json(written, list[kind], "v", items)) == each
    damaged = [damage(source, one) for one in written]
    each = outcome(lambda: [from_json(one, kind, f"v[{i}]") for i, one in enumerate(copy.deepcopy(damaged))])
    assert outcome(lambda: from_json(damaged, list[kind], "v")) == each
    return not isinstance(each, str)


def test_a_renamed_field_is_found_in_a_long_list() -> None:
    renamed = pydantic.create_model("Price", amount=(int, 0), day=(Any, None))
    saved = dump_step([Price(Cents=number) for number in range(9)], "v", list[Price])
    assert json.loads(saved)[8] == {"Cents": 8, "day": None}
    with pytest.raises(BadValue, match=r"v\[0\]\.Cents"):
        load_step(saved, list[renamed], "v")


def test_a_models_own_equality_cannot_hide_a_lost_field() -> None:
    class User(pydantic.BaseModel):
        id: int
        token: str = pydantic.Field("", exclude=True)

        def __eq__(self, other: Any) -> bool:
            return self.id == other.id

    team = pydantic.create_model("Team", lead=(User, ...))
    with pytest.raises(BadValue, match=r"v\[0\]\.lead\.token"):
        to_json([team(lead=User(id=1, token="t"))] * 5, "v")


def test_a_lazy_part_is_found_among_many_that_refer_to_each_other() -> None:
    rows: list[Any] = [{"number": number} for number in range(50)]
    for row in rows:
        row["all"] = rows
    assert consume_lazy(rows) is rows
    assert consume_lazy([*map(Tree, [[]] * 9), Tree(map(abs, [-1]))])[-1] == Tree([1])
