"""The names of _aio_runtime.py, for threads. Only the standard library blocks here, so gevent can make greenlets of them."""

import _thread
import os
import selectors
import socket
import ssl
import threading
from collections.abc import Callable, Hashable
from contextlib import suppress

from ._grpc import Connection

Event = threading.Event

_CHUNK = 2**18
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


def scope() -> Hashable:
    return os.getpid()


def spawn(function: Callable[[], None]) -> None:
    # Under gevent, a threading.Thread lives on in a forked child, and prints a KeyError when it ends there.
    _thread.start_new_thread(function, ())


def shielded(function: Callable[[], None]) -> None:
    function()


def connect(connection: Connection, dial: Callable[[], socket.socket], tls: ssl.SSLContext | None, name: str) -> None:
    transport = _Transport(connection, tls.wrap_socket(dial(), server_hostname=name) if tls else dial())
    connection.begin(transport)
    spawn(transport.read)


class _Transport:
    """A socket that never blocks a caller. It is used under the connection's lock, because TLS is not thread-safe.

    Under gevent, a forked child also inherits the greenlets that read and write. They end without touching the socket.
    """

    def __init__(self, connection: Connection, connected: socket.socket) -> None:
        connected.setblocking(False)
        self._connection, self._socket = connection, connected
        self._unsent = bytearray()

    def write(self, data: bytes) -> None:
        is_writer_running = bool(self._unsent)
        self._unsent += data
        if not is_writer_running and not self._send():
            spawn(self._write_the_rest)

    def abort(self) -> None:
        # Wakes the reader, which closes the socket. It fails if the node has reset the connection.
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def read(self) -> None:
        connection = self._connection
        with self._socket, selectors.DefaultSelector() as selector:
            selector.register(self._socket, selectors.EVENT_READ)
            try:
                while connection.closed_because is None:
                    selector.select(connection.keep_alive())
                    if connection.is_inherited():
                        return
                    self._receive()
            finally:
                connection.close("the connection's reader has failed")

    def _receive(self) -> None:
        with self._connection.lock:
            try:
                if data := self._socket.recv(_CHUNK):
                    self._connection.receive(data)
                else:
                    self._connection.close("the node has closed the connection")
            except _WOULD_BLOCK:
                return
            except OSError as error:
                self._connection.close(str(error))

    def _send(self) -> bool:
        """Returns whether nothing is left to send."""
        try:
            while self._unsent and self._connection.closed_because is None:
                del self._unsent[: self._socket.send(self._unsent[:_CHUNK])]
        except _WOULD_BLOCK:
            return False
        except OSError as error:
            self._connection.close(str(error))
        return True

    def _write_the_rest(self) -> None:
        with selectors.DefaultSelector() as selector:
            while not self._connection.is_inherited():
                with self._connection.lock:
                    if self._send():
                        return
                    if not selector.get_map():
                        selector.register(self._socket, selectors.EVENT_WRITE)
                selector.select(1)
