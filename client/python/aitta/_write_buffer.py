"""The writes of a transaction's function before its commit."""

from __future__ import annotations

import re

from . import ops
from ._routes import hash_tag
from .errors import RejectedError
from .v1 import kv_pb2 as kv


def _contains(keys: kv.KeyRange, key: bytes) -> bool:
    is_between = keys.start <= key and (not keys.end or key < keys.end)
    return is_between and key.startswith(keys.prefix) and (not keys.tag or keys.tag == hash_tag(key))


def incremented(found: kv.GetResponse | None, amount: int) -> kv.GetResponse:
    """What a read of the key returns after an increment."""
    if found and not re.fullmatch(rb"0|-?[1-9][0-9]{0,18}", found.value):
        raise RejectedError("NOT_A_NUMBER: the transaction increments a value that is not an integer", "NOT_A_NUMBER")
    result = kv.GetResponse()
    result.CopyFrom(found or kv.GetResponse(found=True))
    result.value, result.version = b"%d" % (int(result.value or 0) + amount), 0
    return result


class WriteBuffer:
    """Invariant: the increment of a key is newer than its write, and that is newer than all deletions of ranges with the key.

    increments: `covers` and `entry` know nothing of them, because their results can depend on what is stored.
    leases: the keys that reads have shown with a lease, and the ids of those leases.
    """

    def __init__(self) -> None:
        self.increments: dict[bytes, kv.TransactionOperation] = {}
        self.leases: dict[bytes, str] = {}
        self._deleted_ranges: list[kv.TransactionOperation] = []
        self._keys: dict[bytes, kv.TransactionOperation] = {}

    def write(self, key: bytes, set_or_delete: kv.TransactionOperation) -> None:
        if set_or_delete.set.keep_lease and self.covers(key):
            # The lease to keep is the one that the earlier write has left. A deletion leaves none.
            earlier = self._keys.get(key, kv.TransactionOperation()).set
            set_or_delete.set.lease, set_or_delete.set.keep_lease = earlier.lease, earlier.keep_lease
        self._keys[key] = set_or_delete
        self.increments.pop(key, None)

    def increment(self, key: bytes, amount: int) -> None:
        self.increments[key] = ops.increment(key, amount + self.increments.get(key, kv.TransactionOperation()).increment.amount)

    def delete_range(self, deletion: kv.TransactionOperation) -> None:
        for writes in self._keys, self.increments:
            for key in [key for key in writes if _contains(deletion.delete_range.range, key)]:
                del writes[key]
        self._deleted_ranges.append(deletion)

    def operations(self) -> list[kv.TransactionOperation]:
        return [*self._deleted_ranges, *self._keys.values(), *self.increments.values()]

    def within(self, keys: kv.KeyRange) -> WriteBuffer:
        """A copy that has the same effect on this range."""
        part = WriteBuffer()
        part.leases, part._deleted_ranges = self.leases, list(self._deleted_ranges)
        part._keys = {key: write for key, write in self._keys.items() if _contains(keys, key)}
        part.increments = {key: write for key, write in self.increments.items() if _contains(keys, key)}
        return part

    def keeps_lease(self, key: bytes) -> bool:
        """Whether a set that does not mention a lease keeps the key's."""
        return key in self.leases or (key in self._keys and self._keys[key].set.keep_lease)

    def covers(self, key: bytes) -> bool:
        """Whether the key's stored state is replaced or removed."""
        return key in self._keys or any(_contains(deletion.delete_range.range, key) for deletion in self._deleted_ranges)

    def has_deletions(self) -> bool:
        return bool(self._deleted_ranges) or any(write.HasField("delete") for write in self._keys.values())

    def entry(self, key: bytes, keys_only: bool = False) -> kv.ScanEntry | None:
        """None unless the key was set."""
        if (write := self._keys.get(key)) is None or not write.HasField("set"):
            return None
        value = b"" if keys_only else write.set.value
        lease = self.leases.get(key, "") if write.set.keep_lease else write.set.lease
        remaining = write.set.time_to_live_millis or None
        return kv.ScanEntry(key=key, value=value, remaining_millis=remaining, lease=lease, type=kv.VALUE_TYPE_STRING)

    def entries(self, keys_only: bool, reverse: bool) -> list[kv.ScanEntry]:
        return [entry for key in sorted(self._keys, reverse=reverse) if (entry := self.entry(key, keys_only))]
