"""Transactions as functions: optimistic concurrency control, for which the nodes keep no state."""

from __future__ import annotations

import inspect
import itertools
import math
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import suppress
from typing import Any, TypeVar

from .. import ops
from .._arguments import Data, encode, encode_all, flag, integer, key_range, seconds
from .._retries import Backoff
from .._write_buffer import WriteBuffer, incremented
from ..errors import BatchError, ClosedError, ConflictError, LockLostError, OutcomeUnknownError, RejectedError, UnavailableError
from ..v1 import kv_pb2 as kv
from .lease import KeyLease
from .lock import Lease
from .reader import Reader

_Result = TypeVar("_Result")

# The first and the longest pause after a conflict, in seconds.
_FIRST_PAUSE = 0.004
_LONGEST_PAUSE = 0.25
# A whole page becomes a condition, so the first page of a scan without a limit is small. Each further page is larger.
_FIRST_PAGE = 32
_PAGE_GROWTH = 4
_LARGEST_PAGE = 100_000


async def transact(
    table: Reader,
    commit: Callable[..., Awaitable[kv.TransactionResponse]],
    function: Callable[[TransactionContext], Awaitable[_Result]],
    timeout: float | None,
) -> _Result:
    """The table must have strong reads, and `commit` is its `Table.transaction`."""
    limit = table._cluster().timeout if timeout is None else seconds("timeout", timeout)
    if limit < 0:
        raise ValueError(f"timeout must not be negative, but is {timeout}")
    backoff, attempts = Backoff(limit, _FIRST_PAUSE, _LONGEST_PAUSE), 0
    while True:
        transaction, attempts = TransactionContext(table, commit), attempts + 1
        try:
            result = await transaction._run(function)
        except (UnavailableError, ClosedError):
            raise  # These do not follow from what was read.
        except Exception:
            if await transaction._validate():
                raise
        else:
            if await transaction._commit():
                return result
        await transaction._check_locks()
        if (pause := backoff.next_pause()) is None:
            break
        await table._cluster().closed.wait(pause)
    raise ConflictError(
        f"the transaction was not committed in {limit:g} s: in each of {attempts} attempts, another write has changed what it had read."
        " Read fewer or less contended keys, or raise the timeout",
        "TRANSACTION_CONFLICT",
    )


def _value(found: Any) -> kv.GetResponse | None:
    """Converts a KeyRead or a ScanEntry."""
    if found is None:
        return None
    remaining = found.remaining_millis if found.HasField("remaining_millis") else None
    return kv.GetResponse(found=True, value=found.value, version=found.version, remaining_millis=remaining, lease=found.lease)


