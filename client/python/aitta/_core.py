"""What the blocking and the asyncio client share: channel settings, encodings, errors and the state of streams."""

import ipaddress
import math
import random
import socket
import time
from collections import Counter
from collections.abc import Iterable, Sequence
from importlib import resources
from typing import Any

import grpc
from google.protobuf import message_factory
from google.rpc import error_details_pb2, status_pb2

from . import errors
from .v1 import kv_pb2, lock_pb2
from .v1.redis_pb2 import RedisReply

Data = str | bytes | bytearray | memoryview

KV = kv_pb2.DESCRIPTOR.services_by_name["Kv"]
LOCKING = lock_pb2.DESCRIPTOR.services_by_name["Locking"]

CHANNEL_OPTIONS: list[tuple[str, str | int]] = [
    ("grpc.service_config", resources.files("aitta").joinpath("v1/service-config.json").read_text()),
    ("grpc.service_config_disable_resolution", 1),
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    # Some releases of grpcio apply this timeout to keepalive pings, instead of the one above.
    ("grpc.http2.ping_timeout_ms", 5_000),
    ("grpc.keepalive_permit_without_calls", 1),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.max_reconnect_backoff_ms", 5_000),
    # The nodes limit the size of values. By default, gRPC receives only 4 MiB, and retries only requests of 256 KiB.
    ("grpc.max_receive_message_length", -1),
    ("grpc.per_rpc_retry_buffer_size", 2**31 - 1),
]

# Calls beyond a connection's limit wait without an error. The limit is 1,024 for a node, and often 100 for a proxy.
STREAMS_PER_CHANNEL = 90

_NOT_REJECTED = {"UNAVAILABLE", "RESOURCE_EXHAUSTED", "DEADLINE_EXCEEDED", "CANCELLED", "UNKNOWN", "INTERNAL"}
_REJECTIONS: dict[str, type[errors.RejectedError]] = {
    "NOT_FOUND": errors.NotFoundError,
    "UNAUTHENTICATED": errors.AccessDeniedError,
    "PERMISSION_DENIED": errors.AccessDeniedError,
}


def encode(data: Data) -> bytes:
    if not isinstance(data, Data):
        raise TypeError(f"a key or value must be str or bytes, not {type(data).__name__}")
    return data.encode() if isinstance(data, str) else bytes(data)


def encode_all(keys: Iterable[Data]) -> list[bytes]:
    if isinstance(keys, Data):
        raise TypeError("give a list of keys, not a single key")
    return [encode(key) for key in keys]


def millis(seconds: float) -> int:
    """Rounds up, because a time to live of 0 means that the key never expires."""
    return math.ceil(seconds * 1000)


def optional_millis(seconds: float | None) -> int | None:
    return None if seconds is None else millis(seconds)


def split_endpoints(endpoints: str | Sequence[str]) -> list[tuple[str, int]]:
    result = []
    for endpoint in endpoints.split(",") if isinstance(endpoints, str) else endpoints:
        host, _, port = endpoint.strip().rpartition(":")
        if not host or not port.isdigit():
            raise ValueError(f"the endpoint {endpoint!r} is not HOST:PORT")
        result.append((host, int(port)))
    if not result:
        raise ValueError("give at least one endpoint")
    return result


def confine_to_loopback(endpoints: list[tuple[str, int]]) -> list[tuple[str, str | int]]:
    """The channel options for a token without TLS. No name is resolved, because its address could change later."""
    for host, port in endpoints:
        try:
            is_loopback = host.lower() == "localhost" or ipaddress.ip_address(host.strip("[]")).is_loopback
        except ValueError:
            is_loopback = False
        if not is_loopback:
            raise ValueError(
                f"the token would be sent to {host}:{port} without TLS; set tls,"
                " or allow_plaintext_credentials=True if nobody else can read this network"
            )
    return [("grpc.enable_http_proxy", 0)]


