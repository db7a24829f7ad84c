"""The client of Aitta. Start with `Client`, or with `aitta.aio.Client` for asyncio.

Keys and values are `bytes`, or `str` for UTF-8. Times are in seconds. Results are the messages of kv.proto.
"""

from . import ops
from ._events import affects
from ._sync.client import Client
from ._sync.lease import KeyLease
from ._sync.lock import Election, Leaders, Lease
from ._sync.mirror import Mirror
from ._sync.reader import Scan
from ._sync.registration import Registration
from ._sync.snapshot import Snapshot
from ._sync.table import Table
from ._sync.transaction import TransactionContext
from ._sync.watch import Watch
from .errors import (
    AccessDeniedError,
    AittaError,
    BatchError,
    ClosedError,
    ConflictError,
    LockLostError,
    LockTimeoutError,
    NotFoundError,
    OutcomeUnknownError,
    RedisError,
    RejectedError,
    UnavailableError,
)
from .v1.admin_pb2 import TableOptions
from .v1.kv_pb2 import Condition, Event

__all__ = [
    "AccessDeniedError",
    "AittaError",
    "BatchError",
    "Client",
    "ClosedError",
    "Condition",
    "ConflictError",
    "Election",
    "Event",
    "KeyLease",
    "Leaders",
    "Lease",
    "LockLostError",
    "LockTimeoutError",
    "Mirror",
    "NotFoundError",
    "OutcomeUnknownError",
    "RedisError",
    "Registration",
    "RejectedError",
    "Scan",
    "Snapshot",
    "Table",
    "TableOptions",
    "TransactionContext",
    "UnavailableError",
    "Watch",
    "affects",
    "ops",
]
