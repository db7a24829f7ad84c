"""Clients, tables, watches, locks and elections."""

# client/build derives the blocking client, _sync.py, from aio.py: it removes the keywords of asyncio, and replaces
# _aio_runtime by _sync_runtime. So aio.py must use asyncio only through that module.

from __future__ import annotations

import logging
import os
import secrets
import sys
import time
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from typing import Any, Literal

import grpc

from . import _aio_runtime as runtime
from . import _core as core
from ._core import Data, encode, encode_all, millis, optional_millis
from .errors import AittaError, BatchError, ClosedError, LockTimeoutError, UnavailableError
from .v1 import kv_pb2 as kv
from .v1 import lock_pb2 as locking

__all__ = ["Client", "Election", "Lease", "Table", "Watch"]

_log = logging.getLogger("aitta")

# Begins the ids of all claims, so that the nodes can skip all waiters of a frozen process at once.
_PROCESS = secrets.token_hex(8) + "_"


class Client:
    """The connections to a cluster. Create one, share it, and close it at the end.

    endpoints: HOST:PORT of several nodes, as a list or separated by commas; their names are resolved once, here. Or one
        endpoint, such as a proxy or a name with the addresses of all nodes, which gRPC resolves again when needed.
    timeout: the seconds for a call with its retries, at most 60, and for a broken stream to be resumed. A frozen node
        is noticed after 15 s, so a shorter timeout makes calls fail meanwhile.
    tls: True to trust gRPC's default authorities, or the path of a PEM file with those to trust.
    server_name: the name that the certificates of all nodes must have. By default the host of the first endpoint.
    token: an access token, or a function that returns the current one without blocking.
    certificate: the paths of two PEM files, a client certificate and its key, which identify the user if there is no
        token. Implies TLS. They are read once, so create a new client when the certificate has been renewed.
    allow_plaintext_credentials: whether the token may be sent without TLS to other hosts than localhost and loopback
        addresses, and through a proxy.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] = "127.0.0.1:7400",
        *,
        timeout: float = 30,
        tls: bool | str | os.PathLike[str] = False,
        server_name: str | None = None,
        token: str | Callable[[], str] | None = None,
        certificate: tuple[str | os.PathLike[str], str | os.PathLike[str]] | None = None,
        allow_plaintext_credentials: bool = False,
    ) -> None:
        hosts = core.split_endpoints(endpoints)
        options = [*core.CHANNEL_OPTIONS, ("grpc.default_authority", f"{server_name or hosts[0][0]}:{hosts[0][1]}")]
        is_plaintext = tls is False and not certificate
        if token and is_plaintext and not allow_plaintext_credentials:
            options += core.confine_to_loopback(hosts)
        target = core.target(hosts)

        trusted = None if isinstance(tls, bool) else Path(tls).read_bytes()
        chain, key = [Path(file).read_bytes() for file in certificate] if certificate else (None, None)
        self._channels: list[Any] = []

        def open_channel(*more: tuple[str, int]) -> Any:
            if is_plaintext:
                channel = runtime.insecure_channel(target, [*options, *more])
            else:
                credentials = grpc.ssl_channel_credentials(trusted, key, chain)
                channel = runtime.secure_channel(target, credentials, [*options, *more])
            self._channels.append(channel)
            return channel

        self._open_channel = open_channel
        # Locks have their own round robin, so that a renewal that has timed out is repeated on another node.
        self._methods = core.methods(open_channel(), core.KV) | core.methods(open_channel(), core.LOCKING)
        # For each channel of streams: its methods, and the streams that have a call on it.
        self._stream_channels: list[tuple[dict[str, Any], set[_Stream]]] = []
        self._timeout = timeout
        self._token = token
        self._leases: set[Lease] = set()
        self._closed = runtime.Event()

    def table(
        self,
        name: str = "default",
        *,
        consistency: Literal["strong", "eventual"] | None = None,
        max_staleness: float = 0,
    ) -> Table:
        """Reads have the table's default consistency unless one is given. `max_staleness` bounds eventual reads."""
        level = "READ_CONSISTENCY_" + (consistency or "unspecified").upper()
        return Table(self, name, {"consistency": level, "max_staleness_millis": millis(max_staleness)})

    async def close(self) -> None:
        """Releases the client's locks, and ends its calls and watches with ClosedError."""
        try:
            for lease in list(self._leases):
                await lease.release()
        finally:
            self._closed.set()
            for channel in self._channels:
                await channel.close()

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _check_open(self) -> None:
        if self._closed.is_set():
            raise ClosedError("the client is closed", "CLIENT_CLOSED")

    def _channel_for_stream(self) -> tuple[dict[str, Any], set[_Stream]]:
        """Streams have connections of their own, so that they never keep a renewal or another call waiting."""
        self._check_open()
        for methods, streams in self._stream_channels:
            if len(streams) < core.STREAMS_PER_CHANNEL:
                return methods, streams
        channel = self._open_channel(("grpc.use_local_subchannel_pool", 1))
        self._stream_channels.append((core.methods(channel, core.KV) | core.methods(channel, core.LOCKING), set()))
        return self._stream_channels[-1]

    def _start(self, method: Any, request: Any, timeout: float | None) -> Any:
        self._check_open()
        token = self._token() if callable(self._token) else self._token
        metadata = (("authorization", f"Bearer {token.strip()}"),) if token else None
        return method(request, timeout=timeout, metadata=metadata)

    async def _call(
        self, method: str, request: Any, request_id: str = "", timeout: float | None = None, is_repeated: bool = False
    ) -> Any:
        try:
            call = self._start(self._methods[method], request, self._timeout if timeout is None else timeout)
            response = await runtime.result(call, self._closed)
        except grpc.RpcError as failure:
            self._check_open()
            raise core.error_of(failure, request_id, is_repeated) from None
        if response is None:
            self._check_open()
        return response


