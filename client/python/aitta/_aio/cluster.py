"""Sends requests to the cluster, repeats them, and follows the cluster's topology."""

import logging
import math
import os
import secrets
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from .. import _aio_runtime as runtime
from .._methods import METHODS
from .._network import CONNECT_TIMEOUT, Network
from .._retries import Backoff, Failure, now
from .._routes import Positions
from ..errors import ClosedError
from ..v1.admin_pb2 import GetTopologyRequest
from .node import Attempt, Node, Purpose
from .nodes import Nodes
from .renewer import Renewer

_log = logging.getLogger("aitta")

# The seconds between two fetches of the topology: while there are signs of a change, and without any.
_MIN_REFRESH = 1.0
_MAX_REFRESH = 30.0
# The nodes remember a request id for 10 minutes. A write is repeated only well within that time.
_REPEAT_WRITES_FOR = 300.0
_LEASE_METHODS = {"Renew", "RenewAll", "Release", "GrantLease", "KeepAlive", "RevokeLease"}


@dataclass
class Write:
    """A request that changes something. Without a `request_id`, it is repeated only if it cannot have happened.

    is_repeated: whether an earlier attempt may have been applied. `Cluster.call` keeps it up to date.
    """

    request_id: str = ""
    is_repeated: bool = False


class Cluster:
    """The connections of a client in one process, and for asyncio in one event loop.

    is_wanted: false once the client was closed elsewhere, or garbage collected.
    """

    def __init__(self, network: Network, timeout: float, positions: Positions, is_wanted: Callable[[], bool]) -> None:
        self.timeout, self.positions = timeout, positions
        self.nodes = Nodes(network)
        # For each lease, the function that ends it.
        self.leases: set[Callable[[], Awaitable[None]]] = set()
        self.renewer = Renewer(self)
        self.closed = runtime.Event()
        # Begins the ids of all claims, so that the nodes can skip all waiters of a frozen process at once.
        self.claim_prefix = secrets.token_hex(8) + "_"
        self._network, self._is_wanted = network, is_wanted
        self._pid = os.getpid()
        self._is_stale = True
        self._calls: set[object] = set()

    def is_inherited(self) -> bool:
        return self._pid != os.getpid()

    def check_open(self) -> None:
        if self.closed.is_set() or self.is_inherited():
            raise ClosedError("the client is closed", "CLIENT_CLOSED")

    async def close(self) -> None:
        deadline = now() + self.timeout
        try:
            for end in list(self.leases):
                # While no node responds, each of thousands of leases would wait for its own timeout. The rest expire.
                if now() < deadline:
                    await end()
        finally:
            self.closed.set()
            self.nodes.close()

    async def start(
        self, method: str, request: Any, key: bytes | None, tried: set[Node], last_start: float, deadline: float | None
    ) -> Attempt:
        """Waits for a connection until `last_start`. A stream has no deadline."""
        nodes, authorization = self.nodes, self._network.authorization()
        primary = None if key is None else nodes.routes.primary(request.table, key)
        purpose: Purpose = "leases" if method in _LEASE_METHODS else "calls"
        self.check_open()
        while not (choice := nodes.choose(purpose, primary, tried)):
            if now() >= last_start:
                raise Failure("UNAVAILABLE", "no node can be reached: " + nodes.problems(), was_sent=False)
            await nodes.connected.wait(min(last_start - now(), 0.1))
            nodes.connected.clear()
            self.check_open()
        node, connection = choice
        if node in tried:
            tried.clear()
        tried.add(node)
        attempt = Attempt(connection, METHODS[method], request)
        attempt.start(authorization, None if deadline is None else deadline - now())
        return attempt

    async def call(
        self,
        method: str,
        request: Any,
        key: bytes | None = None,
        write: Write | None = None,
        *,
        limit: float | None = None,
        attempt_limit: float = math.inf,
        before_attempt: Callable[[], None] | None = None,
    ) -> Any:
        """Makes attempts for `limit` seconds, by default the client's timeout. The first goes to the primary of the key."""
        self._calls.add(call := object())
        try:
            return await self._repeat(method, request, key, write, self.timeout if limit is None else limit, attempt_limit, before_attempt)
        finally:
            self._calls.remove(call)

    async def _repeat(
        self,
        method: str,
        request: Any,
        key: bytes | None,
        write: Write | None,
        limit: float,
        attempt_limit: float,
        before_attempt: Callable[[], None] | None,
    ) -> Any:
        begun = now()
        last_start = begun + (min(limit, _REPEAT_WRITES_FOR) if write else limit)
        backoff, tried = Backoff(limit), set[Node]()
        reported = None
        while True:
            deadline = min(begun + limit, now() + attempt_limit)
            try:
                if before_attempt:
                    before_attempt()
                attempt = await self.start(method, request, key, tried, min(deadline, last_start), deadline)
                return await attempt.response(deadline)
            except Failure as error:
                failure = error
            self.check_open()
            # An attempt that has only run out of time says less than the one before it.
            reported = reported if reported and failure.code == "DEADLINE_EXCEEDED" and not failure.reason else failure
            may_have_happened = failure.was_sent
            if write and not write.request_id:
                # For such a write, a node reports an unknown outcome with another status.
                may_have_happened &= not (failure.reason and failure.code == "UNAVAILABLE")
            may_repeat = failure.is_transient and not (write and not write.request_id and may_have_happened)
            # A lease is worth another attempt even after a node's internal error.
            may_repeat |= method in _LEASE_METHODS and not failure.is_rejection
            self._is_stale = self._is_stale or failure.is_transient
            if may_repeat:
                await self.closed.wait(min(backoff.next_pause() or 0, last_start - now()))
            if not may_repeat or now() >= last_start:
                raise reported.of_write(write.request_id, write.is_repeated) if write else reported.of_read()
            if write:
                write.is_repeated |= may_have_happened

    def notice(self, epoch: int) -> None:
        if epoch > self.nodes.routes.epoch:
            self._is_stale = True

    async def follow(self) -> None:
        """Runs in the background until the client is closed, or its event loop ends."""
        due = 0.0
        try:
            while self._is_wanted() and not self.closed.is_set() and not self.is_inherited():
                if self.nodes.prune() or self._is_stale or now() >= due:
                    self._is_stale, due = False, now() + _MAX_REFRESH
                    await self._refresh()
                if self.leases:
                    # If a node freezes, the next attempt at a renewal needs another one at once.
                    self.nodes.connect("leases")
                await self.closed.wait(_MIN_REFRESH)
        finally:
            if not self.is_inherited():
                try:
                    await self._await_cleanups()
                finally:
                    await self.close()

    async def _await_cleanups(self) -> None:
        """The end of an event loop cancels all tasks at once, and their `finally` blocks may still make calls."""
        deadline, pause = now() + self.timeout, 0.0
        while self._is_wanted() and not await self.closed.wait(pause) and self._calls and now() < deadline:
            pause = 0.01

    async def _refresh(self) -> None:
        try:
            topology = await self.call("GetTopology", GetTopologyRequest(), limit=CONNECT_TIMEOUT)
            if self.nodes.learn(topology):
                self.positions.forget_others_than(topology)
            else:
                self._is_stale = True
        except Exception as error:
            # Also an error of the application's token function. Calls report theirs, and use the nodes that are known.
            _log.debug("The topology was not refreshed: %r", error)
