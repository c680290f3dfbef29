"""The part of the model for one run's exposed value and requests (guides/long-lived-runs.md)."""

from dataclasses import dataclass, field

ANSWERS = ("replied", "rejected", "pending")  # what the task does with a request, by the request's value


@dataclass
class Conversation:
    value: str | None = None
    statuses: dict[int, str] = field(default_factory=dict)  # by the request's value, which is also its key
    unread: list[int] = field(default_factory=list)
    checked: object = (None, {})  # the last expectation that was compared with the server

    def send(self, request: int) -> None:
        self.statuses[request] = "pending"
        self.unread.append(request)

    def take(self) -> int | None:
        if not self.unread:
            return None
        request = self.unread.pop(0)
        self.statuses[request] = ANSWERS[request % len(ANSWERS)]
        return request

    def restart(self, *, is_fresh_retry: bool) -> None:
        if is_fresh_retry:
            self.value, self.unread = None, []
        for request, status in self.statuses.items():
            if status == "pending" and request not in self.unread:
                self.statuses[request] = "unanswered"

    def expected(self, has_finished: bool) -> tuple[str | None, dict[int, str]]:
        shown = {"pending": "unanswered"} if has_finished else {}
        return self.value, {request: shown.get(status, status) for request, status in self.statuses.items()}
