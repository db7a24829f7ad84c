"""Locks and elections."""

from __future__ import annotations

import logging
import math
import secrets
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Any

from .. import _aio_runtime as runtime
from .._arguments import millis, seconds, text
from .._retries import now
from ..errors import AittaError, ClosedError, LockTimeoutError
from ..v1 import kv_pb2 as kv
from ..v1 import lock_pb2 as locking
from .cluster import Cluster
from .stream import Stream

_log = logging.getLogger("aitta")

# For how long a caller that has not got the lock, or a second caller, waits for its release, in seconds.
_BRIEFLY = 1.0


@asynccontextmanager
async def hold(
    cluster: Callable[[], Cluster], table: str, key: bytes, lease: float, wait: float | None, holder: str
) -> AsyncIterator[Lease]:
    deadline = math.inf if wait is None else now() + seconds("wait", wait)
    claim = locking.Claim(lease_millis=millis("lease", lease), holder=text("holder", holder))
    if claim.lease_millis == 0:
        raise ValueError("lease must be at least 1 s")
    while True:
        attempt = Lease(cluster(), table, key, claim, deadline)
        is_acquired = False
        try:
            if is_acquired := await attempt._acquire():
                yield attempt
                return
        finally:
            await (attempt.release() if is_acquired else runtime.shielded(attempt._abandon))


class Lease:
    """A lock that is held, by the five steps in lock.proto. After a fork, only the parent holds it.

    token: the fencing token, which is higher than that of every earlier holder.
    if_held: a compare for `Table.transaction`, which holds while this lease has the lock.
    lost: an event that is set when the lock is lost or released, before anybody else can acquire the lock.
    """

    def __init__(self, cluster: Cluster, table: str, key: bytes, terms: locking.Claim, deadline: float) -> None:
        self.token = 0
        self.if_held = kv.Compare()
        self.lost = runtime.Event()
        self._cluster, self._key, self._deadline = cluster, key, deadline
        claim = locking.Claim(id=cluster.claim_prefix + secrets.token_urlsafe(16))
        claim.MergeFrom(terms)
        self._names: dict[str, Any] = {"table": table, "key": key, "claim": claim}
        self._fifth = claim.lease_millis / 5000
        self._counts_from = self._sent = now()
        self._waiting = Stream(lambda: cluster, "Acquire", self._acquire_request, key, may_end=deadline < math.inf)
        self._released: runtime.Event | None = None
        cluster.leases.add(self)
        # The first renewal must not spend the lease on a handshake.
        cluster.nodes.connect("leases")

    @property
    def held(self) -> bool:
        """Whether the lock may still be used. Once false, it stays false."""
        if self._cluster.is_inherited():
            return False
        if now() >= self._usable_until():
            self.lost.set()
        return not self.lost.is_set()

    async def release(self) -> None:
        """Releases the lock before the end of its block. If no node can be reached, the lease expires by itself."""
        if self._cluster.is_inherited():
            return
        self.lost.set()
        self._waiting.close()
        if self._released:
            await self._released.wait(_BRIEFLY)
        else:
            await runtime.shielded(self._release)

    async def _release(self) -> None:
        released = self._released = runtime.Event()
        try:
            if self._waiting.was_sent:
                limit = min(5 * self._fifth, self._cluster.timeout)
                await self._repeat("Release", locking.ReleaseRequest(**self._names), limit)
        except AittaError as error:
            _log.info("The lock %r was not released, and will expire: %s", self._key, error)
        finally:
            self._cluster.leases.discard(self)
            released.set()

    async def _abandon(self) -> None:
        """Releases a grant that may have been on its way."""
        done = runtime.Event()

        async def release() -> None:
            try:
                await self.release()
            finally:
                done.set()

        runtime.spawn(release)
        await done.wait(_BRIEFLY)

    def _usable_until(self) -> float:
        return self._counts_from + 4 * self._fifth

    def _acquire_request(self) -> locking.AcquireRequest:
        wait = None if self._deadline == math.inf else millis("wait", max(0, self._deadline - now()))
        return locking.AcquireRequest(wait_millis=wait, **self._names)

    async def _acquire(self) -> bool:
        """Returns false if the lock was granted, but lost before it could be used."""
        try:
            while (grant := await self._waiting.read()) is not None and not grant.acquired:
                pass
        finally:
            self._waiting.close()
        self._check_open()
        if grant is None:
            raise LockTimeoutError(f"the lock {self._key!r} was not granted in time")
        self.token, self.if_held = grant.token, grant.if_held
        if now() > self._counts_from + self._fifth:
            renewal = await self._renew(self._cluster.timeout)
            self._check_open()
            if not renewal.held:
                return False
            self.token, self._counts_from = renewal.token, self._sent
        runtime.spawn(self._keep_renewing)
        return True

    def _check_open(self) -> None:
        """Only the closing of the client releases a lease that the application has not got yet."""
        if self.lost.is_set():
            raise ClosedError("the client is closed", "CLIENT_CLOSED")

    async def _keep_renewing(self) -> None:
        try:
            while self.held:
                if (pause := self._counts_from + self._fifth - now()) > 0:
                    # Timers stand still while the machine is suspended.
                    await self.lost.wait(min(pause, 1))
                    continue
                renewal = await self._renew(self._usable_until() - now())
                if not (renewal.held and self.held):
                    return
                self._counts_from = self._sent
        except AittaError as error:
            if not self.lost.is_set() and not self._cluster.is_inherited():
                _log.warning("The lock %r is lost, because it was not renewed: %s", self._key, error)
        finally:
            self.lost.set()

    async def _renew(self, limit: float) -> Any:
        def note_time() -> None:
            self._sent = now()

        return await self._repeat("Renew", locking.RenewRequest(**self._names), limit, note_time)

    async def _repeat(self, method: str, request: Any, limit: float, before_attempt: Callable[[], None] | None = None) -> Any:
        """Attempts are short: a frozen node must not use up the lease."""
        return await self._cluster.call(
            method, request, self._key, limit=limit, attempt_limit=self._fifth, before_attempt=before_attempt
        )


class Election:
    """A lock whose holder, the leader, publishes a value such as its address."""

    def __init__(self, cluster: Callable[[], Cluster], table: str, key: bytes) -> None:
        self._cluster, self._table, self._key = cluster, table, key

    def campaign(self, value: str, *, lease: float = 10, wait: float | None = None) -> AbstractAsyncContextManager[Lease]:
        """Leads during the block, and then resigns. See `Table.lock`."""
        return hold(self._cluster, self._table, self._key, lease, wait, value)

    async def leader(self) -> str | None:
        """The leader's value; None if there is no leader. A leader that has crashed is reported for a while."""
        leaders = self.observe()
        try:
            return await leaders.__anext__()
        finally:
            await leaders.aclose()

    def observe(self) -> Leaders:
        """The current `leader`, and then each different one. A leader with a very short term may be left out."""
        request = locking.ObserveRequest(table=self._table, key=self._key)
        return Leaders(Stream(self._cluster, "Observe", lambda: request, self._key))


class Leaders:
    """The iterator of `Election.observe`. A read that is cancelled or interrupted while it waits loses nothing."""

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        self._last: list[str | None] = []

    def __aiter__(self) -> Leaders:
        return self

    async def __anext__(self) -> str | None:
        while (response := await self._stream.read()) is not None:
            leader: str | None = response.claim.holder if response.HasField("claim") else None
            if leader not in self._last:
                self._last = [leader]
                return leader
        raise StopAsyncIteration

    async def aclose(self) -> None:
        self._stream.close()
