"""The holder's side of a lease, for locks and for keys."""

import logging
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Any

from .. import _aio_runtime as runtime
from .._retries import now
from ..errors import AittaError, ClosedError
from ..v1 import lock_pb2 as locking
from .cluster import Cluster

_log = logging.getLogger("aitta")

# For how long a caller that has not got the lease, or a second caller, waits for its end, in seconds.
BRIEFLY = 1.0


class Renewed(ABC):
    """A lease that is renewed after each fifth of its duration, and counts as lost after four fifths without a renewal.

    name: begins the log's sentences.
    key: the key of a lock, whose primary should get the calls.
    """

    def __init__(self, cluster: Cluster, name: str, table: str, lease_millis: int, key: bytes | None) -> None:
        self.lost = runtime.Event()
        self._cluster, self._name, self._table, self._key = cluster, name, table, key
        self._fifth = lease_millis / 5000
        self._counts_from = self._sent = now()
        # Why the last renewal has failed.
        self._problem = ""
        self._ended: runtime.Event | None = None
        cluster.leases.add(self._end)
        # The first renewal must not spend the lease on a handshake.
        cluster.nodes.connect("leases")

    @property
    def held(self) -> bool:
        """Whether the lease may still be relied on. Once false, it stays false."""
        if self._cluster.is_inherited():
            return False
        if now() >= self._usable_until() or self._cluster.closed.is_set():
            self.lost.set()
        return not self.lost.is_set()

    @abstractmethod
    def _add_to(self, request: locking.RenewAllRequest) -> None: ...

    @abstractmethod
    async def _send_renewal(self, limit: float) -> bool:
        """Calls `_extend`, and returns whether the lease is still alive."""

    @abstractmethod
    async def _send_end(self, limit: float) -> None: ...

    def _usable_until(self) -> float:
        return self._counts_from + 4 * self._fifth

    def _check_open(self) -> None:
        """Only the closing of the client ends a lease that the application has not got yet."""
        if self.lost.is_set():
            raise ClosedError("the client is closed", "CLIENT_CLOSED")

    def _lose(self) -> None:
        if not self.lost.is_set() and not self._cluster.closed.is_set():
            _log.warning("%s is lost, because it was not renewed: %s", self._name, self._problem or "no response has arrived in time")
        self.lost.set()

    def _let_go(self) -> None:
        """Stops the renewals, and leaves the end of the lease to others."""
        if self._cluster.is_inherited() or self._ended:
            return
        self._ended = runtime.Event()
        self._ended.set()
        self.lost.set()
        self._cluster.renewer.remove(self)
        self._cluster.leases.discard(self._end)

    async def _end(self) -> None:
        if self._cluster.is_inherited():
            return
        self.lost.set()
        self._cluster.renewer.remove(self)
        if self._ended:
            await self._ended.wait(BRIEFLY)
        else:
            await runtime.shielded(self._end_once)

    async def _end_once(self) -> None:
        ended = self._ended = runtime.Event()
        try:
            await self._send_end(min(5 * self._fifth, self._cluster.timeout))
        except AittaError as error:
            _log.info("%s was not released, and will expire: %s", self._name, error)
        finally:
            self._cluster.leases.discard(self._end)
            ended.set()

    async def _extend(self, method: str, request: Any, limit: float) -> Any:
        """Notes in `_sent` when the last attempt began."""

        def note_time() -> None:
            self._sent = now()

        return await self._repeat(method, request, limit, note_time)

    async def _repeat(self, method: str, request: Any, limit: float, before_attempt: Callable[[], None] | None = None) -> Any:
        """Attempts are short: a frozen node must not use up the lease."""
        return await self._cluster.call(
            method, request, self._key, limit=limit, attempt_limit=self._fifth, before_attempt=before_attempt
        )
