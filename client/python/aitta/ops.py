"""The compares and operations of `Table.transaction`. Ranges are given as in `Table.scan`."""

from ._arguments import Attachable, Data, encode, flag, integer, keeps_lease, key_range, lease_id, millis, time_to_live
from .v1.kv_pb2 import Compare, Condition, RangeCondition
from .v1.kv_pb2 import TransactionOperation as Operation


def exists(key: Data) -> Compare:
    return Compare(key=encode(key), condition=Condition(exists=True))


def absent(key: Data) -> Compare:
    return Compare(key=encode(key), condition=Condition(exists=False))


def has_value(key: Data, value: Data) -> Compare:
    return Compare(key=encode(key), condition=Condition(value=encode(value)))


def has_version(key: Data, version: int) -> Compare:
    return Compare(key=encode(key), condition=Condition(version=integer("version", version)))


def empty(*, prefix: Data = b"", tag: Data | None = None, start: Data = b"", end: Data | None = None) -> Compare:
    return Compare(range_condition=RangeCondition(range=key_range(prefix, tag, start, end), empty=True))


def not_empty(*, prefix: Data = b"", tag: Data | None = None, start: Data = b"", end: Data | None = None) -> Compare:
    return Compare(range_condition=RangeCondition(range=key_range(prefix, tag, start, end), empty=False))


def get(key: Data) -> Operation:
    return Operation(get=Operation.Get(key=encode(key)))


def set(key: Data, value: Data, *, ttl: float | None = None, lease: Attachable | str | None = None, keep_lease: bool = False) -> Operation:
    write = Operation.Set(key=encode(key), value=encode(value), time_to_live_millis=time_to_live(ttl))
    write.lease, write.keep_lease = lease_id(lease), keeps_lease(keep_lease, lease)
    return Operation(set=write)


def delete(key: Data) -> Operation:
    return Operation(delete=Operation.Delete(key=encode(key)))


def append(key: Data, value: Data) -> Operation:
    return Operation(append=Operation.Append(key=encode(key), value=encode(value)))


def increment(key: Data, amount: int = 1) -> Operation:
    return Operation(increment=Operation.Increment(key=encode(key), amount=integer("amount", amount)))


def expire(key: Data, ttl: float) -> Operation:
    return Operation(expire=Operation.Expire(key=encode(key), time_to_live_millis=millis("ttl", ttl)))


def persist(key: Data) -> Operation:
    return Operation(persist=Operation.Persist(key=encode(key)))


def scan(
    *,
    prefix: Data = b"",
    tag: Data | None = None,
    start: Data = b"",
    end: Data | None = None,
    reverse: bool = False,
    keys_only: bool = False,
    limit: int | None = None,
) -> Operation:
    """Its result has the `entries` in key order, and `has_more` if the range has keys beyond the limit."""
    return Operation(
        scan=Operation.Scan(
            range=key_range(prefix, tag, start, end),
            reverse=flag("reverse", reverse),
            keys_only=flag("keys_only", keys_only),
            limit=0 if limit is None else integer("limit", limit, 1),
        )
    )


def count(*, prefix: Data = b"", tag: Data | None = None, start: Data = b"", end: Data | None = None) -> Operation:
    """Its result has the exact `count`."""
    return Operation(count=Operation.Count(range=key_range(prefix, tag, start, end)))


def delete_range(*, prefix: Data = b"", tag: Data | None = None, start: Data = b"", end: Data | None = None) -> Operation:
    return Operation(delete_range=Operation.DeleteRange(range=key_range(prefix, tag, start, end)))
