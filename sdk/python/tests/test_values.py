"""What comes back is what was sent, or an error that says where it does not fit."""

import base64
import collections
import datetime
import decimal
import enum
import functools
import json
import math
import threading
import typing
import uuid
from dataclasses import dataclass, field
from typing import Annotated, Any

import pytest
from flowfabric import App, BadValue, Task
from flowfabric._codec.signature import Signature
from flowfabric._codec.values import dump, dump_json, dump_step, load, load_step
from flowfabric.duration import milliseconds


class Size(enum.Enum):
    SMALL = "small"
    LARGE = "large"


@dataclass
class Item:
    name: str
    size: Size = Size.SMALL
    tags: list[str] = field(default_factory=list)


@dataclass
class Parcel:
    id: uuid.UUID
    sent: datetime.datetime
    items: tuple[Item, ...]
    weight: decimal.Decimal | None = None


class Point(typing.NamedTuple):
    x: int
    y: int


@dataclass
class Page[T]:
    first: T
    others: list[T]
    more: bool = False


class Row(typing.TypedDict):
    name: str
    count: typing.NotRequired[int]


@dataclass
class Paid:
    id: str


@dataclass
class Declined:
    id: str


@dataclass
class Late(Paid):
    days: int = 0


class Refunded(Paid):
    pass


@dataclass
class Counted:
    seen: int = field(init=False, default=0)
    lock: Any = field(init=False, default_factory=threading.Lock, compare=False)


@dataclass
class Price:
    cents: int

    def __post_init__(self) -> None:
        self.cents *= 100


class Rights(enum.Flag):
    READ = 1
    WRITE = 2


UserId = typing.NewType("UserId", int)
COUNTED = Counted()
COUNTED.seen = 5
PARCEL = Parcel(uuid.uuid4(), datetime.datetime(2027, 3, 28, 0, 55, tzinfo=datetime.UTC), (Item("cup"),))


@pytest.mark.parametrize(
    ("value", "annotation"),
    [
        (None, None),
        (True, bool),
        (2**70 + 1, int),
        (0.1, float),
        ("a\0ü🎉", str),
        ([1, 2], list[int]),
        ((1, "a"), tuple[int, str]),
        ({1, 2}, set[int]),
        ({7: Size.LARGE}, dict[int, Size]),
        (PARCEL, Parcel),
        ([PARCEL, None], list[Parcel | None]),
        (datetime.timedelta(days=3), datetime.timedelta),
        (datetime.date(2027, 1, 2), datetime.date),
        (b"\x00\xff", bytes),
        (Point(1, 2), Point),
        (Page(Item("cup"), [Item("jar")]), Page[Item]),
        ({"name": "a", "count": 1}, Row),
        ("large", typing.Literal["small", "large"]),
        ({"b": 1, "a": [None, {}]}, Any),
        (2**60 + 1, float | int),
        (1, float | int),
        (datetime.date(2027, 1, 2), datetime.datetime | datetime.date),
        ("abcd", str | bytes),
        (Paid("x"), Late | Paid),
        (Late("x"), Paid | Late),
        (COUNTED, Counted),
        (collections.Counter("aab"), collections.Counter[str]),
        (collections.OrderedDict(b=1, a=2), collections.OrderedDict[str, int]),
        (collections.defaultdict(list, a=[1]), collections.defaultdict[str, list[int]]),
        (Rights.READ | Rights.WRITE, Rights),
        ({UserId(-1): Rights.READ}, dict[UserId, Rights]),
        ({Rights.READ: 1}, dict[Rights, int]),
    ],
)
def test_comes_back(value: Any, annotation: Any) -> None:
    back = load(dump(value, "v", annotation), annotation, "v")
    assert back == value
    assert type(back) is type(value)
    assert getattr(back, "default_factory", None) is getattr(value, "default_factory", None)


@pytest.mark.parametrize(
    ("value", "annotation", "said"),
    [
        (Declined("x"), Paid | Declined, "Paid and Declined cannot be told apart in JSON: add a field to each"),
        ([Declined("x")], list[Paid | Declined] | str, r"\[0\]: Paid and Declined"),
        (b"hi", str | bytes, "this bytes would be read back as str"),
        ({"a": (b"hi",)}, dict[str, tuple[str | bytes]] | None, r"\['a'\]\[0\]: this bytes"),
        (Refunded("x"), Paid, "annotate it as Refunded"),
        ({1: 1}, dict[int | str, int], "the key 1 would be read back as '1'"),
        ({1: 1, "1": 2}, Any, "use keys of one type"),
        (collections.defaultdict(lambda: 5), collections.defaultdict[str, int], "convert it with dict"),
        (Price(1), Price, "cents: Price.* would change this field again"),
    ],
)
def test_what_would_arrive_as_another_value(value: Any, annotation: Any, said: str) -> None:
    def f(task: Any, a: annotation) -> None: ...

    with pytest.raises(BadValue, match=said):
        dump(value, "v", annotation)
    with pytest.raises(BadValue, match=said):
        Signature(f, "f").pack((value,), {})


