"""How the Python package finds and chooses nodes. The nodes are mocks on grpcio's server, and all names lead to loopback."""

import asyncio
import json
import os
import queue
import socket
import threading
import time
import unittest
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from unittest import mock

import aitta
import aitta.aio
import grpc
from aitta._grpc import Call, Connection
from aitta._routes import slot
from aitta.v1 import admin_pb2 as admin
from aitta.v1 import kv_pb2 as kv
from aitta.v1 import lock_pb2 as locking
from google.protobuf.json_format import ParseDict
from google.protobuf.wrappers_pb2 import StringValue
from google.rpc import error_details_pb2, status_pb2
from hyperframe import frame as frames

VECTORS = json.loads(Path(__file__).with_name("routing.json").read_text(encoding="utf-8"))
TOKEN = {"token": "secret", "allow_plaintext_credentials": True}
HELD, LOST, UNKNOWN = "RESULT_HELD", "RESULT_LOST", "RESULT_UNSPECIFIED"


class MockNode(grpc.GenericRpcHandler):
    """Responds to a write with its port as the version. `failures` has the status codes for the next calls of Kv and Admin.

    A handler returns a response, a status code, or the ErrorInfo of an internal error. `peers` has the client's addresses, by method.
    A watch puts its token into `tokens`, and sends the responses in `feed`. A status code with a reason there ends it.
    """

    def __init__(self, topology):
        self.topology, self.failures, self.requests, self.has_seen_token = topology, [], [], False
        self.handlers = {"Acquire": lambda: locking.AcquireResponse(acquired=True), "Renew": lambda: locking.RenewResponse(held=True)}
        self.handlers["RenewAll"] = lambda: locking.RenewAllResponse(locks=[HELD])
        self.peers, self.tokens, self.feed = defaultdict(list), queue.Queue(), queue.Queue()
        self.processes = {}
        # By default, the server closes an idle connection for its pings.
        self.server = grpc.server(ThreadPoolExecutor(4), [self], options=[("grpc.http2.max_ping_strikes", 0)])
        self.port = self.server.add_insecure_port("127.0.0.1:0")
        self.server.start()

    def service(self, details):
        self.has_seen_token |= "authorization" in dict(details.invocation_metadata)
        method = details.method.rpartition("/")[2]
        self.processes[method] = dict(details.invocation_metadata).get("aitta-process")
        if method == "Watch":
            return grpc.unary_stream_rpc_method_handler(self.watch, kv.WatchRequest.FromString, kv.WatchResponse.SerializeToString)
        return grpc.unary_unary_rpc_method_handler(lambda request, context: self.respond(method, request, context))

    def watch(self, request, context):
        self.tokens.put(request.token)
        while isinstance(response := self.feed.get(timeout=60), kv.WatchResponse):
            yield response
        fail(context, response[0], error_details_pb2.ErrorInfo(reason=response[1]))

    def respond(self, method, request, context):
        if method == "GetTopology":
            return self.topology.SerializeToString()
        if method == "Check":
            if StringValue.FromString(request).value != "cluster/" + self.topology.cluster_id:
                context.abort(grpc.StatusCode.NOT_FOUND, "another cluster")
            return b""
        self.requests.append(request)
        self.peers[method].append(context.peer())
        if self.failures:
            context.abort(self.failures.pop(0), "planned")
        if method in self.handlers:
            if isinstance(response := self.handlers[method](), error_details_pb2.ErrorInfo):
                fail(context, grpc.StatusCode.INTERNAL, response)
            if isinstance(response, grpc.StatusCode):
                context.abort(response, "planned")
            return response.SerializeToString()
        header = kv.ResponseHeader(epoch=self.topology.epoch, positions=[kv.Position(partition=3, index=41, table_epoch=1)])
        return (kv.SetResponse(header=header, version=self.port) if method == "Set" else kv.GetResponse()).SerializeToString()


def fail(context, code, info):
    status = status_pb2.Status(code=code.value[0], message="planned")
    status.details.add().Pack(info)
    context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
    context.abort(code, status.message)


def topology(*names, epoch=1, cluster="ours"):
    nodes = [admin.Node(id=name, grpc_endpoint=name, state=admin.NODE_STATE_UP) for name in names]
    return admin.Topology(epoch=epoch, cluster_id=cluster, nodes=nodes, tables=[admin.Table(name="default")])


