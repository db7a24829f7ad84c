"""Snapshots."""

from __future__ import annotations

import logging
import secrets
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager

from .. import _aio_runtime as runtime
from .._arguments import Data, millis
from ..errors import AittaError, ClosedError, RejectedError
from ..v1 import kv_pb2 as kv
from .cluster import Cluster
from .reader import Reader
from .watch import Watch, watching

_log = logging.getLogger("aitta")

# For how long the end of a block tries to close its snapshot, in seconds.
_CLOSE_TIMEOUT = 5.0


@asynccontextmanager
async def take_snapshot(table: Reader, lifetime: float, keys: kv.KeyRange) -> AsyncIterator[Snapshot]:
    request = kv.TakeSnapshotRequest(range=keys, lifetime_millis=millis("lifetime", lifetime))
    if request.lifetime_millis == 0:
        raise ValueError("lifetime must be above 0")
    cluster = table._cluster()
    request.header.request_id = secrets.token_urlsafe(16)
    closing = kv.CloseSnapshotRequest(table=table.name, take_request_id=request.header.request_id)

    async def close() -> None:
        try:
            await cluster.call("CloseSnapshot", closing, limit=min(_CLOSE_TIMEOUT, cluster.timeout))
        except AittaError as error:
            _log.info("A snapshot of the table %r was not closed, and will expire: %s", table.name, error)

    try:
        taken = await table._call("TakeSnapshot", request)
    except BaseException as error:
        # After a timeout or a cancellation, only the response may be missing. The caller does not wait any longer.
        if not isinstance(error, (RejectedError, ClosedError)):
            runtime.spawn(close)
        raise
    closing = kv.CloseSnapshotRequest(table=table.name, snapshot=taken.snapshot)
    try:
        yield Snapshot(table._cluster, table.name, taken)
    finally:
        if not cluster.is_inherited():
            await runtime.shielded(close)


class Snapshot(Reader):
    """One state of a table. Get one from `Table.snapshot`. When it is gone, reads are rejected with SNAPSHOT_EXPIRED.

    A forked child can read at it, but only the parent closes it.
    """

    def __init__(self, cluster: Callable[[], Cluster], name: str, taken: kv.TakeSnapshotResponse) -> None:
        super().__init__(cluster, name, {"header": kv.RequestHeader(snapshot=taken.snapshot)})
        self._watch_token = taken.watch_token

    def watch(self, *, key: Data | None = None, prefix: Data | None = None) -> AbstractAsyncContextManager[Watch]:
        """Watches exactly the changes after the snapshot. That also works once the snapshot is closed."""
        return watching(self._cluster, kv.WatchRequest(table=self.name, token=self._watch_token), key, prefix)