class _Stream:
    """A streaming call that is repeated when it breaks, with a new request from the function `request`."""

    def __init__(self, client: Client, method: str, request: Callable[[], Any]) -> None:
        self._client, self._method, self._request = client, method, request
        self._backoff = core.Backoff(client._timeout)
        self._call: Any = None
        self._streams_of_channel: set[_Stream] = set()

    async def read(self) -> Any:
        """The next response; None if the node has ended the stream."""
        while True:
            if self._call is None:
                methods, self._streams_of_channel = self._client._channel_for_stream()
                self._streams_of_channel.add(self)
                self._call = self._client._start(methods[self._method], self._request(), None)
            try:
                response = await runtime.read(self._call, self._client._closed)
            except grpc.RpcError as failure:
                error = core.error_of(failure)
            except BaseException:
                # The reader was cancelled or interrupted. The next read begins a new call.
                self.cancel()
                raise
            else:
                self._client._check_open()
                self._backoff.reset()
                return response
            self.cancel()
            self._client._check_open()
            await runtime.wait(self._client._closed, self._backoff.pause_after(error))

    async def read_endless(self) -> Any:
        """The next response of a stream that a node never ends, although a proxy may."""
        backoff = core.Backoff(self._client._timeout)
        while (response := await self.read()) is None:
            self.cancel()
            await runtime.wait(self._client._closed, backoff.pause_after(UnavailableError("the stream has ended")))
        return response

    def cancel(self) -> None:
        self._streams_of_channel.discard(self)
        call, self._call = self._call, None
        if call is not None:
            call.cancel()


