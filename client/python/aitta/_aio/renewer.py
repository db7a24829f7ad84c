"""Renews all leases and locks of a client."""

from __future__ import annotations

import math
import threading
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING

from .. import _aio_runtime as runtime
from .._retries import now
from ..errors import RejectedError
from ..v1 import lock_pb2 as locking

if TYPE_CHECKING:
    from .cluster import Cluster
    from .renewal import Renewed

# The limits of one request: for its leases and locks, and for the bytes of the locks' keys.
_MAX_BATCH = 10_000
_MAX_KEY_BYTES = 2**20
# The longest pause, in seconds. Timers stand still while the machine is suspended.
_MAX_PAUSE = 1.0

_OUTCOMES = {locking.RenewAllResponse.RESULT_HELD: True, locking.RenewAllResponse.RESULT_LOST: False}


class Renewer:
    """One task or thread, which runs while anything is held. It sends the renewals of a table together, and notices losses.

    It never waits for a response, so a table that is unavailable delays no other.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._changed = runtime.Event()
        # Guards the fields below. Nothing is awaited under it.
        self._lock = threading.Lock()
        # When each lease is to be renewed: math.inf while its renewal is in flight.
        self._due: dict[Renewed, float] = {}
        self._is_running = False
        self._wakes_at = 0.0

    def add(self, lease: Renewed) -> None:
        with self._lock:
            self._schedule(lease, lease._counts_from + lease._fifth)
            if not self._is_running:
                runtime.spawn(self._run)
                self._is_running = True

    def remove(self, lease: Renewed) -> None:
        with self._lock:
            self._due.pop(lease, None)
            if not self._due:
                self._changed.set()

    def _schedule(self, lease: Renewed, due: float) -> None:
        self._due[lease] = due
        if due < self._wakes_at:
            self._changed.set()

    async def _run(self) -> None:
        try:
            while not self._cluster.is_inherited():
                with self._lock:
                    self._changed.clear()
                    lost, batches = list(self._take_lost()), self._take_due()
                    times = [min(due, lease._usable_until()) for lease, due in self._due.items()]
                    self._wakes_at = min([now() + _MAX_PAUSE, *times])
                    self._is_running = bool(times)
                for lease in lost:
                    lease._lose()
                if not times:
                    return
                for batch in batches:
                    runtime.spawn(partial(self._renew_all, batch))
                await self._changed.wait(max(0, self._wakes_at - now()))
        except BaseException:
            # The event loop ends, or no thread can be started. The holders must learn that nothing renews their leases.
            lost, self._due, self._is_running = list(self._due), {}, False
            for lease in lost:
                lease.lost.set()
            raise

    def _take_lost(self) -> Iterator[Renewed]:
        time, is_closed = now(), self._cluster.closed.is_set()
        for lease in [lease for lease in self._due if is_closed or time >= lease._usable_until() or lease.lost.is_set()]:
            del self._due[lease]
            yield lease

    def _take_due(self) -> list[list[Renewed]]:
        """A lease that is due takes those of its table along that are half due. From then on, they are due together."""
        time, by_table = now(), defaultdict(list)
        tables = {lease._table for lease, due in self._due.items() if due <= time}
        for lease, due in self._due.items():
            if lease._table in tables and due - lease._fifth / 2 <= time:
                by_table[lease._table].append(lease)
                self._due[lease] = math.inf
        return [batch for leases in by_table.values() for batch in _batches(leases)]

    async def _renew_all(self, batch: list[Renewed]) -> None:
        request, sent = locking.RenewAllRequest(table=batch[0]._table), now()

        def note_time() -> None:
            nonlocal sent
            sent = now()

        # In the order of the response: the leases of keys, and then the locks.
        batch.sort(key=lambda lease: lease._key is not None)
        for lease in batch:
            lease._add_to(request)
        # Attempts are short: a frozen node must not use up the shortest lease.
        attempt = min(self._cluster.timeout, *(lease._fifth for lease in batch))
        try:
            response = await self._cluster.call("RenewAll", request, limit=3 * attempt, attempt_limit=attempt, before_attempt=note_time)
            for lease, result in list(zip(batch, [*response.leases, *response.locks], strict=True)):
                self._settle(lease, _OUTCOMES.get(result), sent)
        except RejectedError:
            # The cluster has no RenewAll before version 8. Any other rejection may be about only some of the batch.
            for lease in batch:
                runtime.spawn(partial(self._renew_one, lease))
        except Exception as error:  # Also one of the application's token function.
            for lease in batch:
                self._settle(lease, None, sent, error)

    async def _renew_one(self, lease: Renewed) -> None:
        try:
            self._settle(lease, await lease._send_renewal(lease._usable_until() - now()), lease._sent)
        except Exception as error:
            self._settle(lease, False if isinstance(error, RejectedError) else None, lease._sent, error)

    def _settle(self, lease: Renewed, is_alive: bool | None, sent: float, error: Exception | None = None) -> None:
        """is_alive: None if that is unknown. The attempts then go on until the lease is lost."""
        if self._cluster.is_inherited():
            return
        lease._problem = str(error or {True: "", False: "it has ended", None: "its partition has not responded"}[is_alive])
        if is_alive is False:
            lease._lose()
            self.remove(lease)
        with self._lock:
            if lease not in self._due:
                return
            if is_alive and lease.held:
                lease._counts_from = sent
                self._schedule(lease, sent + lease._fifth)
            else:
                self._schedule(lease, now() + min(lease._fifth / 10, _MAX_PAUSE))


def _batches(leases: list[Renewed]) -> Iterator[list[Renewed]]:
    start = size = 0
    for end, lease in enumerate(leases, 1):
        size += len(lease._key or b"")
        if end - start == _MAX_BATCH or size >= _MAX_KEY_BYTES or end == len(leases):
            yield leases[start:end]
            start, size = end, 0
