"""What the events of a watch do to keys. Nothing here blocks."""

from ._arguments import Data, encode
from ._routes import slot
from .v1.kv_pb2 import Event, WatchResponse


def affects(event: Event, key: Data) -> bool:
    """Whether the event is about the key, or removes a range with it.

    Each partition reports a range deletion for its own slots, so comparing the key with the range's bounds is not enough.
    """
    key = encode(key)
    if event.kind != Event.KIND_RANGE_DELETED:
        return event.key == key
    return event.key <= key and (not event.to or key < event.to) and event.first_slot <= slot(key) <= event.last_slot


class MirroredKeys:
    """The keys that a watch with a listing has reported. Not thread-safe.

    Events take effect only with the next token, which never falls into a partition's part of a transaction. A broken stream
    resumes from that token, so no event is applied twice.

    values: the last complete listing, with the changes since.
    token: empty if the next stream begins a listing.
    """

    def __init__(self) -> None:
        self.values: dict[bytes, bytes] = {}
        self.list_again()

    @property
    def is_listing(self) -> bool:
        return self._listed is not None

    def list_again(self) -> None:
        self.token = b""
        self._listed: dict[bytes, bytes] | None = {}
        self._pending: list[Event] = []

    def resume(self) -> bytes:
        """The token for a new stream."""
        self._pending = []
        return self.token

    def receive(self, response: WatchResponse) -> bool:
        """Returns whether `values` has changed. All events must be of known kinds."""
        self._pending += response.events
        if not response.token:
            return False
        events, self._pending, self.token = self._pending, [], response.token
        return any([self._apply(event) for event in events])

    def _apply(self, event: Event) -> bool:
        if self._listed is not None:
            if event.kind == Event.KIND_LISTED:
                self._listed[event.key] = event.value
                return False
            before, self.values, self._listed = self.values, self._listed, None
            return before != self.values
        if event.kind == Event.KIND_EXPIRY_CHANGED:
            return False
        if event.kind in (Event.KIND_DELETE, Event.KIND_EXPIRED):
            return self.values.pop(event.key, None) is not None
        if event.kind == Event.KIND_RANGE_DELETED:
            first, to = event.key, event.to
            # The bounds are compared here too, because that is far cheaper than a call for each key.
            removed = [key for key in self.values if first <= key and (not to or key < to) and affects(event, key)]
            for key in removed:
                del self.values[key]
            return bool(removed)
        previous = self.values.get(event.key)
        is_patch = event.kind == Event.KIND_PATCHED and not event.is_large_bitmap
        value = self.values[event.key] = _patched(previous or b"", event) if is_patch else event.value
        return value != previous


def _patched(previous: bytes, event: Event) -> bytes:
    value = bytearray(previous.ljust(event.length, b"\0"))
    for patch in event.patches:
        value[patch.offset : patch.offset + len(patch.data)] = patch.data
    return bytes(value)
