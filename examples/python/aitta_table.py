"""What a client of Aitta needs beyond the generated calls: error reasons, routing to a key's primary, writes
that can be retried, a resumable watch. Uses only the public protos; copy what you need.
"""

import binascii
import os
import random
import sys
import time

import grpc
from google.rpc import error_details_pb2, status_pb2

from aitta.v1 import admin_pb2, admin_pb2_grpc, kv_pb2, kv_pb2_grpc

DEADLINE_SECONDS = 10
TRIES = 5


def error_details(error):
    """Returns an error's reason, its metadata, and the retry delay in seconds (None: do not retry)."""
    reason, metadata, retry_seconds = None, {}, None
    for name, value in error.trailing_metadata() or ():
        if name == "grpc-status-details-bin":
            for detail in status_pb2.Status.FromString(value).details:
                info, retry = error_details_pb2.ErrorInfo(), error_details_pb2.RetryInfo()
                if detail.Unpack(info):
                    reason, metadata = info.reason, dict(info.metadata)
                elif detail.Unpack(retry):
                    retry_seconds = retry.retry_delay.ToTimedelta().total_seconds()
    return reason, metadata, retry_seconds


def slot_of(data):
    """The slot of a hash tag or whole key: CRC-16/XMODEM modulo 16384."""
    return binascii.crc_hqx(data, 0) % 16384


def slot_of_key(key):
    """Of the hash tag if the key has one: b"user:{42}:name" goes where b"42" goes."""
    begin = key.find(b"{")
    end = key.find(b"}", begin + 1) if begin >= 0 else -1
    return slot_of(key[begin + 1 : end] if end > begin + 1 else key)


class Table:
    """A table, made if it is not there, with a connection to every node. Not thread-safe."""

    def __init__(self, endpoint, name, partitions):
        self.name, self.client_id, self.sequence = name, os.urandom(16), 0
        with grpc.insecure_channel(endpoint) as channel:
            admin = admin_pb2_grpc.AdminStub(channel)
            try:
                request = admin_pb2.CreateTableRequest(name=name, partitions=partitions)
                admin.CreateTable(request, timeout=DEADLINE_SECONDS)
            except grpc.RpcError as error:
                if error_details(error)[0] != "TABLE_EXISTS":
                    raise
            topology = admin.GetTopology(admin_pb2.GetTopologyRequest(), timeout=DEADLINE_SECONDS)
            # A session starts by the cluster's clock. This machine's may be wrong.
            now = kv_pb2_grpc.KvStub(channel).GetTime(kv_pb2.GetTimeRequest(), timeout=DEADLINE_SECONDS)
        self.started_millis = now.now_millis
        self.epoch = topology.epoch
        self.ranges = [partition for partition in topology.partitions if partition.table == name]
        self.partitions = len(self.ranges)
        self.nodes = [node.id for node in topology.nodes]
        self.stubs = [kv_pb2_grpc.KvStub(grpc.insecure_channel(node.grpc_endpoint)) for node in topology.nodes]
        self.primaries = {
            partition.partition: replica.node
            for partition in topology.partitions
            for replica in partition.replicas
            if partition.table == name and replica.role == admin_pb2.ROLE_PRIMARY
        }

    def partition_of(self, key):
        slot = slot_of_key(key)
        return next(owner.partition for owner in self.ranges if owner.first_slot <= slot <= owner.last_slot)

    def primary_of(self, key):
        return self.primaries.get(self.partition_of(key), self.nodes[0])

    def stub(self, key, tries=1):
        """Of the primary's node; for further tries of any other, which passes requests on."""
        return self.stubs[(self.nodes.index(self.primary_of(key)) + tries - 1) % len(self.stubs)]

    def call(self, stub, method, request):
        """The response says where the partition is now, if that has changed since the epoch we know."""
        request.table, request.header.epoch = self.name, self.epoch
        response = getattr(stub, method)(request, timeout=DEADLINE_SECONDS)
        if response.header.HasField("route"):
            self.primaries[response.header.route.partition] = response.header.route.primary_node
        return response

    def read(self, key, method, request):
        return self.call(self.stub(key), method, request)

    def write(self, key, method, request):
        """Is tried again, with the same number, so that it is applied once whatever became of the first try."""
        self.sequence += 1
        session = request.header.session
        session.client_id, session.started_millis = self.client_id, self.started_millis
        # One write is in flight at a time, so all before this one have completed or been abandoned.
        session.sequence = session.acknowledged_below = self.sequence
        for tries in range(1, TRIES + 1):
            try:
                return self.call(self.stub(key, tries), method, request)
            except grpc.RpcError as error:
                reason, _, retry_seconds = error_details(error)
                # Without a reason it was not a node that responded: the connection broke, or it took too long.
                unknown = reason in (None, "OUTCOME_UNKNOWN")
                if tries == TRIES or not (retry_seconds or unknown):
                    raise
                time.sleep((retry_seconds or 0.1) * tries * random.uniform(0.5, 1.5))

    def watch(self, key, token=b""):
        """Changes of a key as they happen, with the token to resume after them. The first response has none: the watch
        stands."""
        for tries in range(1, sys.maxsize):
            stream = self.stub(key, tries).Watch(kv_pb2.WatchRequest(table=self.name, key=key, token=token))
            try:
                for response in stream:
                    token = response.token or token  # An empty one means: keep the one before.
                    yield response.events, token
            except grpc.RpcError as error:
                # A stream that breaks is opened again. After TOKEN_EXPIRED the caller has to read everything anew.
                if error.code() != grpc.StatusCode.UNAVAILABLE:
                    raise
                time.sleep(0.1)
            finally:
                stream.cancel()
