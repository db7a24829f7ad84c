"""What the package _aio needs from asyncio. _sync_runtime.py has the same names for threads."""

import asyncio
import os
import socket
import ssl
import threading
from collections.abc import Callable, Coroutine, Hashable
from concurrent.futures import Future
from typing import Any, cast

from ._grpc import Connection
from ._network import CONNECT_TIMEOUT

# For how long a cancelled task waits for its locks to be released, in seconds. The release goes on afterwards.
_GRACE_PERIOD = 1.0

# The event loop has only weak references to tasks.
_tasks: set["asyncio.Task[None]"] = set()


class Event(asyncio.Event):
    """An asyncio.Event whose wait takes a timeout, as that of threading.Event does."""

    def __init__(self) -> None:
        super().__init__()
        self._futures: set[asyncio.Future[bool]] = set()

    def set(self) -> None:
        super().set()
        for future in self._futures:
            _resolve(future, True)

    async def wait(self, timeout: float | None = None) -> bool:  # type: ignore[override]  # asyncio always returns True
        if self.is_set():
            return True
        loop = asyncio.get_running_loop()
        future: asyncio.Future[bool] = loop.create_future()
        timer = None if timeout is None else loop.call_later(timeout, _resolve, future, False)
        self._futures.add(future)
        try:
            return await future
        finally:
            self._futures.remove(future)
            if timer:
                timer.cancel()


def _resolve(future: "asyncio.Future[bool]", result: bool) -> None:
    if not future.done():
        future.set_result(result)


def scope() -> Hashable:
    """Connections can be used only in the process and the event loop that have opened them."""
    return os.getpid(), asyncio.get_running_loop()


def spawn(function: Callable[[], Coroutine[Any, Any, None]]) -> "asyncio.Task[None]":
    task = asyncio.create_task(function())
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


async def shielded(function: Callable[[], Coroutine[Any, Any, None]]) -> None:
    """Runs a cleanup to its end, even if the caller is cancelled at each await, as anyio and Starlette do it."""
    task, loop = spawn(function), asyncio.get_running_loop()
    try:
        await asyncio.shield(task)
    except asyncio.CancelledError:
        # The cancellation may end the program, and with it the task.
        deadline = loop.time() + _GRACE_PERIOD
        while not task.done() and loop.time() < deadline:
            try:
                await asyncio.wait([task], timeout=deadline - loop.time())
            except asyncio.CancelledError:
                continue  # The first one is raised below.
        raise


async def connect(connection: Connection, dial: Callable[[], socket.socket], tls: ssl.SSLContext | None, name: str) -> None:
    # In a thread of its own: in the default executor, a slow name server would hold up the application's work, and its exit.
    dialed: Future[socket.socket] = Future()

    def run() -> None:
        if dialed.set_running_or_notify_cancel():
            try:
                dialed.set_result(dial())
            except Exception as error:
                dialed.set_exception(error)

    threading.Thread(target=run, name="aitta", daemon=True).start()
    options: dict[str, Any] = {"ssl": tls, "server_hostname": name, "ssl_handshake_timeout": CONNECT_TIMEOUT} if tls else {}
    plain = await asyncio.wrap_future(dialed)
    await asyncio.get_running_loop().create_connection(lambda: _Protocol(connection), sock=plain, **options)


class _Protocol(asyncio.Protocol):
    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._connection.begin(cast(asyncio.Transport, transport))
        self._keep_alive()

    def _keep_alive(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(self._connection.keep_alive(), self._keep_alive)

    def data_received(self, data: bytes) -> None:
        self._connection.receive(data)

    def connection_lost(self, error: Exception | None) -> None:
        self._timer.cancel()
        self._connection.close(str(error or "the node has closed the connection"))
