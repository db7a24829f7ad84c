"""A streaming call that outlives its connections."""

import math
from collections.abc import Callable
from typing import Any

from .._retries import Backoff, Failure, now
from .cluster import Cluster
from .node import Attempt, Node


class Stream:
    """Is repeated when it breaks, with a new request from the function `request`, until no node has responded for the
    client's timeout. A timeout or a cancellation of `read` leaves the call open.

    may_end: whether a node ends this stream. Otherwise a proxy has ended it, and it is repeated.
    """

    def __init__(
        self, cluster: Callable[[], Cluster], method: str, request: Callable[[], Any], key: bytes | None, may_end: bool = False
    ) -> None:
        self.was_sent = self.is_closed = False
        self._cluster, self._method, self._request, self._key, self._may_end = cluster, method, request, key, may_end
        self._backoff: Backoff | None = None
        self._next_start = 0.0
        self._tried: set[Node] = set()
        self._attempt: Attempt | None = None

    async def read(self, deadline: float = math.inf) -> Any:
        """The next response. None at the deadline, at the end of the stream, and once it is closed."""
        while not self.is_closed:
            cluster = self._cluster()
            try:
                if not self._attempt:
                    if now() < self._next_start:
                        await cluster.closed.wait(min(self._next_start, deadline) - now())
                    if max(deadline, now()) < self._next_start:
                        return None
                    last_start = min(deadline, now() + min(cluster.timeout, 1))
                    self._attempt = await cluster.start(self._method, self._request(), self._key, self._tried, last_start, None)
                    self.was_sent = True
                attempt = self._attempt
                if self.is_closed:
                    attempt.cancel()
                if (response := await attempt.receive(deadline)) is not None:
                    self._backoff = None
                return response
            except EOFError:
                if self._may_end:
                    return None
                self._plan_retry(cluster, Failure("UNAVAILABLE", "the stream has ended"))
            except Failure as failure:
                self._plan_retry(cluster, failure)
        return None

    def _plan_retry(self, cluster: Cluster, failure: Failure) -> None:
        if self.is_closed:
            return
        if self._attempt:
            self._attempt.cancel()
        self._attempt = None
        cluster.check_open()
        self._backoff = self._backoff or Backoff(cluster.timeout)
        if failure.is_rejection or (pause := self._backoff.next_pause()) is None:
            self._backoff = None
            raise failure.of_read() from None
        self._next_start = now() + pause

    def close(self) -> None:
        """Any thread may call this."""
        self.is_closed = True
        if attempt := self._attempt:
            attempt.cancel()