@dataclass
class Tree:
    children: "list[Tree]"  # noqa: UP037
    parent: Tree | None = field(init=False, default=None, compare=False)

    def __post_init__(self) -> None:
        for child in self.children:
            child.parent = self


def test_links_that_a_class_makes_itself() -> None:
    tree = Tree([Tree([]), Tree([])])
    back = load(dump(tree, "v", Tree), Tree, "v")
    assert back == tree
    assert back.children[1].parent is back


def test_marks_in_annotations_that_are_text() -> None:
    class Some(typing.TypedDict):
        a: "int"  # noqa: UP037
        b: "typing.NotRequired[Size]"  # noqa: UP037

    assert load(dump({"a": 1}, "v"), Some, "v") == {"a": 1}
    assert load(dump({"a": 1, "b": Size.LARGE}, "v"), Some, "v") == {"a": 1, "b": Size.LARGE}
    with pytest.raises(BadValue, match="Some is missing required fields: a"):
        load(dump({}, "v"), Some, "v")


@pytest.mark.parametrize(
    ("json_text", "annotation", "place"),
    [
        ('"7"', int, "v"),
        ("true", int, "v"),
        ("1.5", int, "v"),
        ("[1, null]", list[int], "v[1]"),
        ('{"name": "a", "colour": 1}', Item, "v.colour"),
        ("{}", Item, "v"),
        ('{"name": "a", "size": "huge"}', Item, "v.size"),
        ('"tomorrow"', datetime.datetime, "v"),
        ("[1]", tuple[int, int], "v"),
        ("{}", Row, "v"),
        ('"medium"', typing.Literal["small", "large"], "v"),
        ('{"x": "a"}', dict[int, str], "v"),
    ],
)
def test_misfit_says_where(json_text: str, annotation: Any, place: str) -> None:
    with pytest.raises(BadValue) as caught:
        load(base64.b64encode(json_text.encode()).decode(), annotation, "v")
    assert caught.value.field == place


@pytest.mark.parametrize("value", [object(), math.nan, math.inf, {None: 1}, "\ud800", lambda: 1])
def test_what_json_cannot_hold(value: Any) -> None:
    with pytest.raises(BadValue):
        dump({"a": [value]}, "v")


def test_a_value_that_contains_itself() -> None:
    value: list[Any] = []
    value.append(value)
    with pytest.raises(BadValue):
        dump(value, "v")


def test_pydantic() -> None:
    pydantic = pytest.importorskip("pydantic")
    model = pydantic.create_model("Order", card=(str, ...), at=(datetime.date, ...))
    order = model(card="visa", at="2027-01-01")
    assert load(dump([order], "v"), list[model], "v") == [order]
    with pytest.raises(BadValue, match=r"(?s)v\[0\]: .*at"):
        load(dump([{"card": "visa"}], "v"), list[model], "v")


def test_a_model_that_has_changed_under_a_kept_step() -> None:
    pydantic = pytest.importorskip("pydantic")
    then, later = pydantic.create_model("Quote", cents=(int, ...)), pydantic.create_model("Quote", amount=(int, 0))
    grown = pydantic.create_model("Quote", cents=(int, ...), currency=(str, "EUR"))
    for gave in (then(cents=42), {"cents": 42, "ignored": True}):
        kept = dump_step([gave], "step quote", list[then])
        assert load_step(kept, list[then], "step quote") == [then(cents=42)]
        assert load_step(kept, list[grown], "step quote") == [grown(cents=42)]
        with pytest.raises(
            BadValue, match=r"step quote\[0\]\.cents: the saved result has this field, but the model does not"
        ):
            load_step(kept, list[later], "step quote")


def models_that_read_cents() -> list[Any]:
    pydantic = pytest.importorskip("pydantic")

    def convert(members: dict[str, int]) -> dict[str, int]:
        return {"amount": members.get("cents", 0)}

    class Money(pydantic.BaseModel):
        amount: int = 0
        note: str = ""

    class Aliased(Money):
        amount: int = pydantic.Field(0, validation_alias=pydantic.AliasChoices("amount", "cents"))

    class Converted(Money):
        before = pydantic.model_validator(mode="before")(staticmethod(convert))

    class Initialised(Money):
        def __init__(self, **members: int) -> None:
            super().__init__(**convert(members))

    class Holder(pydantic.RootModel[Annotated[Money, pydantic.BeforeValidator(convert)]]):
        @property
        def amount(self) -> int:
            return self.root.amount

    class Private(pydantic.BaseModel):
        _amount: int = 0
        note: str = ""

        def __init__(self, **members: int) -> None:
            super().__init__()
            self._amount = members.get("cents", 0)

        @property
        def amount(self) -> int:
            return self._amount

    return [Aliased, Converted, Initialised, Holder, Private]


