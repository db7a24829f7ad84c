"""The gRPC methods that the client calls."""

from typing import Any, NamedTuple

from google.protobuf import empty_pb2, message_factory

from .v1 import admin_pb2, kv_pb2, lock_pb2


class Method(NamedTuple):
    path: bytes
    response: Any


# By name, which is unique among these services.
METHODS = {
    method.name: Method(f"/{service.full_name}/{method.name}".encode(), message_factory.GetMessageClass(method.output_type))
    for module in (admin_pb2, lock_pb2, kv_pb2)
    for service in module.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}

# Its request is encoded like a StringValue. Only the status of its response matters.
HEALTH_CHECK = Method(b"/grpc.health.v1.Health/Check", empty_pb2.Empty)
