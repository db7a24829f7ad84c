"""The client for asyncio. It has the classes and methods of the blocking client."""

from ._aio.client import Client
from ._aio.lease import KeyLease
from ._aio.lock import Election, Leaders, Lease
from ._aio.mirror import Mirror
from ._aio.reader import Scan
from ._aio.registration import Registration
from ._aio.snapshot import Snapshot
from ._aio.table import Table
from ._aio.transaction import TransactionContext
from ._aio.watch import Watch

__all__ = [
    "Client",
    "Election",
    "KeyLease",
    "Leaders",
    "Lease",
    "Mirror",
    "Registration",
    "Scan",
    "Snapshot",
    "Table",
    "TransactionContext",
    "Watch",
]
