"""Failed attempts: whether and when to repeat them, and what the application is told."""

import random
import sys
import time
from collections.abc import Mapping

from . import errors

_TRANSIENT = {"UNAVAILABLE", "RESOURCE_EXHAUSTED", "DEADLINE_EXCEEDED"}
_UNDECIDED = {"CANCELLED", "UNKNOWN", "INTERNAL"}
_REJECTIONS: dict[str, type[errors.RejectedError]] = {
    "NOT_FOUND": errors.NotFoundError,
    "UNAUTHENTICATED": errors.AccessDeniedError,
    "PERMISSION_DENIED": errors.AccessDeniedError,
}


def now() -> float:
    """A monotonic clock that, unlike time.monotonic on Linux and macOS, runs while the machine is suspended."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    if sys.platform == "darwin":
        return time.clock_gettime(time.CLOCK_MONOTONIC)
    return time.monotonic()


class Failure(Exception):
    """The gRPC status of a failed attempt. Only a status from a node has a `reason`."""

    def __init__(
        self, code: str, message: str, reason: str = "", metadata: Mapping[str, str] | None = None, was_sent: bool = True
    ) -> None:
        super().__init__(f"{reason or code}: {message}")
        self.code, self.reason, self.metadata, self.was_sent = code, reason, metadata or {}, was_sent
        self.is_rejection = code not in _TRANSIENT and code not in _UNDECIDED
        self.is_transient = code in _TRANSIENT or (code in _UNDECIDED and not reason)

    def of_read(self) -> errors.AittaError:
        kind = _REJECTIONS.get(self.code, errors.RejectedError) if self.is_rejection else errors.UnavailableError
        return kind(str(self), self.reason, self.metadata)

    def of_write(self, request_id: str, is_repeated: bool) -> errors.AittaError:
        """is_repeated: whether an earlier attempt may have been applied. Only a final rejection rules that out."""
        if self.is_rejection and (not is_repeated or "final" in self.metadata):
            return self.of_read()
        unknown = errors.OutcomeUnknownError(str(self), self.reason, self.metadata)
        unknown.request_id = request_id
        return unknown


class Backoff:
    """The pauses between attempts, for `limit` seconds from now. They double from `first` to `longest`, with jitter."""

    def __init__(self, limit: float, first: float = 0.05, longest: float = 1.0) -> None:
        self._deadline = now() + limit
        self._pause, self._longest = first / 2, longest

    def next_pause(self) -> float | None:
        """None if the time is over."""
        self._pause = min(2 * self._pause, self._longest)
        remaining = self._deadline - now()
        return min(self._pause * random.uniform(0.5, 1), remaining) if remaining > 0 else None
