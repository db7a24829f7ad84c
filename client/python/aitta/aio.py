"""The client for asyncio. It has the classes and methods of the blocking client."""

from ._aio.client import Client
from ._aio.lock import Election, Leaders, Lease
from ._aio.table import Scan, Table
from ._aio.watch import Watch

__all__ = ["Client", "Election", "Leaders", "Lease", "Scan", "Table", "Watch"]