def test_a_member_that_a_model_reads_in_its_own_way_is_kept() -> None:
    for model in models_that_read_cents():
        for gave in ({"cents": 42}, {"cents": 42, "ignored": True}):
            kept = dump_step(gave, "v", model)
            assert json.loads(kept) == {"cents": 42}
            assert load_step(kept, model, "v").amount == 42
    aliased = models_that_read_cents()[0]
    assert load_step(json.dumps({"cents": 0}), aliased, "v").amount == 0  # as its default
    assert load_step(dump_json({"cents": 42, "note": "", "gone": 1}, "v"), aliased, "v").amount == 42


def test_items_that_a_model_sorts_keep_their_members() -> None:
    pydantic = pytest.importorskip("pydantic")
    a, b = pydantic.create_model("A", a=(int, ...)), pydantic.create_model("B", b=(int, ...))
    ordered = Annotated[list[a | b], pydantic.AfterValidator(lambda items: sorted(items, key=repr))]
    model = pydantic.create_model("Both", items=(ordered, ...))
    kept = dump_step({"items": [{"b": 2}, {"a": 1}]}, "v", model)
    assert load_step(kept, model, "v").items == [a(a=1), b(b=2)]


def test_a_rename_is_told_whatever_else_a_model_does() -> None:
    pydantic = pytest.importorskip("pydantic")

    class Money(pydantic.BaseModel, frozen=True):
        amount: int = 0

    class Stripped(Money):
        note: Annotated[str, pydantic.BeforeValidator(str.strip)] = ""

    class Rounded(pydantic.BaseModel):
        amount: int = 0

        @pydantic.model_validator(mode="after")
        def round(self) -> Any:
            self.amount = round(self.amount, -1)
            return self

    class Numbered(Money):
        id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)

    class Aliased(pydantic.BaseModel):
        cents: int = pydantic.Field(0, alias="amount")

    class Parent(pydantic.BaseModel):
        price: Money
        before = pydantic.model_validator(mode="before")(staticmethod(lambda members: members))

    @dataclass
    class Offer:
        price: Money

    old = {"cents": 42}
    cases = [(old, model, "") for model in (Stripped, Rounded, Numbered, Aliased, pydantic.RootModel[Money])]
    cases += [({"price": old}, Parent, ".price"), ([old], frozenset[Money], "[0]"), ({1: old}, dict[int, Money], ".1")]
    cases += [({"price": old}, Offer, ".price")]
    for gave, model, place in cases:
        with pytest.raises(BadValue, match="the model does not") as caught:
            load_step(dump_json(gave, "v"), model, "v")
        assert caught.value.field == f"v{place}.cents"


@pytest.mark.parametrize("strangers", [99, 100])
def test_many_members_without_a_field_lose_none_that_is_read(strangers: int) -> None:
    pydantic = pytest.importorskip("pydantic")

    class Price(pydantic.BaseModel):
        cents: int = 0
        note: str = ""
        before = pydantic.model_validator(mode="before")(staticmethod(lambda members: {"cents": members["amount"]}))

    gave = {"amount": 42, **{f"other{i}": i for i in range(strangers)}}
    kept = dump_step(gave, "v", Price)
    assert json.loads(kept) == ({"amount": 42} if strangers < 100 else gave)
    assert load_step(kept, Price, "v").cents == 42


def test_a_model_that_cannot_be_written_is_read_as_it_was_kept() -> None:
    pydantic = pytest.importorskip("pydantic")
    opaque = Annotated[Any, pydantic.AfterValidator(lambda _: object())]
    model = pydantic.create_model("Opaque", cents=(int, 0), thing=(opaque, ...))
    gave = {"amount": 42, "thing": 1}
    kept = dump_step(gave, "v", model)
    assert json.loads(kept) == gave
    assert load_step(kept, model, "v").cents == 0


def test_a_subclass_of_text_beside_a_model_is_no_rename() -> None:
    pydantic = pytest.importorskip("pydantic")

    class Text(str):
        pass

    user = pydantic.create_model("User", name=(str, ...), note=(str, ""))
    kept = dump_step([{"name": "a", "etag": 1}, Text("x")], "v", tuple[user, str])
    assert load_step(kept, tuple[user, str], "v") == (user(name="a"), "x")


def test_a_dataclass_beside_a_model_keeps_what_it_reads() -> None:
    pydantic = pytest.importorskip("pydantic")
    both = tuple[pydantic.create_model("User", name=(str, ...)), Event]
    assert load_step(dump_step([{"name": "a"}, {"raw": {"id": 7}}], "v", both), both, "v")[1].id == 7


