"""The connections to one node, and the calls on them."""

import logging
import math
import ssl
import threading
from collections.abc import Sequence
from functools import partial
from typing import Any, Literal, get_args

from google.protobuf.message import DecodeError
from google.protobuf.wrappers_pb2 import StringValue

from .. import _aio_runtime as runtime
from .._grpc import Call, Connection
from .._methods import HEALTH_CHECK, Method
from .._network import CONNECT_TIMEOUT, Endpoint, Network
from .._retries import Failure, now

_log = logging.getLogger("aitta")

# Leases have connections of their own, so that a renewal never queues behind large values.
Purpose = Literal["calls", "leases"]

# For each purpose. Further calls go to other nodes, or wait.
_MAX_CONNECTIONS = 64
# The pause after a failed attempt to connect doubles up to this many seconds. See also `Node.connection`.
_MAX_PAUSE = 30.0
# The seconds after which the further connections of a burst are closed.
_MAX_IDLE = 5.0


class Attempt:
    """One gRPC call. A timeout or a cancellation of `receive` loses nothing."""

    def __init__(self, connection: Connection, method: Method, request: Any) -> None:
        self._connection, self._method = connection, method
        self._changed = runtime.Event()
        self._call = Call(request.SerializeToString(), self._changed)

    def start(self, authorization: bytes | None, timeout: float | None) -> None:
        if not self._connection.start(self._call, self._method.path, authorization, timeout):
            raise Failure("UNAVAILABLE", self._connection.why_no_room(), was_sent=False)

    async def receive(self, deadline: float) -> Any:
        """The next response; None at the deadline. Raises Failure, or EOFError if the node has ended the call."""
        call = self._call
        while not self._connection.is_inherited():
            self._changed.clear()
            has_ended = call.has_ended
            if call.messages:
                try:
                    return self._method.response.FromString(self._connection.take(call))
                except DecodeError as error:
                    raise Failure("INTERNAL", f"the response is malformed: {error}") from None
            if has_ended:
                raise call.failure or EOFError()
            # Timers stand still while the machine is suspended, so a deadline is checked each second.
            pause = None if deadline == math.inf else max(0, min(deadline - now(), 1))
            if not await self._changed.wait(pause) and now() >= deadline:
                return None
        raise Failure("UNAVAILABLE", "the call belongs to the process from which this one was forked")

    async def response(self, deadline: float) -> Any:
        """The only response, once the status has confirmed it."""
        response = None
        try:
            while (message := await self.receive(deadline)) is not None:
                response = message
            raise Failure("DEADLINE_EXCEEDED", "no response has arrived in time")
        except EOFError:
            if response is None:
                raise Failure("INTERNAL", "the call has ended without a response") from None
            return response
        finally:
            self.cancel()

    def cancel(self) -> None:
        self._connection.cancel(self._call)

    def __del__(self) -> None:
        # The application has dropped an iterator without closing it.
        if self._call.stream_id and not self._call.has_ended:
            self._connection.cancel_soon(self._call)