class Table:
    """The keys of a table. Get one from `Client.table`.

    Each write is applied once, however often gRPC retries it. Pass `request_id` only to repeat a write after an
    OutcomeUnknownError. A `ttl` is in seconds: None is the table's default, and 0 means that the key never expires.
    """

    def __init__(self, client: Client, name: str, reading: dict[str, Any]) -> None:
        self.name = name
        self._client = client
        self._reading = reading

    async def _write(self, method: str, request: Any, request_id: str | None) -> Any:
        request.table = self.name
        request.header.request_id = request_id or secrets.token_urlsafe(16)
        return await self._client._call(method, request, request.header.request_id, is_repeated=bool(request_id))

    async def get(self, key: Data) -> kv.GetResponse | None:
        """The key's `value`, `version` and `remaining_millis`; None if the key is missing."""
        response = await self._client._call("Get", kv.GetRequest(table=self.name, key=encode(key), **self._reading))
        return response if response.found else None

    async def exists(self, key: Data) -> bool:
        request = kv.ExistsRequest(table=self.name, key=encode(key), **self._reading)
        return (await self._client._call("Exists", request)).found

    async def set(
        self,
        key: Data,
        value: Data,
        *,
        ttl: float | None = None,
        only_if: kv.Condition | None = None,
        request_id: str | None = None,
    ) -> kv.SetResponse:
        """Returns the key's `version`, and in `applied` whether the condition held."""
        request = kv.SetRequest(
            key=encode(key), value=encode(value), time_to_live_millis=optional_millis(ttl), condition=only_if
        )
        return await self._write("Set", request, request_id)

    async def delete(self, key: Data, *, only_if: kv.Condition | None = None, request_id: str | None = None) -> bool:
        """Returns whether a key was removed."""
        response = await self._write("Delete", kv.DeleteRequest(key=encode(key), condition=only_if), request_id)
        return response.applied and response.existed

    async def increment(self, key: Data, amount: int = 1, *, request_id: str | None = None) -> int:
        """Returns the new number. A missing key counts as 0."""
        return (await self._write("Increment", kv.IncrementRequest(key=encode(key), amount=amount), request_id)).value

    async def append(self, key: Data, value: Data, *, request_id: str | None = None) -> int:
        """Returns the new length in bytes."""
        return (await self._write("Append", kv.AppendRequest(key=encode(key), value=encode(value)), request_id)).length

    async def expire(self, key: Data, ttl: float, *, request_id: str | None = None) -> bool:
        """Sets a positive time to live. Returns whether the key exists."""
        request = kv.ExpireRequest(key=encode(key), time_to_live_millis=millis(ttl))
        return (await self._write("Expire", request, request_id)).existed

    async def persist(self, key: Data, *, request_id: str | None = None) -> bool:
        """Removes the time to live. Returns whether the key exists."""
        return (await self._write("Persist", kv.PersistRequest(key=encode(key)), request_id)).existed

    async def multi_get(self, keys: Iterable[Data]) -> list[kv.KeyRead | None]:
        """Like `get` for each key, in one call. Raises BatchError if some keys fail."""
        request = kv.MultiGetRequest(table=self.name, keys=encode_all(keys), **self._reading)
        backoff = core.Backoff(self._client._timeout)
        while True:
            reads = (await self._client._call("MultiGet", request)).reads
            try:
                return core.batch_results(reads, [read if read.found else None for read in reads])
            except BatchError as batch:
                # The call has succeeded, so gRPC does not retry it for the keys of an unavailable partition.
                error = next((result for result in batch.results if isinstance(result, UnavailableError)), None)
                if error is None:
                    raise
            await runtime.wait(self._client._closed, backoff.pause_after(error))

    async def multi_set(
        self,
        entries: Mapping[str, Data] | Mapping[bytes, Data],
        *,
        ttl: float | None = None,
        request_id: str | None = None,
    ) -> list[int]:
        """Returns the new versions. The batch is not atomic, and raises BatchError if some keys fail."""
        request = kv.MultiSetRequest()
        for key, value in entries.items():
            request.entries.add(key=encode(key), value=encode(value), time_to_live_millis=optional_millis(ttl))
        writes = (await self._write("MultiSet", request, request_id)).writes
        return core.batch_results(writes, [write.version for write in writes])

    async def multi_delete(self, keys: Iterable[Data], *, request_id: str | None = None) -> list[bool]:
        """Returns whether each key existed. The batch is not atomic, and raises BatchError if some keys fail."""
        request = kv.MultiDeleteRequest(keys=encode_all(keys))
        deletes = (await self._write("MultiDelete", request, request_id)).deletes
        return core.batch_results(deletes, [delete.existed for delete in deletes])

    async def transaction(
        self,
        *,
        when: Iterable[kv.Compare] = (),
        then: Iterable[kv.TransactionOperation] = (),
        otherwise: Iterable[kv.TransactionOperation] = (),
        request_id: str | None = None,
    ) -> kv.TransactionResponse:
        """Atomically runs `then` if all compares hold, and else `otherwise`. `aitta.ops` makes the arguments."""
        request = kv.TransactionRequest(compares=when, then_operations=then, else_operations=otherwise)
        return await self._write("Transaction", request, request_id)

    async def execute(self, *command: Data | float, request_id: str | None = None) -> Any:
        """Runs a Redis command, and returns its reply with the types of RESP3. An error reply raises RedisError."""
        arguments = [encode(str(word) if type(word) in (int, float) else word) for word in command]
        response = await self._write("Execute", kv.ExecuteRequest(arguments=arguments, **self._reading), request_id)
        return core.redis_value(response.reply)

    async def scan(
        self,
        *,
        prefix: Data = b"",
        tag: Data = b"",
        start: Data = b"",
        end: Data = b"",
        ordered: bool = False,
        keys_only: bool = False,
        limit: int | None = None,
    ) -> AsyncIterator[kv.ScanEntry]:
        """The keys that match all arguments. A key that exists throughout is returned once, also if a node is lost."""
        keys = kv.KeyRange(prefix=encode(prefix), tag=encode(tag), start=encode(start), end=encode(end))
        request = kv.ScanRequest(
            table=self.name, range=keys, ordered=ordered, keys_only=keys_only, relaxed=True, **self._reading
        )
        while limit is None or limit > 0:
            request.limit = limit or 0
            page = await self._client._call("ScanPage", request)
            for entry in page.entries:
                yield entry
            if not page.cursor:
                return
            request.cursor = page.cursor
            if limit is not None:
                limit -= len(page.entries)

    @asynccontextmanager
    async def watch(
        self, *, key: Data | None = None, prefix: Data | None = None, token: bytes = b""
    ) -> AsyncIterator[Watch]:
        """Watches a key, a prefix or else the whole table: from the start of the block, or after an earlier `token`."""
        request = kv.WatchRequest(table=self.name, token=token)
        if key is None:
            request.prefix = encode(prefix or b"")
        elif prefix is None:
            request.key = encode(key)
        else:
            raise ValueError("watch either a key or a prefix")
        watch = Watch(self._client, request)
        try:
            await watch._receive()
            yield watch
        finally:
            watch._close()

    @asynccontextmanager
    async def lock(
        self, name: Data, *, lease: float = 10, wait: float | None = None, holder: str = ""
    ) -> AsyncIterator[Lease]:
        """Holds a lock during the block. Locks are granted in the order of arrival, and are not reentrant.

        lease: the seconds for which a crashed holder blocks the others. The client renews the lease in the background.
        wait: the seconds after which LockTimeoutError is raised; None to wait for as long as it takes. While no node
            responds, the client's `timeout` applies instead.
        holder: what `Election.leader` reports.
        """
        deadline = None if wait is None else time.monotonic() + wait
        while True:
            claim = locking.Claim(id=_PROCESS + secrets.token_urlsafe(16), lease_millis=millis(lease), holder=holder)
            attempt = Lease(self._client, self.name, encode(name), claim)
            is_acquired = False
            try:
                if is_acquired := await attempt._acquire(deadline):
                    yield attempt
                    return
            finally:
                await (attempt.release() if is_acquired else attempt._abandon())

    def election(self, name: Data) -> Election:
        return Election(self, encode(name))


