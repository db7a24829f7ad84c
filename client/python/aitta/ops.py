"""The compares and operations of `Table.transaction`."""

from ._arguments import Data, encode, integer, millis, time_to_live
from .v1.kv_pb2 import Compare, Condition
from .v1.kv_pb2 import TransactionOperation as Operation


def exists(key: Data) -> Compare:
    return Compare(key=encode(key), condition=Condition(exists=True))


def absent(key: Data) -> Compare:
    return Compare(key=encode(key), condition=Condition(exists=False))


def has_value(key: Data, value: Data) -> Compare:
    return Compare(key=encode(key), condition=Condition(value=encode(value)))


def has_version(key: Data, version: int) -> Compare:
    return Compare(key=encode(key), condition=Condition(version=integer("version", version)))


def get(key: Data) -> Operation:
    return Operation(get=Operation.Get(key=encode(key)))


def set(key: Data, value: Data, *, ttl: float | None = None) -> Operation:
    return Operation(set=Operation.Set(key=encode(key), value=encode(value), time_to_live_millis=time_to_live(ttl)))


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