class Following(unittest.TestCase):
    def setUp(self):
        self.nodes = {}
        real = socket.getaddrinfo

        def resolve(host, port, *more, **options):
            if node := self.nodes.get(f"{host}:{port}"):
                return real("127.0.0.1", node.port, *more, **options)
            if host != "127.0.0.1":
                raise socket.gaierror("no such name")
            return real(host, port, *more, **options)

        self.enterContext(mock.patch("socket.getaddrinfo", resolve))
        self.enterContext(mock.patch.dict(os.environ, {name: value for name, value in os.environ.items() if "proxy" not in name.lower()}, clear=True))

    def start(self, name, known):
        node = self.nodes[name] = MockNode(known)
        self.addCleanup(node.server.stop, 0)
        return node

    def table(self, endpoints, **options):
        return self.enterContext(aitta.Client(endpoints, timeout=60, **options)).table()

    def served_by(self, table, key="k"):
        port = table.set(key, "").version
        return next(name for name, node in self.nodes.items() if node.port == port)

    def until(self, condition):
        deadline = time.monotonic() + 60
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.005)

    def test_slots(self):
        for vector in VECTORS["slots"]:
            self.assertEqual(slot(vector["key"].encode() if "key" in vector else bytes.fromhex(vector["hex"])), vector["slot"], vector)

    def test_routes(self):
        known = ParseDict(VECTORS["topology"], admin.Topology())
        for name in {endpoint for node in known.nodes for endpoint in (node.grpc_endpoint, node.external.grpc_endpoint) if endpoint}:
            self.start(name, known)
        for route in VECTORS["routes"]:
            with self.subTest(route["case"]), aitta.Client(route["given"]) as client:
                if route["given"] not in self.nodes:
                    self.nodes = {}
                    self.start(route["given"], known)
                table = client.table(route["table"])
                # Ten in a row, because any node may get a request until the client has connected to the right one.
                self.until(lambda table=table, route=route: all(self.served_by(table, route["key"]) in route["oneOf"] for _ in range(10)))

    def test_the_given_node_is_replaced(self):
        old = self.start("old.test:1", topology("old.test:1"))
        table = self.table("old.test:1", **TOKEN)
        self.assertEqual(self.served_by(table), "old.test:1")
        old.topology = topology("old.test:1", "new.test:1", epoch=2)
        self.start("new.test:1", old.topology)
        self.until(lambda: self.served_by(table) == "new.test:1")
        old.server.stop(0).wait()
        self.assertEqual({self.served_by(table) for _ in range(10)}, {"new.test:1"})

    def test_another_event_loop_or_a_fork_begins_with_the_nodes_that_the_client_knows(self):
        old = self.start("old.test:1", topology("new.test:1"))
        new = self.start("new.test:1", old.topology)
        table = aitta.aio.Client("old.test:1", timeout=60).table()

        async def reach_the_new_node():
            async with asyncio.timeout(60):
                while (await table.set("k", "")).version != new.port:
                    pass

        asyncio.run(reach_the_new_node())
        old.server.stop(0).wait()
        self.assertEqual(asyncio.run(table.set("k", "")).version, new.port)

    def test_the_names_of_a_list_move(self):
        names = ["a.test:1", "b.test:1"]
        old = [self.start(name, topology(*names)) for name in names]
        table = self.table(names)
        self.served_by(table)
        for name, node in zip(names, old, strict=True):
            self.start(name, node.topology)
            node.server.stop(0).wait()
        self.assertIn(self.served_by(table), names)

    def test_a_call_leaves_a_frozen_node(self):
        self.enterContext(mock.patch.multiple("aitta._grpc", _PING_INTERVAL=0.2, _PING_TIMEOUT=0.5))
        frozen = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.nodes["n1.test:1"] = mock.Mock(port=frozen.getsockname()[1])
        with ThreadPoolExecutor() as beside:
            call = beside.submit(self.served_by, self.table("n1.test:1"))
            with frozen.accept()[0] as silent:
                self.start("n1.test:1", admin.Topology())
                silent.sendall(b"\0\0\0\4\0\0\0\0\0")  # An empty SETTINGS frame completes the handshake.
                self.assertEqual(call.result(), "n1.test:1")

    def test_another_cluster_at_an_advertised_address_gets_neither_a_request_nor_the_token(self):
        self.start("tunnel.test:1", topology("n1.test:1"))
        stranger = self.start("n1.test:1", topology("n1.test:1", cluster="theirs"))
        table = self.table("tunnel.test:1", **TOKEN)
        with self.assertLogs("aitta", "DEBUG") as logs:
            self.until(lambda: self.served_by(table) and any("another cluster" in line for line in logs.output))
        self.assertEqual((self.served_by(table), stranger.requests, stranger.has_seen_token), ("tunnel.test:1", [], False))

    def test_a_token_without_tls_reaches_no_learned_node_beyond_loopback(self):
        given, near, far = (self.start(name, admin.Topology()) for name in ("localhost:1", "localhost:2", "far.test:1"))
        given.topology = near.topology = far.topology = topology("far.test:1", "localhost:2")
        table = self.table("localhost:1", token="secret")
        self.until(lambda: all(self.served_by(table) == "localhost:2" for _ in range(30)))
        self.assertFalse(far.has_seen_token)

    def test_each_endpoint_has_its_own_proxy_rule(self):
        proxy = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        os.environ.update(https_proxy=f"http://ann:pw@127.0.0.1:{proxy.getsockname()[1]}", no_proxy="other.test, .direct.test")
        self.start("n1.direct.test:1", admin.Topology())
        self.assertEqual(self.served_by(self.table("n1.direct.test:1,n2.direct.test:1")), "n1.direct.test:1")
        hidden, asked = self.start("hidden", admin.Topology()), []

        def copy(source, target):
            with suppress(ConnectionError):  # The client closes at the end of the test.
                while data := source.recv(65536):
                    target.sendall(data)

        def tunnel():
            near, far = proxy.accept()[0], socket.create_connection(("127.0.0.1", hidden.port))
            asked.append(near.recv(65536))
            near.sendall(b"HTTP/1.1 200 OK\r\n\r\n" + far.recv(65536))  # With the node's first frame.
            with near, far, ThreadPoolExecutor() as beside:
                beside.submit(copy, near, far)
                copy(far, near)

        threading.Thread(target=tunnel, daemon=True).start()
        self.assertEqual(self.served_by(self.table("n3.indirect.test:1")), "hidden")
        self.assertRegex(asked[0], rb"(?s)^CONNECT n3.indirect.test:1 .*Basic YW5uOnB3")

    def test_a_proxy_of_another_kind_is_ignored_with_a_warning_and_errors_name_the_variable(self):
        os.environ.update(https_proxy="socks5://ann:secret@proxy.test:1080")
        self.start("n1.test:1", admin.Topology())
        with self.assertLogs("aitta", "WARNING") as logs:
            self.assertEqual(self.served_by(self.table("n1.test:1")), "n1.test:1")
        self.assertEqual([("https_proxy" in line, "secret" in line) for line in logs.output], [(True, False)])
        self.until_a_read_fails_with("dead.test:1", "without the proxy in https_proxy")
        os.environ.update(grpc_proxy="http://proxy.test:3128")
        self.until_a_read_fails_with("n1.test:1", "through the proxy in grpc_proxy")

    def until_a_read_fails_with(self, endpoint, text):
        def has_text():
            with self.assertRaises(aitta.UnavailableError) as failed:
                client.table().get("k")
            return text in str(failed.exception)

        with aitta.Client(endpoint, timeout=0.2) as client:
            self.until(has_text)

    def test_an_error_has_the_reason_of_a_node_that_rejects_connections(self):
        full = self.enterContext(socket.create_server(("127.0.0.1", 0)))

        def reject():
            with suppress(OSError):  # The test has closed the socket.
                while True:
                    with full.accept()[0] as rejected, suppress(ConnectionError):
                        rejected.sendall(frames.SettingsFrame().serialize() + frames.GoAwayFrame(additional_data=b"at its\n limit").serialize())
                        while rejected.recv(65536):
                            pass

        threading.Thread(target=reject, daemon=True).start()
        self.until_a_read_fails_with(f"127.0.0.1:{full.getsockname()[1]}", "the node has closed the connection: at its limit")

    def test_an_upload_waits_while_its_window_is_negative(self):
        sent = bytearray()
        connection, call = Connection("n1.test:1", False, threading.Event()), Call(bytes(100_000), threading.Event())
        connection.begin(mock.Mock(write=sent.extend))
        connection.receive(frames.SettingsFrame().serialize() + frames.WindowUpdateFrame(0, 2**20).serialize())
        connection.start(call, b"/Set", None, None)
        connection.receive(frames.SettingsFrame(settings={frames.SettingsFrame.INITIAL_WINDOW_SIZE: 65_000}).serialize())
        self.assertEqual((connection.closed_because, len(call.unsent)), (None, 100_005 - 65_535))
        connection.receive(frames.WindowUpdateFrame(call.stream_id, 40_000).serialize())
        self.assertEqual((connection.closed_because, len(call.unsent)), (None, 0))

    def test_a_call_completes_on_a_connection_that_has_used_all_stream_ids(self):
        connection, call = Connection("n1.test:1", False, threading.Event()), Call(b"", threading.Event())
        connection.begin(mock.Mock())
        connection.receive(frames.SettingsFrame().serialize())
        connection._h2.highest_outbound_stream_id = 2**31 - 3
        started = [connection.start(each, b"/Get", None, None) for each in (call, Call(b"", threading.Event()))]
        self.assertEqual((started, call.has_ended), ([True, False], False))

    def test_a_mirror_has_no_part_of_a_listing_or_a_transaction(self):
        node = self.start("n1.test:1", admin.Topology())
        broken, end = (grpc.StatusCode.UNAVAILABLE, ""), {"kind": "KIND_END_OF_LISTING"}

        def send(token, *events):
            node.feed.put(kv.WatchResponse(token=token, events=events))

        def token_after(failure):
            node.feed.put(failure)
            return node.tokens.get(timeout=60)

        send(b"1", {"kind": "KIND_LISTED", "key": b"a"}, end)
        with self.table("n1.test:1").mirror() as mirror:
            first = mirror.state
            self.assertEqual((first, node.tokens.get()), ({b"a": b""}, b""))
            send(b"", {"kind": "KIND_DELETE", "key": b"a"})
            self.assertEqual(token_after(broken), b"1")
            send(b"2")
            # A restore has replaced the table.
            self.assertEqual(token_after((grpc.StatusCode.NOT_FOUND, "TABLE_NOT_FOUND")), b"")
            send(b"3", {"kind": "KIND_LISTED", "key": b"lost"})
            self.assertEqual(token_after((grpc.StatusCode.FAILED_PRECONDITION, "TOKEN_EXPIRED")), b"")
            send(b"4", {"kind": "KIND_LISTED", "key": b"b"})
            self.assertEqual((token_after(broken), mirror.state is first, mirror.error.reason), (b"4", True, "TOKEN_EXPIRED"))
            send(b"5", end)
            second = mirror.wait_for_change(first, 60)
            self.assertEqual((second, mirror.error), ({b"b": b""}, None))
            send(b"6", {"kind": 99})
            self.assertEqual(node.tokens.get(timeout=60), b"")
            for _ in range(2):  # The handler of the abandoned stream takes one.
                node.feed.put((grpc.StatusCode.PERMISSION_DENIED, "PERMISSION_DENIED"))
            self.assertRaises(aitta.AccessDeniedError, mirror.wait_for_change, second, 60)

    def test_a_lease_read_names_its_level(self):
        node = self.start("n1.test:1", admin.Topology())
        with aitta.Client("n1.test:1", timeout=60) as client:
            client.table(consistency="lease").get("k")
        self.assertEqual(kv.GetRequest.FromString(node.requests[0]).consistency, kv.READ_CONSISTENCY_LEASE)

    def test_a_write_is_repeated_unchanged_and_a_later_rejection_proves_nothing(self):
        node = self.start("n1.test:1", admin.Topology())
        node.failures = [grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.PERMISSION_DENIED]
        with self.assertRaises(aitta.OutcomeUnknownError) as unknown:
            self.table("dead.test:1,n1.test:1").set("k", "v")
        self.assertEqual([kv.SetRequest.FromString(sent).header.request_id for sent in node.requests], [unknown.exception.request_id] * 2)

    def test_a_later_rejection_of_a_key_proves_nothing_unless_it_is_final(self):
        node = self.start("n1.test:1", admin.Topology())
        items = [{"error": {"kind": "KIND_REJECTED", "metadata": metadata}} for metadata in ({}, {"final": "true"})]
        node.handlers = {"MultiSet": lambda: kv.MultiSetResponse(writes=items), "MultiDelete": lambda: kv.MultiDeleteResponse(deletes=items)}
        table = self.table("n1.test:1")
        for write in table.multi_set, table.multi_delete:
            for node.failures, first in ([], aitta.RejectedError), ([grpc.StatusCode.UNAVAILABLE], aitta.OutcomeUnknownError):
                with self.assertRaises(aitta.BatchError) as batch:
                    write({"a": "", "b": ""})
                self.assertEqual([type(result) for result in batch.exception.results], [first, aitta.RejectedError])

    def test_a_call_completes_after_a_goaway_and_the_next_has_a_new_connection(self):
        old = self.start("n1.test:1", admin.Topology())

        def stop_gracefully():
            self.start("n1.test:1", admin.Topology())
            old.server.stop(60)
            time.sleep(0.3)
            return admin.Topology()

        old.handlers["DropTable"] = stop_gracefully
        with aitta.Client("n1.test:1", timeout=60) as client:
            client.drop_table("t")
            self.assertEqual(self.served_by(client.table()), "n1.test:1")

    def test_a_name_may_have_a_label_of_full_length(self):
        name = "n" * 63 + ":1"
        self.start(name, admin.Topology())
        self.assertEqual(self.served_by(self.table(name)), name)

    def test_tasks_can_write_while_the_end_of_the_event_loop_cancels_them(self):
        node = self.start("n1.test:1", admin.Topology())
        versions, tasks = [], []

        async def work(table):
            try:
                await asyncio.Future()
            finally:
                versions.extend([(await table.set("k", "")).version for _ in range(2)])

        async def main():
            table = aitta.aio.Client("n1.test:1", timeout=60).table()
            tasks.extend(asyncio.create_task(work(table)) for _ in range(10))
            await table.get("k")

        for _ in range(5):  # The tasks are cancelled in random order.
            asyncio.run(main())
        self.assertEqual(versions, [node.port] * 100)

    def test_a_renewal_does_not_queue_behind_uploads(self):
        node = self.start("n1.test:1", admin.Topology())
        table = self.table("n1.test:1")
        with table.lock("l"):
            table.set("k", bytes(2**20))
            self.until(lambda: node.peers["RenewAll"])
        self.assertNotIn(node.peers["Set"][0], node.peers["RenewAll"])

    def test_a_lease_outlasts_an_internal_error_and_an_unknown_result(self):
        node = self.start("n1.test:1", admin.Topology())
        responses = [locking.RenewAllResponse(locks=[UNKNOWN]), error_details_pb2.ErrorInfo(reason="INTERNAL")]
        node.handlers["RenewAll"] = lambda: responses.pop() if responses else locking.RenewAllResponse(locks=[HELD])
        with self.table("n1.test:1").lock("l", lease=20) as lease:
            self.until(lambda: len(node.peers["RenewAll"]) > 2 or not lease.held)
            self.assertTrue(lease.held)

    def test_a_lease_is_lost_while_its_renewals_have_no_result(self):
        node = self.start("n1.test:1", admin.Topology())
        node.handlers["RenewAll"] = lambda: locking.RenewAllResponse(locks=[UNKNOWN])
        with self.table("n1.test:1").lock("l", lease=1) as lease:
            self.assertTrue(lease.lost.wait(60))

    def test_leases_and_locks_share_a_renewal_and_each_gets_its_own_result(self):
        node = self.start("n1.test:1", admin.Topology())
        node.handlers["GrantLease"] = lambda: kv.GrantLeaseResponse(lease="id")
        node.handlers["RenewAll"] = lambda: locking.RenewAllResponse(leases=[HELD, LOST], locks=[HELD])
        table = self.table("n1.test:1")
        with table.lock("l", lease=3000) as lock, table.lease(3000) as first, table.lease(3000) as second:
            with mock.patch("aitta._sync.renewer.now", lambda: aitta._retries.now() + 600):
                self.until(lambda: node.peers["RenewAll"])
            self.assertTrue(second.lost.wait(60))
            self.assertEqual((lock.held, first.held, len(node.peers["RenewAll"])), (True, True, 1))
        self.assertRegex(node.processes["RenewAll"], f"^{os.getpid()}@[!-~]+$")

    def test_an_older_cluster_gets_the_renewals_one_by_one(self):
        node = self.start("n1.test:1", admin.Topology())
        node.handlers["RenewAll"] = lambda: grpc.StatusCode.UNIMPLEMENTED
        node.handlers |= {"GrantLease": lambda: kv.GrantLeaseResponse(lease="id"), "KeepAlive": kv.KeepAliveResponse}
        table = self.table("n1.test:1")
        with table.lock("l") as lock, table.lease() as lease:
            self.until(lambda: node.peers["Renew"] and lease.lost.is_set())
            self.assertEqual((lock.held, len(node.peers["KeepAlive"])), (True, 1))

    def test_the_connections_of_a_burst_are_closed_after_it(self):
        sockets, connect, burst = [], socket.create_connection, threading.Barrier(3, timeout=60)

        def record(*arguments):
            sockets.append(connect(*arguments))
            return sockets[-1]

        def respond_to_all_at_once():
            burst.wait()
            return kv.GetResponse()

        self.enterContext(mock.patch("socket.create_connection", record))
        self.enterContext(mock.patch("aitta._grpc._MAX_CALLS", 1))
        self.start("n1.test:1", topology()).handlers["Get"] = respond_to_all_at_once
        table = self.table("n1.test:1")
        with ThreadPoolExecutor(3) as threads:
            self.assertEqual(list(threads.map(table.get, "abc")), [None] * 3)
        self.until(lambda: sum(each.fileno() >= 0 for each in sockets) == 1)
        self.assertEqual(self.served_by(table), "n1.test:1")

    def test_a_drop_is_not_repeated(self):
        node = self.start("n1.test:1", admin.Topology())
        node.failures = [grpc.StatusCode.UNAVAILABLE]
        with aitta.Client("n1.test:1") as client:
            self.assertRaises(aitta.OutcomeUnknownError, client.drop_table, "t")
        self.assertEqual(len(node.requests), 1)

    def test_a_session_read_sends_what_any_table_object_has_seen(self):
        node = self.start("n1.test:1", admin.Topology())
        with aitta.Client("n1.test:1") as client:
            client.table().set("k", "v")
            client.table(consistency="session").get("k")
        self.assertEqual(list(kv.GetRequest.FromString(node.requests[1]).header.seen), [kv.Position(partition=3, index=41, table_epoch=1)])

    def test_a_commit_is_repeated_with_its_id_and_never_by_running_the_function_again(self):
        node, runs = self.start("n1.test:1", admin.Topology()), []
        node.handlers["Transaction"] = lambda: kv.TransactionResponse(succeeded=True)
        table = self.enterContext(aitta.Client("n1.test:1", timeout=60)).table(consistency="eventual")

        def write(tx, *failures):
            runs.append(tx.get("k"))
            tx.set("k", "v")
            node.failures = list(failures)

        table.transact(lambda tx: write(tx, grpc.StatusCode.UNAVAILABLE))
        read, first, second = node.requests
        self.assertEqual(kv.GetRequest.FromString(read).consistency, kv.READ_CONSISTENCY_STRONG)
        self.assertTrue(first == second and kv.TransactionRequest.FromString(first).header.request_id)
        with self.assertRaises(aitta.OutcomeUnknownError):
            table.transact(lambda tx: write(tx, grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.PERMISSION_DENIED))
        self.assertEqual(len(runs), 2)

    def test_the_holder_of_a_key_lease_learns_of_its_end(self):
        node = self.start("n1.test:1", admin.Topology())
        node.handlers = {"GrantLease": lambda: kv.GrantLeaseResponse(lease="id"), "RenewAll": lambda: locking.RenewAllResponse(leases=[LOST])}
        with self.table("n1.test:1").lease(10) as lease:
            self.assertTrue(lease.lost.wait(60))
            self.assertEqual((lease.held, len(node.peers["RenewAll"])), (False, 1))

    def test_a_scan_ends_at_its_limit_unless_its_cursor_is_wanted(self):
        node = self.start("n1.test:1", topology("n1.test:1"))
        node.handlers["ScanPage"] = lambda: kv.ScanResponse(header={"epoch": node.topology.epoch}, entries=[{}], cursor=b"next")
        table = self.table("n1.test:1")

        def ends_at_limit(read):
            node.requests.clear()
            read()
            return [kv.ScanRequest.FromString(sent).ends_at_limit for sent in node.requests]

        self.assertEqual(ends_at_limit(lambda: list(table.scan(limit=2, page_size=1))), [False, True])
        self.assertEqual(ends_at_limit(table.scan(limit=1).page), [False])
        scan = table.scan(limit=1)
        next(scan)
        self.assertRaisesRegex(RuntimeError, "either iterate or call page", scan.page)

    def test_a_scan_is_relaxed_only_on_request(self):
        node = self.start("n1.test:1", admin.Topology())
        table = self.table("n1.test:1")
        self.assertEqual([*table.scan(), *table.scan(relaxed=True)], [])
        self.assertEqual([kv.ScanRequest.FromString(sent).relaxed for sent in node.requests], [False, True])


unittest.main()