class Node:
    """Connects in the background, to the first of its endpoints that works, and again when a connection is full or lost.

    cluster_id: for learned endpoints, which may lead to another cluster, as 127.0.0.1:7400 does at the near end of a tunnel.
        Each connection to them must confirm this id before it carries a request or the token.
    connected: is set whenever an attempt to connect has succeeded.
    """

    def __init__(self, network: Network, endpoints: Sequence[Endpoint], cluster_id: str | None, connected: runtime.Event) -> None:
        self.endpoints, self.cluster_id = endpoints, cluster_id
        self.problem = f"{endpoints[0]} has not responded yet"
        self._network, self._connected = network, connected
        self._connections: dict[Purpose, list[Connection]] = {purpose: [] for purpose in get_args(Purpose)}
        self._connecting = {purpose: threading.Lock() for purpose in self._connections}
        self._failed_at = self._pause = 0.0
        self._is_closed = False

    def connection(self, purpose: Purpose, is_urgent: bool = False) -> Connection | None:
        """One that has room for a call. is_urgent: a call is waiting for any node, so pause for a second at most."""
        for connection in self._connections[purpose]:
            if connection.has_room():
                return connection
        is_due = now() >= self._failed_at + (min(self._pause, 1) if is_urgent else self._pause)
        if is_due and not self._is_closed and self._connecting[purpose].acquire(blocking=False):
            runtime.spawn(partial(self._connect, purpose))
        return None

    def is_connected(self) -> bool:
        return any(connection.is_open() for connection in self._all_connections())

    def prune(self) -> bool:
        """Forgets lost connections, and closes spare ones. Returns whether any was lost."""
        has_lost = False
        for connections in self._connections.values():
            # Calls take the first connection that has room, so the others fall idle.
            for spare in [connection for connection in connections if connection.has_room()][1:]:
                if spare.close_if_idle_for(_MAX_IDLE):
                    connections.remove(spare)
            for lost in [connection for connection in connections if connection.closed_because is not None]:
                connections.remove(lost)
                has_lost = True
        return has_lost

    def is_idle(self) -> bool:
        return all(connection.is_idle() for connection in self._all_connections())

    def end_pause(self) -> None:
        self._pause = 0

    def close(self) -> None:
        self._is_closed = True
        for connection in self._all_connections():
            connection.close("the client has closed the connection")

    def _all_connections(self) -> list[Connection]:
        return [connection for connections in self._connections.values() for connection in connections]

    async def _connect(self, purpose: Purpose) -> None:
        try:
            count = sum(connection.is_open() for connection in self._connections[purpose])
            if count < _MAX_CONNECTIONS and (connection := await self._open_any()):
                self._connections[purpose].append(connection)
                self._pause = 0
                if self._is_closed:
                    self.close()
            else:
                self._failed_at, self._pause = now(), min(2 * self._pause + 0.05, _MAX_PAUSE)
        finally:
            self._connecting[purpose].release()
        if self._pause == 0:
            self._connected.set()

    async def _open_any(self) -> Connection | None:
        problems: dict[Endpoint, str] = {}
        for endpoint in self.endpoints:
            for name in self._network.names(endpoint):
                try:
                    return await self._open(endpoint, name)
                except (OSError, ValueError, Failure) as error:
                    _log.debug("No connection to %s as %s: %s", endpoint, name, error)
                    problems.setdefault(endpoint, f"{endpoint}: {error}")
        self.problem = "; ".join(problems.values())
        return None

    async def _open(self, endpoint: Endpoint, name: str) -> Connection:
        network, settled = self._network, runtime.Event()
        connection = Connection(str(Endpoint(name.encode("idna").decode(), endpoint.port)), network.tls is not None, settled)
        try:
            try:
                await runtime.connect(connection, partial(network.dial, endpoint), network.tls, name)
            except (ssl.SSLEOFError, ConnectionResetError) as error:
                # With TLS, a node cannot give a reason before the handshake.
                raise OSError(f"{error!r} (the node may be at its limit of connections, or not use TLS)") from error
            await settled.wait(CONNECT_TIMEOUT)
            # A node that is at its limit of connections sends its settings and a GOAWAY together. The lock waits for both.
            with connection.lock:
                if connection.draining_because:
                    raise OSError(connection.draining_because)
                if not connection.has_room():
                    advice = "check that this is the gRPC port, and that both sides use TLS or neither"
                    raise OSError(f"{connection.closed_because or 'no response'} ({advice})")
            if self.cluster_id is not None:
                check = Attempt(connection, HEALTH_CHECK, StringValue(value="cluster/" + self.cluster_id))
                check.start(None, CONNECT_TIMEOUT)
                await check.response(now() + CONNECT_TIMEOUT)
        except BaseException:
            connection.close("the connection was not established")
            raise
        return connection
