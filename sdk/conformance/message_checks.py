"""The caller's side of the scenarios with exposed values and requests."""

import json
from typing import Any

from world import World


class MessageChecks:
    def __init__(self, world: World, scenario: dict[str, Any], run: str) -> None:
        self._world = world
        self._path = f"/v1/runs/{run}"
        self._messages: list[Any] = scenario.get("requests", []) + scenario.get("messages", [])
        self._expected: dict[str, int] = scenario.get("values", {})
        self._seen: dict[str, list[int]] = {name: [] for name in self._expected}
        self._run = run

    def send_messages(self) -> list[dict[str, Any]]:
        """Repeating this sends nothing new, and returns the replies."""
        responses = []
        for key, (name, value, *reply) in enumerate(self._messages):
            route = f"requests/{name}?key={key}&wait=0s" if reply else f"signals/{name}?key={key}"
            responses.append(self._world.ask(f"{self._path}/{route}", json.dumps(value)))
        return responses

    def sample_values(self) -> None:
        if self._expected:
            for value in self._world.call("read_values", execution_id=self._run)["values"]:
                self._seen[value["name"]].append(json.loads(value["value"]))

    def problems(self) -> list[str]:
        self.sample_values()
        found = [
            f"the value {name} should rise to {self._expected[name]}, but was {seen}"
            for name, seen in self._seen.items()
            if seen != sorted(seen) or seen[-1:] != [self._expected[name]]
        ]
        for (name, value, *expected), reply in zip(self._messages, self.send_messages(), strict=True):
            if expected and not expected[0].items() <= reply.items():
                found.append(f"the request {name} with {value!r} got {reply} instead of {expected[0]}")
        return found
