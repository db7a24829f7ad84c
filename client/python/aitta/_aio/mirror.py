"""Mirrors."""

from __future__ import annotations

import math
import threading
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from types import MappingProxyType

from .. import _aio_runtime as runtime
from .._arguments import Data, encode, seconds
from .._events import MirroredKeys
from .._retries import Backoff, now
from ..errors import AittaError, ClosedError, RejectedError, UnavailableError
from ..v1 import kv_pb2 as kv
from .cluster import Cluster
from .stream import Stream

# After these, a watch cannot continue from its token: changes are no longer kept, or the table was dropped or replaced.
_NEEDS_LISTING = {"TOKEN_EXPIRED", "BAD_TOKEN", "TABLE_NOT_FOUND"}
# A listing that takes longer than its snapshot lasts would otherwise keep the caller of `Table.mirror` waiting for ever.
_MAX_FIRST_LISTINGS = 3
_KNOWN_KINDS = set(kv.Event.Kind.values())


@asynccontextmanager
async def mirroring(cluster: Callable[[], Cluster], table: str, prefix: bytes) -> AsyncIterator[Mirror]:
    mirror = Mirror(cluster(), table, prefix)
    try:
        await mirror._open()
        yield mirror
    finally:
        mirror._close()


class Mirror:
    """The keys of a prefix with their values, kept up to date in the background. Get one from `Table.mirror`.

    Iterating yields `state`, at first and after each change, until the block ends. A slow reader skips states.
    A rejection that no new listing overcomes, such as AccessDeniedError, ends the mirror, and all reads then raise it.

    error: None while the mirror follows the table. Otherwise why it does not: no node has responded for the client's timeout,
        the table is missing, or the keys are being listed again. The mirror keeps trying.
    """

    def __init__(self, cluster: Cluster, table: str, prefix: bytes) -> None:
        self.error: AittaError | None = None
        self._cluster, self._table, self._prefix = cluster, table, prefix
        self._stream = self._new_stream()
        self._ended = runtime.Event()
        self._failure: Exception | None = None
        self._is_closed = False
        # Guards the next two.
        self._lock = threading.Lock()
        self._keys = MirroredKeys()
        self._state: Mapping[bytes, bytes] | None = None
        # Is set and replaced at each change, and set at the end.
        self._changed = runtime.Event()

    @property
    def state(self) -> Mapping[bytes, bytes]:
        """All keys, in a mapping that never changes. The first use after a change copies them.

        As in a scan, a collection and a large bitmap have an empty value.
        """
        self._check()
        with self._lock:
            if self._state is None:
                self._state = MappingProxyType(self._keys.values.copy())
            return self._state

    def get(self, key: Data) -> bytes | None:
        """Like `state.get`, without the copy."""
        self._check()
        with self._lock:
            return self._keys.values.get(encode(key))

    async def wait_for_change(self, seen: Mapping[bytes, bytes] | None, timeout: float = math.inf) -> Mapping[bytes, bytes]:
        """Returns `state` as soon as it is newer than `seen`, which is an earlier `state`, or else after `timeout` seconds."""
        deadline = now() + seconds("timeout", timeout)
        while True:
            changed = self._changed
            if (state := self.state) is not seen or now() >= deadline:
                return state
            await changed.wait(min(deadline - now(), threading.TIMEOUT_MAX))

    async def __aiter__(self) -> AsyncIterator[Mapping[bytes, bytes]]:
        state = None
        try:
            while True:
                yield (state := await self.wait_for_change(state))
        except ClosedError:
            if not self._is_closed:
                raise

    def _check(self) -> None:
        if self._cluster.is_inherited():
            raise ClosedError("the mirror belongs to the process from which this one was forked; open one in this process")
        if self._failure:
            # Each raise would add to the traceback.
            raise self._failure.with_traceback(None)

    def _new_stream(self) -> Stream:
        def request() -> kv.WatchRequest:
            return kv.WatchRequest(table=self._table, prefix=self._prefix, list=True, token=self._keys.resume())

        return Stream(lambda: self._cluster, "Watch", request, None)

    async def _open(self) -> None:
        listings = 1
        while self._keys.is_listing:
            try:
                await self._receive()
            except RejectedError as error:
                if error.reason not in _NEEDS_LISTING or not self._keys.token or listings == _MAX_FIRST_LISTINGS:
                    raise
                listings += 1
                self._keys.list_again()
        runtime.spawn(self._follow)

    async def _follow(self) -> None:
        backoff = Backoff(math.inf)
        try:
            while not self._failure:
                try:
                    await self._receive()
                except (RejectedError, UnavailableError) as error:
                    if self.error is None:
                        backoff = Backoff(math.inf)
                    self._recover(error)
                    await self._ended.wait(backoff.next_pause())
        except Exception as error:
            self._end(error)
        finally:
            self._end(ClosedError("the mirror's event loop has ended"))
            self._stream.close()

    async def _receive(self) -> None:
        response: kv.WatchResponse | None = await self._stream.read()
        if response is None:
            return
        if not _KNOWN_KINDS.issuperset(event.kind for event in response.events):
            self._stream.close()
            self._stream = self._new_stream()
            raise RejectedError("the client does not know the kind of an event; upgrade the client", "BAD_TOKEN")
        with self._lock:
            if self._keys.receive(response):
                self._publish()
            if not self._keys.is_listing:
                self.error = None

    def _recover(self, error: AittaError) -> None:
        """Raises an error that ends the mirror."""
        self.error = error
        if isinstance(error, UnavailableError):
            return
        if error.reason not in _NEEDS_LISTING:
            raise error
        with self._lock:
            # With a token, the table may only have been replaced. Its keys then stay until those of the new one are listed.
            if error.reason == "TABLE_NOT_FOUND" and not self._keys.token and self._keys.values:
                self._keys.values.clear()
                self._publish()
            self._keys.list_again()

    def _publish(self) -> None:
        changed, self._changed, self._state = self._changed, runtime.Event(), None
        changed.set()

    def _close(self) -> None:
        self._is_closed = True
        self._end(ClosedError("the mirror is closed"))
        self._stream.close()

    def _end(self, failure: Exception) -> None:
        if self._cluster.is_inherited():
            return
        with self._lock:
            self._failure = self._failure or failure
            self._ended.set()
            self._changed.set()
