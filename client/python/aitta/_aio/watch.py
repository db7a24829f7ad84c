"""Watches."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from .._arguments import Data, encode, seconds
from .._results import Duplicates
from .._retries import now
from ..v1 import kv_pb2 as kv
from .cluster import Cluster
from .stream import Stream


@asynccontextmanager
async def watching(cluster: Callable[[], Cluster], request: kv.WatchRequest, key: Data | None, prefix: Data | None) -> AsyncIterator[Watch]:
    if key is None:
        request.prefix = b"" if prefix is None else encode(prefix)
    elif prefix is None:
        request.key = encode(key)
    else:
        raise ValueError("watch either a key or a prefix")
    watch = Watch(cluster, request)
    try:
        await watch._receive()
        yield watch
    finally:
        watch._close()


class Watch:
    """An iterator of changes, for one reader. It resumes after a lost node, and has each change once, in order per key.

    A read that is cancelled or interrupted while it waits loses nothing.
    """

    def __init__(self, cluster: Callable[[], Cluster], request: kv.WatchRequest) -> None:
        self._request = request
        self._stream = Stream(cluster, "Watch", self._resume, request.key if request.HasField("key") else None)
        self._duplicates = Duplicates()
        self._events: deque[kv.Event] = deque()
        self._token_before_events = request.token

    @property
    def token(self) -> bytes:
        """The position after the delivered changes. A new watch that begins there may repeat a few of them."""
        return self._token_before_events if self._events else self._request.token

    async def poll(self, timeout: float) -> kv.Event | None:
        """The next change. None if there is none within `timeout` seconds, or if the watch's block has ended."""
        deadline = now() + seconds("timeout", timeout)
        while not self._events and await self._receive(deadline):
            pass
        return self._events.popleft() if self._events and not self._stream.is_closed else None

    def __aiter__(self) -> Watch:
        return self

    async def __anext__(self) -> kv.Event:
        if (event := await self.poll(math.inf)) is None:
            raise StopAsyncIteration
        return event

    def _resume(self) -> kv.WatchRequest:
        self._duplicates.begin_stream()
        return self._request

    async def _receive(self, deadline: float = math.inf) -> bool:
        if (response := await self._stream.read(deadline)) is None:
            return False
        self._token_before_events = self._request.token
        self._events.extend(event for event in response.events if self._duplicates.admit(event))
        self._request.token = response.token or self._request.token
        return True

    def _close(self) -> None:
        self._stream.close()
