"""Keys and ranges."""

from __future__ import annotations

import math
import secrets
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Any, cast

from .._arguments import Data, condition, encode, encode_all, flag, integer, key_range, millis, text, time_to_live
from .._results import batch_results, redis_value
from .._retries import Backoff
from .._routes import routing_key
from ..errors import BatchError, UnavailableError
from ..v1 import kv_pb2 as kv
from .cluster import Cluster, Write
from .lock import Election, Lease, hold
from .watch import Watch


def _identify(request: Any, request_id: str | None) -> Write:
    if request_id is not None and not text("request_id", request_id):
        raise ValueError("request_id is empty; leave it out unless you repeat a write")
    request.header.request_id = request_id or secrets.token_urlsafe(16)
    return Write(request.header.request_id, is_repeated=request_id is not None)


class Table:
    """The keys of a table. Get one from `Client.table`.

    Each write is applied once, however often the client retries it. Pass `request_id` only to repeat a write after an
    OutcomeUnknownError. A `ttl` is in seconds: None is the table's default, and 0 means that the key never expires.

    A range has the keys that match all of `prefix`, the hash `tag`, `start` (inclusive) and `end` (exclusive).
    """

    def __init__(self, cluster: Callable[[], Cluster], name: str, reading: dict[str, Any]) -> None:
        self.name = name
        self._cluster = cluster
        self._reading = reading

    async def _call(self, method: str, request: Any, write: Write | None = None) -> Any:
        cluster = self._cluster()
        request.table = self.name
        consistency = getattr(request, "consistency", None)
        if consistency == kv.READ_CONSISTENCY_SESSION or (
            consistency == kv.READ_CONSISTENCY_UNSPECIFIED and cluster.nodes.routes.may_default_to_session(self.name)
        ):
            del request.header.seen[:]
            request.header.seen.extend(cluster.positions.of(self.name))
        response = await cluster.call(method, request, routing_key(request), write)
        cluster.positions.learn(self.name, response.header.positions)
        cluster.notice(response.header.epoch)
        return response

    async def _write(self, method: str, request: Any, request_id: str | None) -> Any:
        return await self._call(method, request, _identify(request, request_id))

    async def get(self, key: Data) -> kv.GetResponse | None:
        """The key's `value`, `version` and `remaining_millis`; None if the key is missing."""
        response: kv.GetResponse = await self._call("Get", kv.GetRequest(key=encode(key), **self._reading))
        return response if response.found else None

    async def exists(self, key: Data) -> bool:
        return bool((await self._call("Exists", kv.ExistsRequest(key=encode(key), **self._reading))).found)

    async def time_to_live(self, key: Data) -> float | None:
        """The remaining seconds. math.inf if the key never expires, and None if it is missing."""
        response: kv.TimeToLiveResponse = await self._call("TimeToLive", kv.TimeToLiveRequest(key=encode(key), **self._reading))
        if not response.found:
            return None
        return response.remaining_millis / 1000 if response.HasField("remaining_millis") else math.inf

    async def set(
        self,
        key: Data,
        value: Data,
        *,
        ttl: float | None = None,
        only_if: kv.Condition | None = None,
        return_previous: bool = False,
        request_id: str | None = None,
    ) -> kv.SetResponse:
        """Returns the key's `version`, and in `applied` whether the condition held.

        return_previous: if the key had a value, the result then has the field `previous`. Check `HasField("previous")`.
        """
        request = kv.SetRequest(
            key=encode(key),
            value=encode(value),
            time_to_live_millis=time_to_live(ttl),
            condition=condition(only_if),
            return_previous=flag("return_previous", return_previous),
        )
        return cast(kv.SetResponse, await self._write("Set", request, request_id))

    async def set_fields(
        self,
        key: Data,
        fields: Mapping[str, Data] | Mapping[bytes, Data],
        *,
        ttl: float | None = None,
        request_id: str | None = None,
    ) -> int:
        """Sets fields of a hash, and returns its version. `ttl` applies only if the call creates the hash."""
        request = kv.SetFieldsRequest(key=encode(key), time_to_live_millis=time_to_live(ttl))
        for name, value in fields.items():
            request.fields.add(name=encode(name), value=encode(value))
        return int((await self._write("SetFields", request, request_id)).version)

    async def delete(self, key: Data, *, only_if: kv.Condition | None = None, request_id: str | None = None) -> bool:
        """Returns whether a key was removed."""
        response = await self._write("Delete", kv.DeleteRequest(key=encode(key), condition=condition(only_if)), request_id)
        return bool(response.applied and response.existed)

    async def pop(self, key: Data, *, only_if: kv.Condition | None = None, request_id: str | None = None) -> kv.PreviousValue | None:
        """Removes a key, and returns its `value` and `version`. None if nothing was removed."""
        request = kv.DeleteRequest(key=encode(key), condition=condition(only_if), return_previous=True)
        response: kv.DeleteResponse = await self._write("Delete", request, request_id)
        return response.previous if response.applied and response.existed else None

    async def increment(self, key: Data, amount: int = 1, *, request_id: str | None = None) -> int:
        """Returns the new number. A missing key counts as 0."""
        request = kv.IncrementRequest(key=encode(key), amount=integer("amount", amount))
        return int((await self._write("Increment", request, request_id)).value)

    async def append(self, key: Data, value: Data, *, request_id: str | None = None) -> int:
        """Returns the new length in bytes."""
        return int((await self._write("Append", kv.AppendRequest(key=encode(key), value=encode(value)), request_id)).length)

    async def expire(self, key: Data, ttl: float, *, request_id: str | None = None) -> bool:
        """Sets a positive time to live. Returns whether the key exists."""
        request = kv.ExpireRequest(key=encode(key), time_to_live_millis=millis("ttl", ttl))
        return bool((await self._write("Expire", request, request_id)).existed)

    async def persist(self, key: Data, *, request_id: str | None = None) -> bool:
        """Removes the time to live. Returns whether the key exists."""
        return bool((await self._write("Persist", kv.PersistRequest(key=encode(key)), request_id)).existed)

    async def multi_get(self, keys: Iterable[Data]) -> list[kv.KeyRead | None]:
        """Like `get` for each key, in one call. Raises BatchError if some keys fail."""
        request = kv.MultiGetRequest(keys=encode_all(keys), **self._reading)
        backoff = Backoff(self._cluster().timeout)
        while True:
            reads = (await self._call("MultiGet", request)).reads
            try:
                return batch_results(reads, [read if read.found else None for read in reads])
            except BatchError as batch:
                # The call has succeeded, so it was not repeated for the keys of an unavailable partition.
                error = next((result for result in batch.results if isinstance(result, UnavailableError)), None)
                if error is None:
                    raise
            if (pause := backoff.next_pause()) is None:
                raise error
            await self._cluster().closed.wait(pause)

    async def multi_set(
        self,
        entries: Mapping[str, Data] | Mapping[bytes, Data],
        *,
        ttl: float | None = None,
        request_id: str | None = None,
    ) -> list[int]:
        """Returns the new versions. The batch is not atomic, and raises BatchError if some keys fail."""
        request, lifetime = kv.MultiSetRequest(), time_to_live(ttl)
        for key, value in entries.items():
            request.entries.add(key=encode(key), value=encode(value), time_to_live_millis=lifetime)
        batch = _identify(request, request_id)
        writes = (await self._call("MultiSet", request, batch)).writes
        return batch_results(writes, [write.version for write in writes], batch.request_id, batch.is_repeated)

    async def multi_delete(self, keys: Iterable[Data], *, request_id: str | None = None) -> list[bool]:
        """Returns whether each key existed. The batch is not atomic, and raises BatchError if some keys fail."""
        request = kv.MultiDeleteRequest(keys=encode_all(keys))
        batch = _identify(request, request_id)
        deletes = (await self._call("MultiDelete", request, batch)).deletes
        return batch_results(deletes, [delete.existed for delete in deletes], batch.request_id, batch.is_repeated)

    async def transaction(
        self,
        *,
        when: Iterable[kv.Compare] = (),
        then: Iterable[kv.TransactionOperation] = (),
        otherwise: Iterable[kv.TransactionOperation] = (),
        request_id: str | None = None,
    ) -> kv.TransactionResponse:
        """Atomically runs `then` if all compares hold, and else `otherwise`. `aitta.ops` makes the arguments."""
        # A message would take None for an empty list.
        request = kv.TransactionRequest(compares=list(when), then_operations=list(then), else_operations=list(otherwise))
        return cast(kv.TransactionResponse, await self._write("Transaction", request, request_id))

    async def execute(self, *command: Data | float, request_id: str | None = None) -> Any:
        """Runs a Redis command, and returns its reply with the types of RESP3. An error reply raises RedisError."""
        arguments = [encode(str(word) if type(word) in (int, float) else cast(Data, word)) for word in command]
        response = await self._write("Execute", kv.ExecuteRequest(arguments=arguments, **self._reading), request_id)
        return redis_value(response.reply)

    def scan(
        self,
        *,
        prefix: Data = b"",
        tag: Data | None = None,
        start: Data = b"",
        end: Data | None = None,
        ordered: bool = False,
        keys_only: bool = False,
        limit: int | None = None,
        page_size: int | None = None,
        relaxed: bool = False,
        cursor: bytes | None = None,
    ) -> Scan:
        """The keys of a range, from one snapshot of each partition. An `ordered` scan of several partitions reads each
        page from new snapshots.

        relaxed: continue in a newer snapshot if the scan's own is gone, because it was not used for 30 s or its node was
            lost. A key that exists throughout is still returned once. Otherwise the scan is rejected with SCAN_EXPIRED.
        cursor: continue an earlier scan of the same range after one of its pages. See `Scan.page`.
        """
        if cursor is not None and not encode(cursor):
            raise ValueError("an empty cursor means that the scan is complete; pass None to begin one")
        request = kv.ScanRequest(
            range=key_range(prefix, tag, start, end),
            ordered=flag("ordered", ordered),
            keys_only=flag("keys_only", keys_only),
            relaxed=flag("relaxed", relaxed),
            cursor=cursor,
            **self._reading,
        )
        remaining = math.inf if limit is None else integer("limit", limit, 0)
        return Scan(self, request, remaining, math.inf if page_size is None else integer("page_size", page_size, 1))

    async def count(
        self, *, prefix: Data = b"", tag: Data | None = None, start: Data = b"", end: Data | None = None
    ) -> kv.CountResponse:
        """The number of `keys` in a range, and their `bytes`. Both are estimates, unless `exact` is set."""
        request = kv.CountRequest(range=key_range(prefix, tag, start, end), **self._reading)
        return cast(kv.CountResponse, await self._call("Count", request))

    async def delete_range(
        self,
        *,
        prefix: Data = b"",
        tag: Data | None = None,
        start: Data = b"",
        end: Data | None = None,
        request_id: str | None = None,
    ) -> None:
        """Removes the keys of a range, atomically within each partition. For all keys, use `flush`."""
        await self._write("DeleteRange", kv.DeleteRangeRequest(range=key_range(prefix, tag, start, end)), request_id)

    async def flush(self, *, request_id: str | None = None) -> None:
        """Removes all keys, atomically within each partition."""
        await self._write("Flush", kv.FlushRequest(), request_id)

    @asynccontextmanager
    async def watch(self, *, key: Data | None = None, prefix: Data | None = None, token: bytes = b"") -> AsyncIterator[Watch]:
        """Watches a key, a prefix or else the whole table: from the start of the block, or after an earlier `token`."""
        request = kv.WatchRequest(table=self.name, token=token)
        if key is None:
            request.prefix = b"" if prefix is None else encode(prefix)
        elif prefix is None:
            request.key = encode(key)
        else:
            raise ValueError("watch either a key or a prefix")
        watch = Watch(self._cluster, request)
        try:
            await watch._receive()
            yield watch
        finally:
            watch._close()

    def lock(self, name: Data, *, lease: float = 10, wait: float | None = None, holder: str = "") -> AbstractAsyncContextManager[Lease]:
        """Holds a lock during the block. Locks are granted in the order of arrival, and are not reentrant.

        lease: the seconds for which a crashed holder blocks the others. The client renews the lease in the background.
        wait: the seconds after which LockTimeoutError is raised; None to wait for as long as it takes. While no node
            responds, the client's `timeout` applies instead.
        holder: what `Election.leader` reports.
        """
        return hold(self._cluster, self.name, encode(name), lease, wait, holder)

    def election(self, name: Data) -> Election:
        return Election(self._cluster, self.name, encode(name))


class Scan:
    """An iterator of entries, for one reader. After a cancelled or failed read, the next one continues at the same key."""

    def __init__(self, table: Table, request: kv.ScanRequest, limit: float, page_size: float) -> None:
        self._table, self._request, self._remaining, self._page_size = table, request, limit, page_size
        self._entries: deque[kv.ScanEntry] = deque()

    async def page(self) -> tuple[list[kv.ScanEntry], bytes | None]:
        """The entries up to the end of the next page, which may be none, and the cursor after them. None: no keys are left."""
        if not self._entries and self._remaining > 0:
            await self._fetch()
        entries, self._entries = list(self._entries), deque()
        return entries, self._request.cursor or None

    def __aiter__(self) -> Scan:
        return self

    async def __anext__(self) -> kv.ScanEntry:
        while not self._entries:
            if self._remaining <= 0:
                raise StopAsyncIteration
            await self._fetch()
        return self._entries.popleft()

    async def _fetch(self) -> None:
        size = min(self._remaining, self._page_size)
        self._request.limit = 0 if size == math.inf else int(size)
        page = await self._table._call("ScanPage", self._request)
        self._entries.extend(page.entries)
        self._request.cursor = page.cursor
        self._remaining = self._remaining - len(page.entries) if page.cursor else 0
