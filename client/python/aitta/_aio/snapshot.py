"""Snapshots."""

from __future__ import annotations

import base64
import logging
import re
import secrets
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial

from .. import _aio_runtime as runtime
from .._arguments import Data, millis, text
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
    try:
        taken = await table._call("TakeSnapshot", request)
    except BaseException as error:
        # After a timeout or a cancellation, only the response may be missing. The caller does not wait any longer.
        if not isinstance(error, (RejectedError, ClosedError)):
            runtime.spawn(partial(_close, cluster, kv.CloseSnapshotRequest(table=table.name, take_request_id=request.header.request_id)))
        raise
    async with _holding(table, cluster, taken) as snapshot:
        yield snapshot


def open_snapshot(table: Reader, token: str) -> AbstractAsyncContextManager[Snapshot]:
    parts = text("token", token).split(".")
    if len(parts) != 2 or not all(re.fullmatch(r"[\w-]+", part, re.ASCII) and len(part) % 4 != 1 for part in parts):
        raise ValueError("this is not the token of a snapshot")
    snapshot, watch_token = (base64.urlsafe_b64decode(part + "=" * (-len(part) % 4)) for part in parts)
    return _holding(table, table._cluster(), kv.TakeSnapshotResponse(snapshot=snapshot, watch_token=watch_token))


@asynccontextmanager
async def _holding(table: Reader, cluster: Cluster, taken: kv.TakeSnapshotResponse) -> AsyncIterator[Snapshot]:
    snapshot = Snapshot(table._cluster, table.name, taken)
    try:
        yield snapshot
    finally:
        if not snapshot._is_detached and not cluster.is_inherited():
            await runtime.shielded(partial(_close, cluster, kv.CloseSnapshotRequest(table=table.name, snapshot=taken.snapshot)))


async def _close(cluster: Cluster, request: kv.CloseSnapshotRequest) -> None:
    try:
        await cluster.call("CloseSnapshot", request, limit=min(_CLOSE_TIMEOUT, cluster.timeout))
    except AittaError as error:
        _log.info("A snapshot of the table %r was not closed, and will expire: %s", request.table, error)


class Snapshot(Reader):
    """One state of a table. Get one from `Table.snapshot`. When it is gone, reads are rejected with SNAPSHOT_EXPIRED.

    A forked child can read at it, but only the parent closes it.

    token: for `Table.open_snapshot`, in any process and any of Aitta's clients. It is safe in a URL.
    """

    def __init__(self, cluster: Callable[[], Cluster], name: str, taken: kv.TakeSnapshotResponse) -> None:
        super().__init__(cluster, name, {"header": kv.RequestHeader(snapshot=taken.snapshot)})
        self.token = ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in (taken.snapshot, taken.watch_token))
        self._watch_token = taken.watch_token
        self._is_detached = False

    def detach(self) -> str:
        """Leaves the snapshot open after the block, until its lifetime is over or another process closes it. Returns the token."""
        self._is_detached = True
        return self.token

    def watch(self, *, key: Data | None = None, prefix: Data | None = None) -> AbstractAsyncContextManager[Watch]:
        """Watches exactly the changes after the snapshot. That also works once the snapshot is closed."""
        return watching(self._cluster, kv.WatchRequest(table=self.name, token=self._watch_token), key, prefix)
