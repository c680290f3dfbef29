"""A skipped step leaves an agent's context as the executed step did."""

import datetime
import decimal
import enum
import functools
import json
import threading
import zoneinfo
from collections import defaultdict, deque
from dataclasses import dataclass

import httpx2
import pytest
from flowfabric import BadValue
from flowfabric._agents.context_changes import ContextChanges, Snapshot
from flowfabric._agents.plain_objects import rejecting_changes
from flowfabric._agents.typed_values import decode, encode
from pydantic import BaseModel, RootModel


class Seat(BaseModel, extra="allow"):
    class Side(enum.Enum):
        WINDOW = 1

    side: Side | None = None
    _holds: int = 0


@dataclass(slots=True)
class Trip:
    seats: list[Seat]
    chosen: Seat | None = None


class Context:
    def __init__(self):
        self.trip, self.token, self.draft = Trip([Seat(), Seat(row=2)]), "secret", "x"
        self.tags, self.recent, self.prices = {1}, deque([1, 2], maxlen=2), defaultdict(list)


def change(context):
    seat = context.trip.chosen = context.trip.seats[1]
    seat.side, seat.row, seat._holds = Seat.Side.WINDOW, 3, 1
    context.trip.seats.reverse()
    context.tags.add(0)
    context.recent.append(Trip([Seat(row=float("inf"))]))
    context.prices[datetime.date(2027, 1, 1)].append(decimal.Decimal("1.10"))
    del context.draft


def test_changes_are_restored_and_rolled_back():
    first, second = Context(), Context()
    snapshot = Snapshot(first)
    change(first)
    stored = json.dumps(encode(snapshot.changes(), "context", snapshot.paths), allow_nan=False)
    assert "secret" not in stored
    ContextChanges(second).restore({"context": json.loads(stored)})
    assert vars(second) == vars(first)
    assert second.trip.chosen is second.trip.seats[0]
    snapshot.roll_back()
    assert vars(first) == vars(Context())
    with pytest.raises(BadValue, match="same context in every invocation"):
        ContextChanges({}).restore({"context": json.loads(stored)})


def test_clients_and_cached_properties_may_change_but_plain_data_may_not():
    class Plain:
        def __init__(self, **fields):
            vars(self).update(fields, owner=self)

        @functools.cached_property
        def total(self):
            return 7

    client, cart = Plain(_lock=threading.Lock()), Plain(lines=[Plain(count=1)])
    with rejecting_changes([client, cart]):
        client.requests = cart.total
    with pytest.raises(BadValue, match="make Plain a dataclass"), rejecting_changes([cart]):
        cart.lines[0].count += 1
    with pytest.raises(BadValue, match="make Plain a dataclass"), rejecting_changes([cart]):
        cart._discount = 5


def test_an_orm_model_may_load_a_column_but_not_change_it():
    class Row:
        status = note = type("InstrumentedAttribute", (), {})()

    row = Row()
    row.status, row._session = "open", threading.Lock()
    with rejecting_changes([row]):
        row.note = "loaded"
    with pytest.raises(BadValue, match="with its ID"), rejecting_changes([row]):
        row.status = "paid"


def test_a_client_can_be_the_whole_context():
    client = httpx2.Client(transport=httpx2.MockTransport(lambda request: httpx2.Response(200)), trust_env=False)
    snapshot = Snapshot(client)
    client.get("http://127.0.0.1/")
    assert not snapshot.changes()


def test_a_root_model_is_rebuilt():
    assert decode(encode(RootModel[list[int]]([7]), "context")).root == [7]


def test_a_datetime_keeps_its_time_zone():
    departure = datetime.datetime(2027, 10, 31, 2, 30, fold=1, tzinfo=zoneinfo.ZoneInfo("Europe/Paris"))
    assert repr(decode(encode(departure, "context"))) == repr(departure)


@pytest.mark.parametrize("path", ["shop.Removed", "json.JSONDecoder"])
def test_only_loaded_records_are_rebuilt(path):
    with pytest.raises(BadValue, match="is not loaded"):
        decode({"$type": path, "value": {}})
