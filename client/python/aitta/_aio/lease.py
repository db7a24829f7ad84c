"""Leases to which keys are attached."""

from __future__ import annotations

import secrets
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from .. import _aio_runtime as runtime
from .._arguments import Attachable, millis
from ..errors import RejectedError
from ..v1 import kv_pb2 as kv
from .cluster import Cluster
from .renewal import Renewed


@asynccontextmanager
async def grant(cluster: Callable[[], Cluster], table: str, duration: float) -> AsyncIterator[KeyLease]:
    lease_millis = millis("duration", duration)
    if lease_millis < 1000:
        # The attempts would be too short to get the node's rejection.
        raise ValueError(f"duration must be at least 1 s, not {duration}")
    lease = KeyLease(cluster(), table, lease_millis)
    try:
        await lease._grant(lease_millis)
        yield lease
    finally:
        await lease.revoke()


class KeyLease(Renewed, Attachable):
    """A lease whose keys vanish together when it ends. Get one from `Table.lease`. After a fork, only the parent keeps it alive.

    id: with it, other clients of the same user can attach keys of the same table.
    lost: an event that is set when the lease is lost or revoked, before the nodes remove its keys by themselves.
    """

    def __init__(self, cluster: Cluster, table: str, lease_millis: int) -> None:
        self.id = ""
        self._table = table
        super().__init__(cluster, f"A lease in the table {table!r}", lease_millis, None)

    async def revoke(self) -> None:
        """Removes the keys before the end of the block. If no node can be reached, the lease expires by itself."""
        await self._end()

    async def _grant(self, lease_millis: int) -> None:
        request = kv.GrantLeaseRequest(table=self._table, lease_millis=lease_millis, request_id=secrets.token_urlsafe(16))
        try:
            self.id = (await self._extend("GrantLease", request, self._cluster.timeout)).lease
        except RejectedError as error:
            # A node of release 0.7.0 rejects the request id.
            if error.reason != "BAD_FIELD":
                raise
            request.ClearField("request_id")
            self.id = (await self._extend("GrantLease", request, self._cluster.timeout)).lease
        self._check_open()
        self._counts_from = self._sent
        runtime.spawn(self._keep_renewing)

    async def _send_renewal(self, limit: float) -> bool:
        return bool((await self._extend("KeepAlive", kv.KeepAliveRequest(table=self._table, lease=self.id), limit)).alive)

    async def _send_end(self, limit: float) -> None:
        if self.id:
            await self._repeat("RevokeLease", kv.RevokeLeaseRequest(table=self._table, lease=self.id), limit)
