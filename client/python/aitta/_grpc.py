"""gRPC calls on an HTTP/2 connection, as in gRPC's PROTOCOL-HTTP2.md. Nothing here blocks: a runtime moves the bytes.

The library grpcio is not used, because its threads do not survive a fork: once a process has used it, calls in the
process's children hang.
"""

import base64
import os
import re
import socket
import threading
from collections import deque
from contextlib import suppress
from typing import Any, Protocol
from urllib.parse import unquote

from google.protobuf.message import DecodeError
from google.rpc import code_pb2, error_details_pb2, status_pb2
from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import H2Error, ProtocolError
from h2.settings import SettingCodes, Settings

from ._retries import Failure, now

_PING_INTERVAL = 10.0
_PING_TIMEOUT = 5.0
# How far a node may send ahead of a stream's reader, in bytes.
_STREAM_WINDOW = 2**21
# Large, so that stalled readers never hold up other calls.
_CONNECTION_WINDOW = 2**30
# For each new call, h2 looks at all open ones.
_MAX_CALLS = 256
# A message begins with a compression flag and its length.
_PREFIX = 5
# How much of a GOAWAY's text an error repeats, in bytes.
_MAX_REASON = 512

# For the responses of proxies.
_CODE_BY_HTTP_STATUS = {b"401": "UNAUTHENTICATED", b"403": "PERMISSION_DENIED", b"404": "UNIMPLEMENTED"}


class Signal(Protocol):
    def set(self) -> None: ...


class Transport(Protocol):
    def write(self, data: bytes) -> None:
        """Buffers what it cannot send at once."""

    def abort(self) -> None: ...


class _H2Connection(H2Connection):
    def _receive_goaway_frame(self, frame: Any) -> tuple[list[Any], list[events.Event]]:
        """h2 would reject all further frames, although the calls that the peer has begun go on (RFC 9113, section 6.8)."""
        event = events.ConnectionTerminated()
        event.last_stream_id, event.error_code, event.additional_data = frame.last_stream_id, frame.error_code, frame.additional_data
        return [], [event]


class Call:
    """A call with one request. `changed` is set when it has a new message, or has ended."""

    def __init__(self, request: bytes, changed: Signal) -> None:
        self.changed = changed
        self.has_ended = False
        self.failure: Failure | None = None
        self.stream_id = 0
        self.unsent = memoryview(b"\0" + len(request).to_bytes(4, "big") + request)
        self.messages: deque[bytes] = deque()
        self.unacknowledged = 0
        self._partial = bytearray()

    def receive(self, data: bytes) -> None:
        self._partial += data
        while len(self._partial) >= (end := _PREFIX + int.from_bytes(self._partial[1:_PREFIX], "big")):
            self.messages.append(bytes(self._partial[_PREFIX:end]))
            del self._partial[:end]
            self.changed.set()

    def end(self, failure: Failure | None) -> None:
        self.failure = failure or (Failure("INTERNAL", "the response is incomplete") if self._partial else None)
        self.has_ended = True
        self.changed.set()