def test_partials_and_objects_are_read_by_their_annotations() -> None:
    def report(task: Task, day: datetime.date, shop: str) -> None:
        pass

    class Report:
        def __call__(self, task: Task, day: datetime.date) -> None:
            pass

    for function in (functools.partial(report, shop="a"), Report(), functools.cache(report)):
        given = {"day": "2027-03-28"} if isinstance(function, Report) else {"day": "2027-03-28", "shop": "a"}
        assert Signature(function, "report").unpack(given)[0][0] == datetime.date(2027, 3, 28)


@dataclass
class Event:
    raw: Any

    def __post_init__(self) -> None:
        self.id = self.raw.pop("id", 0)


def test_the_check_of_a_value_takes_nothing_from_it() -> None:
    def handle(task: Task, event: Event) -> None:
        pass

    sent = {"raw": {"id": 7}}
    assert load(dump(sent, "v", Event), Event, "v").id == 7
    assert load(Signature(handle, "handle").pack((sent,), {}), Any, "v") == {"event": sent}


def test_models_arrive_equal_or_are_refused() -> None:
    pydantic = pytest.importorskip("pydantic")

    class Pay(pydantic.BaseModel, strict=True, extra="forbid"):
        user: int = pydantic.Field(alias="userId")
        cents: int = pydantic.Field(0, alias="amountCents")
        at: datetime.datetime

        @pydantic.computed_field
        def euros(self) -> float:
            return self.cents / 100

    class Shown(pydantic.BaseModel):
        cents: int = pydantic.Field(0, serialization_alias="amountCents")

    class Login(pydantic.BaseModel):
        tokens: list[pydantic.SecretStr]
        tries: float = 0

    for model in (Pay(userId=1, amountCents=4200, at=PARCEL.sent), Shown(cents=1)):
        assert load(dump(model, "v", type(model)), type(model), "v") == model
    with pytest.raises(BadValue, match=r"v\.tokens\[0\]: .* the name of a secret") as caught:
        dump(Login(tokens=["sk-1"]), "v")
    assert "sk-1" not in str(caught.value)
    with pytest.raises(BadValue):
        dump(Login(tokens=[], tries=math.inf), "v")


def test_names_of_types() -> None:
    type Pair[V] = tuple[V, V]
    type Two = Pair[int]
    assert load(dump((1, 2), "v"), Two, "v") == (1, 2)
    with pytest.raises(BadValue, match=r"v\[1\]: 2 is not a valid str"):
        load(dump(("1", 2), "v"), Pair[str], "v")


def test_classes_that_are_defined_further_down() -> None:
    names: dict[str, Any] = {}
    exec(compile("def f(task, a: Later): ...\n", "f", "exec", dont_inherit=True), names)
    signature = Signature(names["f"], "f")
    names["Later"] = Item
    assert signature.unpack(load(signature.pack((Item("cup"),), {}), Any, "v")) == ((Item("cup"),), {})


def test_arguments() -> None:
    def f(task: Any, /, a: int, *rest: Size, b: str = "b", **more: datetime.date) -> None: ...

    signature = Signature(f, "f")
    day = datetime.date(2027, 1, 1)
    packed = load(signature.pack((1, Size.LARGE), {"since": day}), Any, "v")
    assert signature.unpack(packed) == ((1, Size.LARGE), {"b": "b", "since": day})
    for args, kwargs, place in [((), {}, "f"), (("1",), {}, "f.a"), ((1, 2), {}, "f.rest[0]")]:
        with pytest.raises(BadValue) as caught:
            signature.pack(args, kwargs)
        assert caught.value.field == place
    with pytest.raises(BadValue, match=r"f\.a: missing required parameter"):
        signature.unpack({"b": "c"})


def test_options() -> None:
    app = App("never-opened.db")

    @app.task()
    def order(task: Task) -> None: ...

    with pytest.raises(BadValue, match="priority: 'high' is not an integer"):
        order.options(priority="high")  # type: ignore[arg-type]
    with pytest.raises(BadValue, match=r"tags\['shop'\]: expected a string, got 7: use '7'"):
        order.options(tags={"shop": 7})  # type: ignore[dict-item]


def test_durations() -> None:
    assert milliseconds("1h30m", "d") == 5_400_000
    assert milliseconds(1.5, "d") == 1500
    assert milliseconds(datetime.timedelta(days=3), "d") == milliseconds("3d", "d")
    for wrong in ("", "3", "3 d", "d", "-1s", -1, math.nan, math.inf, "9999999w", True, None):
        with pytest.raises(BadValue):
            milliseconds(wrong, "d")  # type: ignore[arg-type]
