"""Converts arguments to the fields of requests. An argument that would change its meaning on the way is an error."""

import math
import numbers
import operator
from collections.abc import Iterable
from decimal import Decimal
from fractions import Fraction
from typing import Any

from .v1.kv_pb2 import Condition, KeyRange

Data = str | bytes | bytearray | memoryview


def encode(data: Data) -> bytes:
    if not isinstance(data, Data):
        raise TypeError(f"a key or value must be str or bytes, not {type(data).__name__}")
    return data.encode() if isinstance(data, str) else bytes(data)


def encode_all(keys: Iterable[Data]) -> list[bytes]:
    if isinstance(keys, Data):
        raise TypeError("give a list of keys, not a single key")
    return [encode(key) for key in keys]


def text(name: str, value: str) -> str:
    if not isinstance(value, str):
        raise TypeError(f"{name} must be a str, not {type(value).__name__}")
    return value


def flag(name: str, value: bool) -> bool:
    if value not in (True, False):
        raise TypeError(f"{name} must be True or False, not {value!r}")
    return bool(value)


def integer(name: str, value: int, minimum: float = -math.inf) -> int:
    if isinstance(value, bool) or not hasattr(value, "__index__"):
        raise TypeError(f"{name} must be an int, not {type(value).__name__}")
    if value < minimum:
        raise ValueError(f"{name} must be at least {minimum}, not {value}")
    return operator.index(value)


def seconds(name: str, value: float) -> float:
    if isinstance(value, bool) or not isinstance(value, (numbers.Real, Decimal, float, int)):
        raise TypeError(f"{name} must be a number of seconds, not {type(value).__name__}")
    if math.isnan(value):
        raise ValueError(f"{name} must be a number of seconds, not NaN")
    return float(value)


def millis(name: str, value: float) -> int:
    """Rounds up, because 0 means "never" or "no bound". The decimal form keeps 1.1 s from becoming 1,101 ms."""
    if not 0 <= (number := seconds(name, value)) < math.inf:
        raise ValueError(f"{name} must be finite and not negative, but is {value}")
    return math.ceil(Fraction(repr(number)) * 1000)


def time_to_live(ttl: float | None) -> int | None:
    return None if ttl is None else millis("ttl", ttl)


def condition(only_if: Condition | None) -> Condition | None:
    if only_if is not None and not isinstance(only_if, Condition):
        raise TypeError(f"only_if must be an aitta.Condition, not {type(only_if).__name__}")
    if only_if is not None and not only_if.ListFields():
        raise ValueError("only_if is an empty Condition; set exists, version or value")
    return only_if


class Attachable:
    """The base of both clients' KeyLease."""

    id: str


def lease_id(lease: Attachable | str | None) -> str:
    if lease is None:
        return ""
    if not isinstance(lease, (Attachable, str)):
        raise TypeError(f"lease must be a KeyLease from Table.lease, or its id, not {type(lease).__name__}")
    if lease == "":
        raise ValueError("lease is empty; pass None for a key without a lease")
    return lease if isinstance(lease, str) else lease.id


def keeps_lease(keep_lease: bool, lease: Attachable | str | None) -> bool:
    if flag("keep_lease", keep_lease) and lease is not None:
        raise ValueError("give either lease or keep_lease")
    return bool(keep_lease)


def key_range(prefix: Data, tag: Data | None, start: Data, end: Data | None) -> KeyRange:
    def bound(name: str, value: Data | None) -> bytes:
        if value is not None and not encode(value):
            raise ValueError(f"an empty {name} would match all keys; leave {name} out if you mean that")
        return b"" if value is None else encode(value)

    return KeyRange(prefix=encode(prefix), tag=bound("tag", tag), start=encode(start), end=bound("end", end))


def reading(consistency: str | None, max_staleness: float | None) -> dict[str, Any]:
    """The fields that all reads have."""
    level = "unspecified" if consistency is None else text("consistency", consistency).lower()
    if consistency is not None and level not in ("strong", "lease", "session", "eventual"):
        raise ValueError(f"consistency must be 'strong', 'lease', 'session' or 'eventual', not {consistency!r}")
    bound = 0 if max_staleness is None else millis("max_staleness", max_staleness)
    if max_staleness is not None and bound == 0:
        raise ValueError("max_staleness must be above 0; use consistency='strong' for current data, or None for no bound")
    if bound and level == "session":
        raise ValueError("max_staleness bounds only eventual reads")
    return {"consistency": "READ_CONSISTENCY_" + level.upper(), "max_staleness_millis": bound}
