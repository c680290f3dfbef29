"""The error inside the encoder and the decoder. Its path is built only after a failure, while the error propagates."""

from ..errors import BadValue


class Problem(Exception):
    def __init__(self, text: str, advice: str = "", *, kind: type[BadValue] = BadValue, path: str = "") -> None:
        super().__init__(text)
        self.text, self.advice, self.kind, self.path = text, advice, kind, path

    def inside(self, segment: str) -> None:
        """A container calls this with the position of the item that has failed, such as `[2]` or `.name`."""
        self.path = segment + self.path

    def error_at(self, where: str) -> BadValue:
        return self.kind(where + self.path, self.text, self.advice)