class Connection:
    """Thread-safe. `changed` is set when the node has sent its settings, and when the connection is closed.

    draining_because: why the connection takes no more calls, such as the reason in the node's GOAWAY.
    """

    def __init__(self, authority: str, has_tls: bool, changed: Signal) -> None:
        # Reentrant, because a failed write closes the connection.
        self.lock = threading.RLock()
        self.closed_because: str | None = None
        self.draining_because: str | None = None
        self._pid = os.getpid()
        self._process = re.sub("[^!-~]", "?", f"{self._pid}@{socket.gethostname()}").encode()
        self._changed = changed
        self._capacity = 0
        self._calls: dict[int, Call] = {}
        # In the order of their start, so that later uploads cannot keep an earlier one from the connection's window.
        self._uploads: dict[Call, None] = {}
        self._dropped: deque[Call] = deque()
        self._last_received = self._last_used = now()
        self._ping_sent: float | None = None
        self._transport: Transport | None = None
        self._pseudo_headers = [
            (b":method", b"POST"),
            (b":scheme", b"https" if has_tls else b"http"),
            (b":authority", authority.encode()),
        ]
        # The headers are few and fixed, and checking them would cost much of a call's time.
        configuration = H2Configuration(
            validate_outbound_headers=False,
            normalize_outbound_headers=False,
            validate_inbound_headers=False,
            normalize_inbound_headers=False,
        )
        self._h2 = _H2Connection(configuration)
        settings = {SettingCodes.ENABLE_PUSH: 0, SettingCodes.INITIAL_WINDOW_SIZE: _STREAM_WINDOW}
        self._h2.local_settings = Settings(client=True, initial_values=settings)

    def is_inherited(self) -> bool:
        """Whether this process is a fork of the one that has connected. It must touch neither the socket nor the lock."""
        return self._pid != os.getpid()

    def is_open(self) -> bool:
        """False also after a GOAWAY, while the last calls complete."""
        return self.closed_because is None and self.draining_because is None

    def why_no_room(self) -> str:
        return self.closed_because or self.draining_because or "the connection is full"

    def has_room(self) -> bool:
        return self.is_open() and len(self._calls) < self._capacity

    def is_idle(self) -> bool:
        return not self._calls

    def begin(self, transport: Transport) -> None:
        with self.lock:
            self._transport = transport
            self._h2.initiate_connection()
            self._h2.increment_flow_control_window(_CONNECTION_WINDOW)
            self._flush()

    def start(self, call: Call, path: bytes, authorization: bytes | None, timeout: float | None) -> bool:
        """Returns false, and sends nothing, if the connection has no room."""
        headers = [*self._pseudo_headers, (b":path", path), (b"te", b"trailers"), (b"content-type", b"application/grpc")]
        headers.append((b"aitta-process", self._process))
        if timeout is not None:
            # Rounded down, so that the node reports why the time has run out, and so that the header mostly repeats.
            millis = int(min(timeout, 86_400) * 10) * 100 if timeout > 2 else max(1, int(timeout * 1000))
            headers.append((b"grpc-timeout", b"%dm" % millis))
        if authorization:
            headers.append((b"authorization", authorization))
        with self.lock:
            if not self.has_room():
                return False
            try:
                call.stream_id = self._h2.get_next_available_stream_id()
                self._calls[call.stream_id] = call
                self._h2.send_headers(call.stream_id, headers)
                self._upload(call)
                if call.stream_id == H2Connection.HIGHEST_ALLOWED_STREAM_ID:
                    self.draining_because = "the connection has used all its stream ids"
                self._flush()
            except H2Error as error:
                self.close(repr(error))
                return False
            except BaseException:
                # KeyboardInterrupt, say. The state of h2 may no longer match what was sent.
                self.close("a call was interrupted")
                raise
            return True

    def take(self, call: Call) -> bytes:
        """Removes the next message. Only a reader that has caught up lets the node send more."""
        with self.lock:
            message = call.messages.popleft()
            if self._acknowledge(call):
                self._flush()
            return message

    def cancel(self, call: Call) -> None:
        if call.has_ended or self.is_inherited():
            return
        with self.lock:
            self._end(call, Failure("CANCELLED", "the call was cancelled"))
            self._flush()

    def cancel_soon(self, call: Call) -> None:
        """For finalizers, which may run in any thread, and in the middle of any method."""
        self._dropped.append(call)

    def close(self, reason: str) -> None:
        if self.is_inherited():
            return
        with self.lock:
            if self.closed_because is not None:
                return
            # After a GOAWAY, the socket's error says less than the node's reason.
            self.closed_because = reason = self.draining_because or reason
            for call in list(self._calls.values()):
                self._end(call, Failure("UNAVAILABLE", reason))
            self._changed.set()
            if self._transport:
                self._transport.abort()

    def close_if_idle_for(self, seconds: float) -> bool:
        with self.lock:
            if is_due := self.is_idle() and now() >= self._last_used + seconds:
                self.close("the connection is no longer needed")
            return is_due

    def keep_alive(self) -> float:
        """Pings a silent node, and closes the connection if it stays silent. Returns the seconds until the next check."""
        with self.lock:
            if self._ping_sent is None and self.closed_because is None and now() >= self._last_received + _PING_INTERVAL:
                self._ping_sent = now()
                self._h2.ping(bytes(8))
                self._flush()
            if self._ping_sent is None:
                return max(0, self._last_received + _PING_INTERVAL - now())
            if (remaining := self._ping_sent + _PING_TIMEOUT - now()) <= 0:
                self.close("the node does not respond to pings")
            return max(0, remaining)

    def receive(self, data: bytes) -> None:
        with self.lock:
            if self.closed_because is not None:
                return
            self._last_received, self._ping_sent = now(), None
            try:
                received = self._h2.receive_data(data)
                for event in received:
                    self._handle(event)
                if self.closed_because is None:
                    self._resume_flow(received)
            except (H2Error, ValueError, DecodeError) as error:
                self.close(f"the response is not gRPC: {error!r}")
            while self._dropped:
                self.cancel(self._dropped.popleft())
            self._flush()

    def _resume_flow(self, received: list[events.Event]) -> None:
        """Runs after all events, because h2 is ahead of them: a later event may have closed the stream of an earlier one."""
        for event in received:
            if isinstance(event, events.DataReceived) and (call := self._calls.get(event.stream_id)):
                self._acknowledge(call)
        # h2's count also has the data of cancelled calls, for which there are no events (RFC 9113, section 6.9).
        if (window := self._h2.inbound_flow_control_window) <= _CONNECTION_WINDOW // 2:
            self._h2.increment_flow_control_window(_CONNECTION_WINDOW - window)
        for call in list(self._uploads):
            self._upload(call)

    def _handle(self, event: events.Event) -> None:
        call = self._calls.get(getattr(event, "stream_id", 0))
        if isinstance(event, events.DataReceived) and call:
            call.unacknowledged += event.flow_controlled_length
            call.receive(event.data)
        elif isinstance(event, (events.ResponseReceived, events.TrailersReceived)) and call:
            headers = dict(event.headers)
            if b"grpc-status" in headers:
                self._end(call, _failure_in(headers))
            elif (status := headers.get(b":status", b"200")) != b"200":
                self._end(call, Failure(_CODE_BY_HTTP_STATUS.get(status, "UNKNOWN"), f"HTTP status {status.decode()}"))
        elif isinstance(event, events.StreamEnded) and call:
            self._end(call, Failure("INTERNAL", "the response has no gRPC status"))
        elif isinstance(event, events.StreamReset) and call:
            was_sent = event.error_code != ErrorCodes.REFUSED_STREAM
            self._end(call, Failure("UNAVAILABLE", f"the call was reset with {event.error_code!r}", was_sent=was_sent))
        elif isinstance(event, events.RemoteSettingsChanged):
            self._capacity = min(_MAX_CALLS, self._h2.remote_settings.max_concurrent_streams)
            self._changed.set()
        elif isinstance(event, events.ConnectionTerminated):
            self.draining_because = reason = _reason_in(event)
            for unread in [call for number, call in self._calls.items() if number > (event.last_stream_id or 0)]:
                self._end(unread, Failure("UNAVAILABLE", reason, was_sent=False))

    def _upload(self, call: Call) -> None:
        self._uploads[call] = None
        # A window is negative if the peer's settings have shrunk it below what was already sent (RFC 9113, section 6.9.2).
        while (size := min(len(call.unsent), self._h2.local_flow_control_window(call.stream_id), self._h2.max_outbound_frame_size)) > 0:
            self._h2.send_data(call.stream_id, bytes(call.unsent[:size]), end_stream=size == len(call.unsent))
            call.unsent = call.unsent[size:]
        if not call.unsent:
            del self._uploads[call]

    def _acknowledge(self, call: Call) -> bool:
        is_due = call.unacknowledged >= _STREAM_WINDOW // 2 and not call.messages and not call.has_ended
        if is_due:
            self._h2.increment_flow_control_window(call.unacknowledged, call.stream_id)
            call.unacknowledged = 0
        return is_due

    def _end(self, call: Call, failure: Failure | None) -> None:
        if self._calls.pop(call.stream_id, None):
            self._uploads.pop(call, None)
            self._last_used = now()
            call.end(failure)
            # h2 raises this if the node has already closed the stream, or the connection.
            with suppress(ProtocolError):
                self._h2.reset_stream(call.stream_id, ErrorCodes.CANCEL)

    def _flush(self) -> None:
        if self._transport and self.closed_because is None and (data := self._h2.data_to_send()):
            self._transport.write(data)
        if self.draining_because and self.is_idle():
            self.close(self.draining_because)


def _reason_in(goaway: events.ConnectionTerminated) -> str:
    reason = "the node has closed the connection"
    if goaway.error_code:
        reason += " with " + next((code.name for code in ErrorCodes if code == goaway.error_code), f"the error {goaway.error_code}")
    # The debug data can be any bytes.
    text = "".join(filter(str.isprintable, (goaway.additional_data or b"")[:_MAX_REASON].decode(errors="replace")))
    return f"{reason}: {text}" if text else reason


def _failure_in(trailers: dict[bytes, bytes]) -> Failure | None:
    if (code := int(trailers[b"grpc-status"])) == code_pb2.OK:
        return None
    info = error_details_pb2.ErrorInfo()
    for detail in status_pb2.Status.FromString(base64.b64decode(trailers.get(b"grpc-status-details-bin", b"") + b"==")).details:
        detail.Unpack(info)
    name = code_pb2.Code.Name(code) if code in code_pb2.Code.values() else "UNKNOWN"
    return Failure(name, unquote(trailers.get(b"grpc-message", b"")), info.reason, info.metadata)