def target(endpoints: list[tuple[str, int]]) -> str:
    """A gRPC target is one DNS name or a list of addresses of one family, so several names are resolved here."""
    if len(endpoints) == 1:
        return "dns:///{}:{}".format(*endpoints[0])
    failures = []
    for family, scheme, form in (socket.AF_INET, "ipv4:", "{}:{}"), (socket.AF_INET6, "ipv6:", "[{}]:{}"):
        addresses = []
        for host, port in endpoints:
            try:
                found = socket.getaddrinfo(host.strip("[]"), port, family, socket.SOCK_STREAM)
                addresses += [form.format(*entry[4]) for entry in found]
            except socket.gaierror as failure:
                # The name of a stopped container does not resolve. The other nodes suffice.
                failures.append(f"{host}: {failure}")
        if addresses:
            return scheme + ",".join(addresses)
    raise errors.UnavailableError("no endpoint can be resolved: " + "; ".join(failures))


def methods(channel: Any, service: Any) -> dict[str, Any]:
    """What a generated stub has: a callable for each method, by its name."""
    return {
        method.name: (channel.unary_stream if method.server_streaming else channel.unary_unary)(
            f"/{service.full_name}/{method.name}",
            request_serializer=message_factory.GetMessageClass(method.input_type).SerializeToString,
            response_deserializer=message_factory.GetMessageClass(method.output_type).FromString,
        )
        for method in service.methods
        if not method.client_streaming
    }


def error_of(failure: grpc.RpcError, request_id: str = "", is_repeated: bool = False) -> errors.AittaError:
    """Classifies a failed call by its status code, as kv.proto describes. Only a write has a `request_id`.

    is_repeated: whether the application repeats a write, whose earlier call may have been applied.
    """
    info = error_details_pb2.ErrorInfo()
    for name, value in failure.trailing_metadata() or ():
        if name == "grpc-status-details-bin":
            for detail in status_pb2.Status.FromString(value).details:
                detail.Unpack(info)
    code = failure.code().name
    message = f"{info.reason or code}: {failure.details()}"
    if code not in _NOT_REJECTED and (not is_repeated or "final" in info.metadata):
        return _REJECTIONS.get(code, errors.RejectedError)(message, info.reason, info.metadata)
    if not request_id:
        return errors.UnavailableError(message, info.reason, info.metadata)
    unknown = errors.OutcomeUnknownError(message, info.reason, info.metadata)
    unknown.request_id = request_id
    return unknown


def batch_results(items: Sequence[Any], results: list[Any]) -> list[Any]:
    """Returns the results, unless an item of the response has an error."""
    failed = [index for index, item in enumerate(items) if item.HasField("error")]
    if not failed:
        return results
    for index in failed:
        error = items[index].error
        kind: type[errors.AittaError] = {
            error.KIND_REJECTED: errors.RejectedError,
            error.KIND_UNAVAILABLE: errors.UnavailableError,
        }.get(error.kind, errors.OutcomeUnknownError)
        results[index] = kind(f"{error.reason}: {error.message}", error.reason, error.metadata)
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
        return reply.text.decode()
    if kind == RedisReply.BULK:
        return reply.text
    if kind == RedisReply.VERBATIM:
        return reply.text.partition(b":")[2]
    elements = [redis_value(element, nested=True) for element in reply.elements]
    if kind in (RedisReply.ARRAY, RedisReply.SET):
        return elements
    pairs = list(zip(elements[::2], elements[1::2]))
    return pairs if kind == RedisReply.PAIRS else dict(pairs)


class Backoff:
    """The pauses between the attempts of a call that gRPC does not retry, for `limit` seconds from the first failure."""

    def __init__(self, limit: float) -> None:
        self._limit = limit
        self.reset()

    def reset(self) -> None:
        self._deadline: float | None = None
        self._pause = 0.05

    def pause_after(self, error: errors.AittaError) -> float:
        """Raises the error if a retry cannot help, or if the time is over."""
        now = time.monotonic()
        if self._deadline is None:
            self._deadline = now + self._limit
        if not isinstance(error, errors.UnavailableError) or now >= self._deadline:
            raise error
        self._pause = min(2 * self._pause, 1.0)
        return min(self._pause * random.uniform(0.5, 1), self._deadline - now)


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
