"""What a client knows about the cluster's data: the primary of each key, and the log positions that it has seen."""

import binascii
import bisect
import itertools
import os
import threading
from collections.abc import Iterable
from typing import Any

from .v1 import admin_pb2 as admin
from .v1 import kv_pb2 as kv


def hash_tag(key: bytes) -> bytes:
    """Empty if the key has none."""
    tag, brace, _ = key.partition(b"{")[2].partition(b"}")
    return tag if brace else b""


def slot(key: bytes) -> int:
    """As kv.proto defines it."""
    return binascii.crc_hqx(hash_tag(key) or key, 0) % 16384


def routing_key(request: Any) -> bytes | None:
    """The key whose primary should get a request of Kv. A wrong guess costs only a hop between two nodes."""
    if isinstance(request, (kv.MultiGetRequest, kv.MultiDeleteRequest)):
        return next(iter(request.keys), None)
    if isinstance(request, kv.MultiSetRequest):
        return next((entry.key for entry in request.entries), None)
    if isinstance(request, kv.TransactionRequest):
        operations = (part for operation in request.then_operations for _, part in operation.ListFields())
        return next((routing_key(part) for part in itertools.chain(request.compares, operations)), None)
    if isinstance(request, kv.ExecuteRequest):
        words = request.arguments
        return next(iter(words[3:4] if words and words[0].upper().startswith(b"EVAL") else words[1:2]), None)
    if isinstance(request, kv.Compare) and request.HasField("range_condition"):
        return routing_key(request.range_condition)
    if (keys := getattr(request, "range", None)) is not None:
        # As a key, a hash tag has the same slot.
        return keys.tag or hash_tag(keys.prefix) or None
    return getattr(request, "key", None)


class Routes:
    """A topology, indexed for requests. Immutable."""

    def __init__(self, topology: admin.Topology) -> None:
        self.topology, self.cluster_id, self.epoch = topology, topology.cluster_id, topology.epoch
        self.healthy = {
            node.id
            for node in topology.nodes
            if node.state in (admin.NODE_STATE_UP, admin.NODE_STATE_DRAINING) and not node.fault
        }
        self._consistency = {table.name: table.options.default_read_consistency for table in topology.tables}
        # For each table: the partitions' first slots in ascending order, and their primaries.
        self._tables: dict[str, tuple[list[int], list[str]]] = {}
        for partition in sorted(topology.partitions, key=lambda partition: partition.first_slot):
            first_slots, primaries = self._tables.setdefault(partition.table, ([], []))
            first_slots.append(partition.first_slot)
            primaries.append(next((replica.node for replica in partition.replicas if replica.role == admin.ROLE_PRIMARY), ""))

    def primary(self, table: str, key: bytes) -> str | None:
        """The id of the node, if it is known and healthy."""
        if table not in self._tables:
            return None
        first_slots, primaries = self._tables[table]
        node = primaries[bisect.bisect_right(first_slots, slot(key)) - 1]
        return node if node in self.healthy else None

    def may_default_to_session(self, table: str) -> bool:
        return self._consistency.get(table, kv.READ_CONSISTENCY_SESSION) == kv.READ_CONSISTENCY_SESSION


_lock = threading.Lock()


def _renew_lock() -> None:
    """Another thread may have held the lock during the fork."""
    global _lock
    _lock = threading.Lock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_renew_lock)


class Positions:
    """The highest log index that a client has seen in each partition, for session reads. Thread-safe."""

    def __init__(self) -> None:
        self._cluster_id = ""
        # For each table: the epoch of its creation, and the index of each partition.
        self._tables: dict[str, tuple[int, dict[int, int]]] = {}

    def learn(self, table: str, positions: Iterable[kv.Position]) -> None:
        with _lock:
            for position in positions:
                if table not in self._tables or position.table_epoch > self._tables[table][0]:
                    self._tables[table] = position.table_epoch, {}
                epoch, indexes = self._tables[table]
                if position.table_epoch == epoch:
                    indexes[position.partition] = max(position.index, indexes.get(position.partition, 0))

    def of(self, table: str) -> list[kv.Position]:
        with _lock:
            epoch, indexes = self._tables.get(table, (0, {}))
            return [kv.Position(table_epoch=epoch, partition=partition, index=index) for partition, index in indexes.items()]

    def forget_others_than(self, topology: admin.Topology) -> None:
        """Forgets dropped tables, and everything if another cluster has taken the place of the first."""
        names = {table.name for table in topology.tables}
        with _lock:
            if self._cluster_id not in ("", topology.cluster_id):
                self._tables.clear()
            self._cluster_id = topology.cluster_id
            if not topology.filtered:
                self._tables = {name: seen for name, seen in self._tables.items() if name in names or seen[0] > topology.epoch}
