"""Locks and elections."""

from __future__ import annotations

import math
import secrets
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Any

from .. import _aio_runtime as runtime
from .._arguments import millis, seconds, text
from .._retries import now
from ..errors import LockTimeoutError
from ..v1 import kv_pb2 as kv
from ..v1 import lock_pb2 as locking
from .cluster import Cluster
from .renewal import BRIEFLY, Renewed
from .stream import Stream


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


class Lease(Renewed):
    """A lock that is held, by the five steps in lock.proto. After a fork, only the parent holds it.

    token: the fencing token, which is higher than that of every earlier holder.
    if_held: a compare for `Table.transaction`, which holds while this lease has the lock. See also `TransactionContext.require`.
    lost: an event that is set when the lock is lost or released, before anybody else can acquire the lock.
    """

    def __init__(self, cluster: Cluster, table: str, key: bytes, terms: locking.Claim, deadline: float) -> None:
        self.token = 0
        self.if_held = kv.Compare()
        self._deadline = deadline
        claim = locking.Claim(id=cluster.claim_prefix + secrets.token_urlsafe(16))
        claim.MergeFrom(terms)
        self._names: dict[str, Any] = {"table": table, "key": key, "claim": claim}
        self._waiting = Stream(lambda: cluster, "Acquire", self._acquire_request, key, may_end=deadline < math.inf)
        super().__init__(cluster, f"The lock {key!r}", table, claim.lease_millis, key)

    async def release(self) -> None:
        """Releases the lock before the end of its block. If no node can be reached, the lease expires by itself."""
        await self._end()

    def _add_to(self, request: locking.RenewAllRequest) -> None:
        request.locks.add(key=self._key, claim=self._names["claim"])

    async def _send_renewal(self, limit: float) -> bool:
        return bool((await self._renew(limit)).held)

    async def _send_end(self, limit: float) -> None:
        self._waiting.close()
        if self._waiting.was_sent:
            await self._repeat("Release", locking.ReleaseRequest(**self._names), limit)

    async def _abandon(self) -> None:
        """Releases a grant that may have been on its way."""
        done = runtime.Event()

        async def release() -> None:
            try:
                await self.release()
            finally:
                done.set()

        runtime.spawn(release)
        await done.wait(BRIEFLY)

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
        self._cluster.renewer.add(self)
        return True

    async def _renew(self, limit: float) -> Any:
        return await self._extend("Renew", locking.RenewRequest(**self._names), limit)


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
