"""Leases to which keys are attached."""

from __future__ import annotations

import secrets
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from .._arguments import Attachable, Data, encode, millis, text
from .._retries import now
from ..errors import NotFoundError, RejectedError
from ..v1 import kv_pb2 as kv
from ..v1 import lock_pb2 as locking
from .cluster import Cluster
from .renewal import Renewed

# The seconds for one attempt to take over a lease, whose duration is not known yet.
_TAKE_OVER_ATTEMPT = 2.0


def lease_terms(duration: float, beside: Data | None, holder: str) -> kv.GrantLeaseRequest:
    terms = kv.GrantLeaseRequest(lease_millis=millis("duration", duration), holder=text("holder", holder))
    if terms.lease_millis < 1000:
        # The attempts would be too short to get the node's rejection.
        raise ValueError(f"duration must be at least 1 s, not {duration}")
    if beside is not None:
        terms.beside = encode(beside)
    return terms


@asynccontextmanager
async def grant(cluster: Callable[[], Cluster], table: str, terms: kv.GrantLeaseRequest) -> AsyncIterator[KeyLease]:
    lease = KeyLease(cluster(), table, terms.lease_millis)
    try:
        await lease._grant(terms)
        yield lease
    finally:
        await lease.revoke()


@asynccontextmanager
async def take_over(cluster: Callable[[], Cluster], table: str, lease_id: str) -> AsyncIterator[KeyLease]:
    request, attempts = kv.KeepAliveRequest(table=table, lease=lease_id), list[float]()
    renewal = await cluster().call("KeepAlive", request, attempt_limit=_TAKE_OVER_ATTEMPT, before_attempt=lambda: attempts.append(now()))
    if not renewal.alive:
        raise NotFoundError(f"LEASE_NOT_FOUND: the lease {lease_id!r} has ended, or never existed", "LEASE_NOT_FOUND")
    if not renewal.lease_millis:
        message = "the node has not told the lease's duration; upgrade all nodes, and finalize the upgrade"
        raise RejectedError(message, "UPGRADE_NOT_FINALIZED")
    lease = KeyLease(cluster(), table, renewal.lease_millis)
    try:
        lease._begin(lease_id, attempts[-1])
        yield lease
    finally:
        await lease.revoke()


class KeyLease(Renewed, Attachable):
    """A lease whose keys vanish together when it ends. Get one from `Table.lease`. After a fork, only the parent keeps it alive.

    id: with it, other clients of the same user can attach keys of the same table, or take the lease over.
    lost: an event that is set when the lease is lost, revoked or detached, before the nodes remove its keys by themselves.
    """

    def __init__(self, cluster: Cluster, table: str, lease_millis: int) -> None:
        self.id = ""
        super().__init__(cluster, f"A lease in the table {table!r}", table, lease_millis, None)

    async def revoke(self) -> None:
        """Removes the keys before the end of the block. If no node can be reached, the lease expires by itself."""
        await self._end()

    def detach(self) -> str:
        """Stops the renewals, and returns the id. The lease outlives the block, and expires unless somebody takes it over."""
        self._let_go()
        return self.id

    async def _grant(self, terms: kv.GrantLeaseRequest) -> None:
        request = kv.GrantLeaseRequest(table=self._table, request_id=secrets.token_urlsafe(16))
        request.MergeFrom(terms)
        try:
            granted = await self._extend("GrantLease", request, self._cluster.timeout)
        except RejectedError as error:
            # A node of release 0.7.0 rejects the request id.
            if error.reason != "BAD_FIELD":
                raise
            request.ClearField("request_id")
            granted = await self._extend("GrantLease", request, self._cluster.timeout)
        self._begin(granted.lease, self._sent)

    def _begin(self, lease_id: str, sent: float) -> None:
        self.id, self._counts_from = lease_id, sent
        self._check_open()
        self._cluster.renewer.add(self)

    def _add_to(self, request: locking.RenewAllRequest) -> None:
        request.leases.append(self.id)

    async def _send_renewal(self, limit: float) -> bool:
        return bool((await self._extend("KeepAlive", kv.KeepAliveRequest(table=self._table, lease=self.id), limit)).alive)

    async def _send_end(self, limit: float) -> None:
        if self.id:
            await self._repeat("RevokeLease", kv.RevokeLeaseRequest(table=self._table, lease=self.id), limit)
