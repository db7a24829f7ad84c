"""Keys that exist for as long as their process runs."""

from __future__ import annotations

import logging
import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from .. import _aio_runtime as runtime
from .._retries import Backoff
from ..errors import ClosedError
from ..v1 import kv_pb2 as kv
from .lease import KeyLease

if TYPE_CHECKING:
    from .table import Table

_log = logging.getLogger("aitta")

# The first and the longest pause between two attempts to register again, in seconds.
_FIRST_PAUSE = 0.1
_LONGEST_PAUSE = 5.0


@asynccontextmanager
async def register(table: Table, terms: kv.GrantLeaseRequest, value: bytes) -> AsyncIterator[Registration]:
    registration = Registration(table, terms, value)
    try:
        await registration._register()
        runtime.spawn(registration._keep_registered)
        yield registration
    finally:
        await registration.aclose()


class Registration:
    """A key that is written again, under a new lease, whenever its lease is lost. Get one from `Table.register`.

    error: why the last attempt to register again has failed; None after a success.
    """

    def __init__(self, table: Table, terms: kv.GrantLeaseRequest, value: bytes) -> None:
        self.error: Exception | None = None
        self._table, self._terms, self._value = table, terms, value
        self._cluster = table._cluster()
        self._closed = runtime.Event()
        # The lease under which the key was last written, and the one that is being tried.
        self._lease: KeyLease | None = None
        self._next: KeyLease | None = None
        self._cluster.leases.add(self.aclose)

    @property
    def registered(self) -> bool:
        """Whether the key was written under a lease that is still held. Another client's write or deletion goes unnoticed."""
        return self._lease is not None and self._lease.held

    async def aclose(self) -> None:
        """Removes the key before the end of the block. If no node can be reached, it vanishes when its lease expires."""
        if not self._cluster.is_inherited():
            self._closed.set()
            await runtime.shielded(self._revoke)

    async def _revoke(self) -> None:
        for lease in self._next, self._lease:
            if lease:
                await lease.revoke()
        self._cluster.leases.discard(self.aclose)

    def _is_open(self) -> bool:
        return not (self._closed.is_set() or self._cluster.closed.is_set() or self._cluster.is_inherited())

    async def _register(self) -> None:
        former, lease = self._lease, KeyLease(self._cluster, self._table.name, self._terms.lease_millis)
        self._next = lease
        try:
            if not self._is_open():
                raise ClosedError("the client is closed", "CLIENT_CLOSED")
            await lease._grant(self._terms)
            await self._table.set(self._terms.beside, self._value, ttl=0, lease=lease)
            self._lease, self.error = lease, None
        finally:
            # The nodes may still have the former lease. It is revoked only now, so that the key does not vanish in between.
            if unused := former if self._lease is lease else lease:
                await unused.revoke()

    async def _keep_registered(self) -> None:
        while self._lease and self._is_open():
            await self._lease.lost.wait()
            backoff = Backoff(math.inf, _FIRST_PAUSE, _LONGEST_PAUSE)
            while not self.registered and not await self._closed.wait(backoff.next_pause()) and self._is_open():
                try:
                    await self._register()
                except Exception as error:  # Also one of the application's token function.
                    self.error = error
                    if self._is_open():
                        _log.warning("The key %r is not registered, and will be tried again: %s", self._terms.beside, error)
