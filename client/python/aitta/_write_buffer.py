"""The writes of a transaction's function before its commit."""

from __future__ import annotations

from ._routes import hash_tag
from .v1 import kv_pb2 as kv


def _contains(keys: kv.KeyRange, key: bytes) -> bool:
    is_between = keys.start <= key and (not keys.end or key < keys.end)
    return is_between and key.startswith(keys.prefix) and (not keys.tag or keys.tag == hash_tag(key))


class WriteBuffer:
    """Invariant: the write of a key is newer than all deletions of ranges that contain the key."""

    def __init__(self) -> None:
        self._deleted_ranges: list[kv.TransactionOperation] = []
        self._keys: dict[bytes, kv.TransactionOperation] = {}

    def write(self, key: bytes, set_or_delete: kv.TransactionOperation) -> None:
        self._keys[key] = set_or_delete

    def delete_range(self, deletion: kv.TransactionOperation) -> None:
        self._keys = {key: write for key, write in self._keys.items() if not _contains(deletion.delete_range.range, key)}
        self._deleted_ranges.append(deletion)

    def operations(self) -> list[kv.TransactionOperation]:
        return [*self._deleted_ranges, *self._keys.values()]

    def within(self, keys: kv.KeyRange) -> WriteBuffer:
        """A copy that has the same effect on this range."""
        part = WriteBuffer()
        part._deleted_ranges = list(self._deleted_ranges)
        part._keys = {key: write for key, write in self._keys.items() if _contains(keys, key)}
        return part

    def covers(self, key: bytes) -> bool:
        """Whether the key's stored state is replaced or removed."""
        return key in self._keys or any(_contains(deletion.delete_range.range, key) for deletion in self._deleted_ranges)

    def has_deletions(self) -> bool:
        return any(not write.HasField("set") for write in self.operations())

    def entry(self, key: bytes, keys_only: bool = False) -> kv.ScanEntry | None:
        """None unless the key was set."""
        if (write := self._keys.get(key)) is None or not write.HasField("set"):
            return None
        value = b"" if keys_only else write.set.value
        return kv.ScanEntry(key=key, value=value, remaining_millis=write.set.time_to_live_millis or None, type=kv.VALUE_TYPE_STRING)

    def entries(self, keys_only: bool, reverse: bool) -> list[kv.ScanEntry]:
        return [entry for key in sorted(self._keys, reverse=reverse) if (entry := self.entry(key, keys_only))]