class Watch:
    """An iterator of changes, for one reader. It resumes after a lost node, and has each change once, in order per key."""

    def __init__(self, client: Client, request: kv.WatchRequest) -> None:
        self._request = request
        self._stream = _Stream(client, "Watch", self._resume)
        self._duplicates = core.Duplicates()
        self._events: deque[kv.Event] = deque()
        self._token_before_events = request.token
        self._is_closed = False

    @property
    def token(self) -> bytes:
        """The position after the delivered changes. A new watch that begins there may repeat a few of them."""
        return self._token_before_events if self._events else self._request.token

    def __aiter__(self) -> Watch:
        return self

    async def __anext__(self) -> kv.Event:
        while not self._is_closed:
            if self._events:
                return self._events.popleft()
            await self._receive()
        raise StopAsyncIteration

    def _resume(self) -> kv.WatchRequest:
        if self._is_closed:
            raise ClosedError("the watch is closed", "FEED_CLOSED")
        self._duplicates.begin_stream()
        return self._request

    async def _receive(self) -> None:
        response = await self._stream.read_endless()
        self._token_before_events = self._request.token
        self._request.token = response.token or self._request.token
        self._events.extend(event for event in response.events if self._duplicates.admit(event))

    def _close(self) -> None:
        self._is_closed = True
        self._stream.cancel()


