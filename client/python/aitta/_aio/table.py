"""Tables."""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import AbstractAsyncContextManager
from typing import Any, TypeVar, cast

from .._arguments import (
    Data,
    condition,
    encode,
    encode_all,
    flag,
    integer,
    keeps_lease,
    key_range,
    lease_id,
    millis,
    reading,
    text,
    time_to_live,
)
from .._results import batch_results, redis_value
from ..v1 import kv_pb2 as kv
from .cluster import Write
from .lease import KeyLease, grant, lease_terms, take_over
from .lock import Election, Lease, hold
from .mirror import Mirror, mirroring
from .reader import Reader
from .registration import Registration, register
from .snapshot import Snapshot, open_snapshot, take_snapshot
from .transaction import TransactionContext, transact
from .watch import Watch, watching

_Result = TypeVar("_Result")


def _identify(request: Any, request_id: str | None) -> Write:
    if request_id is not None and not text("request_id", request_id):
        raise ValueError("request_id is empty; leave it out unless you repeat a write")
    request.header.request_id = request_id or secrets.token_urlsafe(16)
    return Write(request.header.request_id, is_repeated=request_id is not None)


class Table(Reader):
    """The keys of a table. Get one from `Client.table`.

    Each write is applied once, however often the client retries it. Pass `request_id` only to repeat a write after an
    OutcomeUnknownError. A `ttl` is in seconds: None is the table's default, and 0 means that the key never expires.
    A key that is written with a `lease`, which is a KeyLease or its id, is removed when that lease ends.

    A range has the keys that match all of `prefix`, the hash `tag`, `start` (inclusive) and `end` (exclusive).
    """

    async def _write(self, method: str, request: Any, request_id: str | None) -> Any:
        return await self._call(method, request, _identify(request, request_id))

    async def set(
        self,
        key: Data,
        value: Data,
        *,
        ttl: float | None = None,
        lease: KeyLease | str | None = None,
        keep_lease: bool = False,
        only_if: kv.Condition | None = None,
        return_previous: bool = False,
        request_id: str | None = None,
    ) -> kv.SetResponse:
        """Returns the key's `version`, and in `applied` whether the condition held.

        keep_lease: the key keeps the lease that it has. Otherwise a write without `lease` detaches the key from its lease.
        return_previous: if the key had a value, the result then has the field `previous`. Check `HasField("previous")`.
        """
        request = kv.SetRequest(
            key=encode(key),
            value=encode(value),
            time_to_live_millis=time_to_live(ttl),
            lease=lease_id(lease),
            keep_lease=keeps_lease(keep_lease, lease),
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

    async def multi_set(
        self,
        entries: Mapping[str, Data] | Mapping[bytes, Data],
        *,
        ttl: float | None = None,
        lease: KeyLease | str | None = None,
        request_id: str | None = None,
    ) -> list[int]:
        """Returns the new versions. The batch is not atomic, and raises BatchError if some keys fail."""
        request, lifetime, attached_to = kv.MultiSetRequest(), time_to_live(ttl), lease_id(lease)
        for key, value in entries.items():
            request.entries.add(key=encode(key), value=encode(value), time_to_live_millis=lifetime, lease=attached_to)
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

    async def transact(self, function: Callable[[TransactionContext], Awaitable[_Result]], *, timeout: float | None = None) -> _Result:
        """Runs the function as a strictly serializable transaction, and returns its result.

        The function reads and writes through its argument. If something that it has read changes before the commit, it runs
        again, so it should have no other effects. An exception aborts the transaction, and is raised only if the reads that
        led to it are still valid. The writes are applied at most once, also if OutcomeUnknownError is raised.

        timeout: the seconds after which a conflict raises ConflictError. By default the client's timeout.
        """
        strong = Table(self._cluster, self.name, reading("strong", None))
        return await transact(strong, strong.transaction, function, timeout)

    async def execute(self, *command: Data | float, request_id: str | None = None) -> Any:
        """Runs a Redis command, and returns its reply with the types of RESP3. An error reply raises RedisError."""
        arguments = [encode(str(word) if type(word) in (int, float) else cast(Data, word)) for word in command]
        response = await self._write("Execute", kv.ExecuteRequest(arguments=arguments, **self._reading), request_id)
        return redis_value(response.reply)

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

    def snapshot(self, *, lifetime: float = 300, prefix: Data = b"", tag: Data | None = None) -> AbstractAsyncContextManager[Snapshot]:
        """One state of the table, for the block. It has every acknowledged write, and all or nothing of each transaction.

        lifetime: the seconds, at most 3,600, after which its reads are rejected with SNAPSHOT_EXPIRED.
        prefix, tag: the keys that will be read. If they have one hash tag, the snapshot involves only one partition.
        """
        return take_snapshot(self, lifetime, key_range(prefix, tag, b"", None))

    def open_snapshot(self, token: str) -> AbstractAsyncContextManager[Snapshot]:
        """The snapshot that has this `Snapshot.token`. The end of the block closes it for everybody, unless it is detached.

        This sends nothing. If the snapshot is gone, the first read is rejected with SNAPSHOT_EXPIRED.
        """
        return open_snapshot(self, token)

    def watch(
        self, *, key: Data | None = None, prefix: Data | None = None, token: bytes = b"", list: bool = False
    ) -> AbstractAsyncContextManager[Watch]:
        """Watches a key, a prefix or else the whole table: from the start of the block, or after an earlier `token`.

        list: unless there is a token, begin with a KIND_LISTED event for each key, and one KIND_END_OF_LISTING. The
            following events are exactly the changes after that listing.
        """
        return watching(self._cluster, kv.WatchRequest(table=self.name, token=token, list=flag("list", list)), key, prefix)

    def mirror(self, *, prefix: Data = b"") -> AbstractAsyncContextManager[Mirror]:
        """Keeps the keys of a prefix and their values in memory, and up to date. The block begins when they are listed.

        The mirror never has a part of a listing, or a part of what a transaction has changed in one partition. So if the
        prefix has a whole hash tag, it has all or nothing of each transaction. While no node responds, it keeps its last
        state. While the table does not exist, it is empty.
        """
        return mirroring(self._cluster, self.name, encode(prefix))

    def lease(self, duration: float = 10, *, beside: Data | None = None, holder: str = "") -> AbstractAsyncContextManager[KeyLease]:
        """Keeps a lease alive during the block, and then revokes it, which removes the keys that were written with it.

        duration: the seconds for which the keys outlive a crashed holder, from 1 to 86,400.
        beside: a key or "{TAG}". The lease is stored in its slot, which makes it faster for the keys of that slot.
        holder: how a list of leases describes the holder.
        """
        return grant(self._cluster, self.name, lease_terms(duration, beside, holder))

    async def grant_lease(self, duration: float = 10, *, beside: Data | None = None, holder: str = "") -> str:
        """Returns the id of a lease that nothing renews, unless somebody takes it over. See `lease`."""
        async with self.lease(duration, beside=beside, holder=holder) as lease:
            return lease.detach()

    def take_over_lease(self, lease: str) -> AbstractAsyncContextManager[KeyLease]:
        """Like `lease`, for the id of an existing lease of the same user. Raises NotFoundError if that has ended."""
        return take_over(self._cluster, self.name, lease_id(text("lease", lease)))

    async def revoke_lease(self, lease: str) -> None:
        """Ends the lease with this id, which must be of the same user, and removes its keys. It may have ended already."""
        await self._cluster().call("RevokeLease", kv.RevokeLeaseRequest(table=self.name, lease=lease_id(text("lease", lease))))

    def register(self, key: Data, value: Data, duration: float = 10, *, holder: str = "") -> AbstractAsyncContextManager[Registration]:
        """Keeps a key in the table during the block, which begins when the key is written under a lease. See `lease`.

        Whenever the lease is lost, the client takes a new one and writes the key again, with up to 5 s between its attempts.
        """
        return register(self, lease_terms(duration, encode(key), holder), encode(value))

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