class TransactionContext:
    """One run of the function of `Table.transact`. After that run, each method raises ClosedError.

    Reads are strong, and become conditions of the commit. They see the function's earlier writes, which have the version 0.
    Writes are only buffered, so they are no coroutines under asyncio. In a run that will not commit, reads of different
    keys may contradict each other.
    """

    def __init__(self, table: Reader, commit: Callable[..., Awaitable[kv.TransactionResponse]]) -> None:
        self._table = table
        self._send = commit
        self._has_ended = False
        self._writes = WriteBuffer()
        self._values: dict[bytes, kv.GetResponse | None] = {}
        # Each key that was read, with each version that it had: a dict as an ordered set.
        self._versions: dict[tuple[bytes, int], None] = {}
        self._pages: list[kv.Compare] = []
        self._locks: list[Lease] = []

    async def get(self, key: Data) -> kv.GetResponse | None:
        """As `Table.get`. A key is fetched only once, so it has the same value each time."""
        self._check_running()
        key = encode(key)
        found = await self._read(key, self._writes)
        if found and found.lease:
            self._writes.leases[key] = found.lease
        return found

    async def multi_get(self, keys: Iterable[Data]) -> list[kv.GetResponse | None]:
        """Like `get` for each key, in one call."""
        self._check_running()
        wanted = encode_all(keys)
        if unknown := [key for key in dict.fromkeys(wanted) if key not in self._values and not self._writes.covers(key)]:
            # If a key fails, `get` raises its error below.
            with suppress(BatchError):
                for key, read in zip(unknown, await self._table.multi_get(unknown), strict=True):
                    self._record(key, _value(read))
        return [await self.get(key) for key in wanted]

    def scan(
        self,
        *,
        prefix: Data = b"",
        tag: Data | None = None,
        start: Data = b"",
        end: Data | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        limit: int | None = None,
    ) -> AsyncIterator[kv.ScanEntry]:
        """The keys of a range in order, with the writes that were made before this call.

        Pages are fetched as the iteration needs them, and only those are conditions. Give a `limit` if you know one.
        """
        self._check_running()
        request = kv.ScanRequest(
            range=key_range(prefix, tag, start, end),
            reverse=flag("reverse", reverse),
            keys_only=flag("keys_only", keys_only),
            limit=_FIRST_PAGE if limit is None else min(integer("limit", limit, 0), _LARGEST_PAGE),
        )
        return self._merge(request, self._writes.within(request.range), math.inf if limit is None else limit)

    async def count(self, *, prefix: Data = b"", tag: Data | None = None, start: Data = b"", end: Data | None = None) -> int:
        """The exact number of keys in a range. It fetches the keys, and the whole range becomes a condition."""
        self._check_running()
        request = kv.ScanRequest(range=key_range(prefix, tag, start, end), keys_only=True, limit=_LARGEST_PAGE)
        count = 0
        async for _ in self._merge(request, self._writes.within(request.range), math.inf):
            count += 1
        return count

    def set(
        self, key: Data, value: Data, *, ttl: float | None = None, lease: KeyLease | str | None = None, keep_lease: bool | None = None
    ) -> None:
        """keep_lease: by default, a key that the function has read with a lease keeps it, unless `lease` is given. False detaches it."""
        self._check_running()
        key = encode(key)
        if keep_lease is None:
            keep_lease = lease is None and self._writes.keeps_lease(key)
        self._writes.write(key, ops.set(key, value, ttl=ttl, lease=lease, keep_lease=keep_lease))

    def increment(self, key: Data, amount: int = 1) -> None:
        """Adds to a number at the commit. A missing key counts as 0. This causes no conflict, unless the function also reads the key."""
        self._check_running()
        self._writes.increment(encode(key), integer("amount", amount))

    def require(self, lock: Lease) -> None:
        """Commits only while this lock of the same table is held. Otherwise `transact` raises LockLostError."""
        self._check_running()
        if not isinstance(lock, Lease):
            raise TypeError(f"lock must be a Lease from Table.lock or Election.campaign, not {type(lock).__name__}")
        if lock._table != self._table.name:
            raise ValueError(f"the lock is in the table {lock._table!r}, but the transaction is in {self._table.name!r}")
        self._locks.append(lock)

    def delete(self, key: Data) -> None:
        self._check_running()
        self._writes.write(encode(key), ops.delete(key))

    def delete_range(self, *, prefix: Data = b"", tag: Data | None = None, start: Data = b"", end: Data | None = None) -> None:
        """Removes the keys that the range has at the commit. The range must not be the whole table."""
        self._check_running()
        self._writes.delete_range(ops.delete_range(prefix=prefix, tag=tag, start=start, end=end))

    def _check_running(self) -> None:
        if self._has_ended:
            raise ClosedError("the transaction's function has ended; finish all reads and scans inside it, and return plain values")

    async def _read(self, key: bytes, writes: WriteBuffer) -> kv.GetResponse | None:
        increment = writes.increments.get(key)
        if writes.covers(key):
            found = _value(writes.entry(key))
        else:
            if key not in self._values:
                await self._fetch(key)
            found = self._values[key]
        return incremented(found, increment.increment.amount) if increment else found

    async def _fetch(self, key: bytes) -> None:
        try:
            self._record(key, await self._table.get(key))
        except RejectedError as error:
            if error.reason != "WRONG_TYPE":
                raise
            # The function may act on this error, so it needs a condition too: a version from before the read that fails.
            found = await self._table._call("Exists", kv.ExistsRequest(key=key, **self._table._reading))
            self._versions[key, found.version] = None
            self._record(key, await self._table.get(key) if found.found else None)

    def _record(self, key: bytes, found: kv.GetResponse | None) -> None:
        self._check_running()
        # Of concurrent reads of a key, the first counts.
        if key not in self._values:
            self._values[key] = found
            self._versions[key, found.version if found else 0] = None

    async def _merge(self, request: kv.ScanRequest, writes: WriteBuffer, remaining: float) -> AsyncIterator[kv.ScanEntry]:
        # In this copy of the buffer, each increment becomes a set of its result.
        for key in list(writes.increments):
            self._check_running()
            if found := await self._read(key, writes):
                writes.write(key, ops.set(key, found.value, ttl=found.remaining_millis / 1000, lease=found.lease or None))
        own = deque(writes.entries(request.keys_only, request.reverse))
        stored: deque[kv.ScanEntry] = deque()
        request.MergeFrom(kv.ScanRequest(with_condition=True, **self._table._reading))
        has_more = True
        while remaining > 0:
            self._check_running()
            if has_more and not stored:
                # Deleted keys take places in the pages, so only without them is the number of needed keys known.
                request.ends_at_limit = remaining <= request.limit and not writes.has_deletions()
                request.limit = int(remaining) if request.ends_at_limit else request.limit
                page = await self._table._call("ScanPage", request)
                self._pages.append(page.unchanged)
                stored.extend(entry for entry in page.entries if not writes.covers(entry.key))
                request.cursor, request.limit = page.cursor, min(request.limit * _PAGE_GROWTH, _LARGEST_PAGE)
                has_more = bool(page.cursor)
            elif own or stored:
                is_own_next = not stored or (own and (own[0].key < stored[0].key) != request.reverse)
                remaining -= 1
                entry = (own if is_own_next else stored).popleft()
                if entry.lease:
                    self._writes.leases[entry.key] = entry.lease
                yield entry
            else:
                return

    async def _run(self, function: Callable[[TransactionContext], Awaitable[_Result]]) -> _Result:
        try:
            result = await function(self)
        finally:
            self._has_ended = True
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the transaction's function has returned a coroutine; await it, with aitta.aio.Client")
        return result

    def _compares(self) -> list[kv.Compare]:
        return [*itertools.starmap(ops.has_version, self._versions), *self._pages, *(lock.if_held for lock in self._locks)]

    async def _validate(self) -> bool:
        """Whether all reads are still valid. One strong read of one key is atomic by itself."""
        if len(self._versions) <= 1 and not self._pages and not self._locks:
            return True
        return await self._hold(self._compares())

    async def _hold(self, compares: list[kv.Compare]) -> bool:
        return bool((await self._table._call("Transaction", kv.TransactionRequest(compares=compares))).succeeded)

    async def _check_locks(self) -> None:
        """A lost lock looks like a conflict, but another run would not help."""
        for lock in self._locks:
            if not await self._hold([lock.if_held]):
                raise LockLostError(f"the transaction was not committed, because the lock {lock._key!r} is no longer held")

    async def _commit(self) -> bool:
        if not (operations := self._writes.operations()):
            return await self._validate()
        try:
            return (await self._send(when=self._compares(), then=operations)).succeeded
        except OutcomeUnknownError as unknown:
            # The commit was repeated with this id until the timeout, and the application does not have the request.
            unknown.request_id = ""
            raise
