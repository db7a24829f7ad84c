"""Converts responses to results."""

from collections import Counter
from collections.abc import Hashable, Sequence
from typing import Any

from . import errors
from .v1 import kv_pb2
from .v1.redis_pb2 import RedisReply


def batch_results(items: Sequence[Any], results: list[Any], request_id: str = "", is_repeated: bool = False) -> list[Any]:
    """Returns the results, unless an item of the response has an error. For `is_repeated`, see `Failure.of_write`."""
    failed = [index for index, item in enumerate(items) if item.HasField("error")]
    if not failed:
        return results
    for index in failed:
        error = items[index].error
        kind: type[errors.AittaError] = {
            error.KIND_REJECTED: errors.RejectedError,
            error.KIND_UNAVAILABLE: errors.UnavailableError,
        }.get(error.kind, errors.OutcomeUnknownError)
        if is_repeated and "final" not in error.metadata:
            kind = errors.OutcomeUnknownError
        results[index] = kind(f"{error.reason}: {error.message}", error.reason, error.metadata)
        if kind is errors.OutcomeUnknownError:
            results[index].request_id = request_id
    first = results[failed[0]]
    batch = errors.BatchError(f"{len(failed)} of {len(items)} keys have failed, the first with {first}", first.reason)
    batch.results = results
    raise batch


def redis_value(reply: RedisReply, nested: bool = False) -> Any:
    kind = reply.kind
    if kind == RedisReply.ERROR:
        error = errors.RedisError(reply.text.decode(errors="replace"), reply.reason)
        if nested:
            return error
        raise error
    if kind in (RedisReply.NIL, RedisReply.NIL_ARRAY):
        return None
    if kind == RedisReply.INTEGER:
        return reply.integer
    if kind == RedisReply.BOOLEAN:
        return bool(reply.integer)
    if kind == RedisReply.DOUBLE:
        return float(reply.text)
    if kind == RedisReply.BIG_NUMBER:
        return int(reply.text)
    if kind == RedisReply.STATUS:
        return reply.text.decode(errors="surrogateescape")
    if kind == RedisReply.BULK:
        return reply.text
    if kind == RedisReply.VERBATIM:
        return reply.text.partition(b":")[2]
    elements = [redis_value(element, nested=True) for element in reply.elements]
    if kind in (RedisReply.ARRAY, RedisReply.SET):
        return elements
    names = elements[::2]
    pairs = list(zip(names, elements[1::2], strict=True))
    # A script can return names that no dict can hold, or that Python takes for equal, such as 1 and True.
    fits_dict = all(isinstance(name, Hashable) for name in names) and len(set(names)) == len(names)
    return dict(pairs) if fits_dict and kind != RedisReply.PAIRS else pairs


class Duplicates:
    """Recognizes the events that a resumed watch sends again.

    A partition's events come in the order of their log index. One log entry can have many events, even for one key, and
    a stream can break between them. So the events of each partition's last entry are counted by key.
    """

    def __init__(self) -> None:
        # By partition: the last index, its delivered events, and its events in the current stream.
        self._last: dict[int, tuple[int, Counter[bytes], Counter[bytes]]] = {}

    def begin_stream(self) -> None:
        for _, _, received in self._last.values():
            received.clear()

    def admit(self, event: kv_pb2.Event) -> bool:
        """Records the event, and returns whether it is new."""
        if event.kind in (event.KIND_LISTED, event.KIND_END_OF_LISTING):
            # It has no position, and is never sent again, because each response of a listing has a token.
            return True
        if event.partition not in self._last or event.index > self._last[event.partition][0]:
            self._last[event.partition] = (event.index, Counter(), Counter())
        index, delivered, received = self._last[event.partition]
        if event.index < index:
            return False
        received[event.key] += 1
        if received[event.key] <= delivered[event.key]:
            return False
        delivered[event.key] += 1
        return True