def _lease_time() -> float:
    """A monotonic clock that, unlike time.monotonic on Linux and macOS, runs while the machine is suspended."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    if sys.platform == "darwin":
        return time.clock_gettime(time.CLOCK_MONOTONIC)
    return time.monotonic()


class Lease:
    """A lock that is held, by the five steps in lock.proto.

    token: the fencing token, which is higher than that of every earlier holder.
    if_held: a compare for `Table.transaction`, which holds while this lease has the lock.
    lost: an event that is set when the lock is lost or released, before anybody else can acquire the lock.
    """

    def __init__(self, client: Client, table: str, key: bytes, claim: locking.Claim) -> None:
        self.token = 0
        self.if_held = kv.Compare()
        self.lost = runtime.Event()
        self._client = client
        self._names: dict[str, Any] = {"table": table, "key": key, "claim": claim}
        self._fifth = claim.lease_millis / 5000
        self._counts_from = _lease_time()
        client._leases.add(self)

    @property
    def held(self) -> bool:
        """Whether the lock may still be used. Once false, it stays false."""
        if _lease_time() >= self._usable_until():
            self.lost.set()
        return not self.lost.is_set()

    async def release(self) -> None:
        """Releases the lock before the end of its block. If no node can be reached, the lease expires by itself."""
        self.lost.set()
        try:
            self._client._leases.remove(self)
        except KeyError:
            return  # Already released.
        deadline = _lease_time() + min(5 * self._fifth, self._client._timeout)
        try:
            await self._repeat("Release", locking.ReleaseRequest(**self._names), deadline)
        except AittaError as error:
            _log.info("The lock %r was not released, and will expire: %s", self._names["key"], error)

    async def _abandon(self) -> None:
        """Releases a grant that may have been on its way. A cancelled caller waits for that only briefly."""
        done = runtime.Event()

        async def release() -> None:
            try:
                await self.release()
            finally:
                done.set()

        runtime.spawn(release)
        await runtime.wait(done, 1)

    def _usable_until(self) -> float:
        return self._counts_from + 4 * self._fifth

    async def _acquire(self, deadline: float | None) -> bool:
        """Returns false if the lock was granted, but lost before it could be used."""

        def request() -> locking.AcquireRequest:
            if self.lost.is_set():
                raise ClosedError("the client is closed", "CLIENT_CLOSED")
            wait = None if deadline is None else max(0, deadline - time.monotonic())
            return locking.AcquireRequest(wait_millis=optional_millis(wait), **self._names)

        stream = _Stream(self._client, "Acquire", request)
        try:
            read = stream.read_endless if deadline is None else stream.read
            while (grant := await read()) is not None and not grant.acquired:
                pass
        finally:
            stream.cancel()
        if grant is None:
            raise LockTimeoutError(f"the lock {self._names['key']!r} was not granted in time")
        self.token, self.if_held = grant.token, grant.if_held
        if _lease_time() > self._counts_from + self._fifth:
            renewal, sent = await self._renew(_lease_time() + self._client._timeout)
            if not renewal.held:
                return False
            self.token, self._counts_from = renewal.token, sent
        if self.lost.is_set():
            # The client is being closed. Its release may have come before this grant, so release once more.
            self._client._leases.add(self)
            raise ClosedError("the client is closed", "CLIENT_CLOSED")
        runtime.spawn(self._keep_renewing)
        return True

    async def _keep_renewing(self) -> None:
        try:
            while self.held:
                if (pause := self._counts_from + self._fifth - _lease_time()) > 0:
                    # Timers stand still while the machine is suspended.
                    await runtime.wait(self.lost, min(pause, 1))
                    continue
                renewal, sent = await self._renew(self._usable_until())
                if not (renewal.held and self.held):
                    return
                self._counts_from = sent
        except AittaError as error:
            if not self.lost.is_set():
                _log.warning("The lock %r is lost, because it was not renewed: %s", self._names["key"], error)
        finally:
            self.lost.set()

    async def _renew(self, deadline: float) -> tuple[locking.RenewResponse, float]:
        return await self._repeat("Renew", locking.RenewRequest(**self._names), deadline)

    async def _repeat(self, method: str, request: Any, deadline: float) -> tuple[Any, float]:
        """Returns the response, and when its request was sent. Attempts are short: a frozen node must not use up the lease."""
        while True:
            sent = _lease_time()
            try:
                timeout = max(0.001, min(self._fifth, deadline - sent))
                return await self._client._call(method, request, timeout=timeout), sent
            except UnavailableError:
                if _lease_time() + 0.05 >= deadline:
                    raise
            await runtime.wait(self._client._closed, 0.05)


class Election:
    """A lock whose holder, the leader, publishes a value such as its address."""

    def __init__(self, table: Table, key: bytes) -> None:
        self._table = table
        self._key = key

    def campaign(self, value: str, *, lease: float = 10, wait: float | None = None) -> AbstractAsyncContextManager[Lease]:
        """Leads during the block, and then resigns. See `Table.lock`."""
        return self._table.lock(self._key, lease=lease, wait=wait, holder=value)

    async def leader(self) -> str | None:
        """The leader's value; None if there is no leader. A leader that has crashed is reported for a while."""
        stream = self._stream()
        try:
            return await self._next(stream)
        finally:
            stream.cancel()

    async def observe(self) -> AsyncGenerator[str | None, None]:
        """The current `leader`, and then each different one. A leader with a very short term may be left out."""
        stream = self._stream()
        try:
            leader = await self._next(stream)
            yield leader
            while True:
                if (current := await self._next(stream)) != leader:
                    leader = current
                    yield leader
        finally:
            stream.cancel()

    def _stream(self) -> _Stream:
        request = locking.ObserveRequest(table=self._table.name, key=self._key)
        return _Stream(self._table._client, "Observe", lambda: request)

    @staticmethod
    async def _next(stream: _Stream) -> str | None:
        response = await stream.read_endless()
        return response.claim.holder if response.HasField("claim") else None
