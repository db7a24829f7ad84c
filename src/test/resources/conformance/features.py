"""Each feature of the Python package, on a node with TLS and tokens. ConformanceIT sets PORT, CA, CERT, KEY, WRITER and READER."""

import asyncio
import math
import os
import pickle
import socket
import time
import unittest

import aitta
import aitta.aio
from aitta import Condition, Event, ops
from aitta._results import Duplicates

NODE = "localhost:" + os.environ["PORT"]
SECURE = {"tls": os.environ["CA"], "token": os.environ["WRITER"]}

# A port that rejects connections, and that nobody else can take.
unused = socket.socket()
unused.bind(("127.0.0.1", 0))
DEAD = "127.0.0.1:%d" % unused.getsockname()[1]


class Blocking(unittest.TestCase):
    def setUp(self):
        self.client = self.enterContext(aitta.Client([DEAD, NODE], server_name="aitta.test", **SECURE))
        self.table = self.client.table()
        self.table.multi_delete([entry.key for entry in self.table.scan(keys_only=True)] + ["a"])

    def test_keys(self):
        table = self.table
        self.assertIsNone(table.get("k"))
        version = table.set("k", b"\xff", ttl=600, only_if=Condition(exists=False)).version
        self.assertFalse(table.set("k", "other", only_if=Condition(exists=False)).applied)
        self.assertEqual((table.get("k").value, table.get(b"k").version), (b"\xff", version))
        self.assertTrue(1000 < table.get("k").remaining_millis <= 600_000)
        self.assertTrue(table.persist("k"))
        self.assertFalse(table.get("k").HasField("remaining_millis"))
        self.assertTrue(table.expire("k", 600))
        self.assertEqual(table.append("k", "ä"), 3)
        self.assertFalse(table.delete("k", only_if=Condition(version=version)))
        self.assertTrue(table.exists("k") and table.delete("k"))
        self.assertFalse(self.client.table(consistency="eventual", max_staleness=5).exists("never"))

    def test_a_repeated_request_id_is_applied_once(self):
        self.assertEqual([self.table.increment("n", 2**60, request_id="python") for _ in range(2)], [2**60] * 2)

    def test_other_types_are_rejected_and_change_nothing(self):
        self.table.set("k", bytearray(b"v"))
        self.table.execute("APPEND", "k", memoryview(b"w"))
        for wrong in None, 42, ["v"]:
            self.assertRaises(TypeError, self.table.set, "k", wrong)
        self.assertRaises(TypeError, self.table.execute, "SET", "k", None)
        self.assertRaises(TypeError, self.table.multi_delete, "key")
        self.assertEqual(self.table.get("k").value, b"vw")

    def test_no_argument_falls_into_a_value_that_means_none(self):
        table, client = self.table, self.client
        table.set("k", "1", ttl=600)
        wrong = {
            "a ttl just below 0": lambda: table.set("k", "2", ttl=-0.0001),
            "that ttl in a transaction": lambda: ops.set("k", "2", ttl=-0.0001),
            "False as a ttl": lambda: table.set("k", "2", ttl=False),
            "an empty condition": lambda: table.delete("k", only_if=Condition(version=None)),
            "no version": lambda: ops.has_version("k", None),
            "no amount": lambda: table.increment("k", None),
            "no amount in a transaction": lambda: ops.increment("k", None),
            "no compares": lambda: table.transaction(when=None, then=[ops.delete("k")]),
            "an empty request id": lambda: table.increment("k", request_id=""),
            "an empty tag": lambda: list(table.scan(tag="")),
            "an empty end": lambda: table.delete_range(start="a", end=""),
            "a negative limit": lambda: list(table.scan(limit=-1)),
            "an empty page": lambda: table.scan(page_size=0),
            "the cursor of a complete scan": lambda: table.scan(cursor=b""),
            "0 as a prefix": lambda: table.watch(prefix=0).__enter__(),
            "no staleness": lambda: client.table(consistency="eventual", max_staleness=0),
            "an unknown consistency": lambda: client.table(consistency=""),
            "text as a flag": lambda: aitta.Client(NODE, token="secret", allow_plaintext_credentials="false"),
            "a URL": lambda: aitta.Client("http://" + NODE),
            "no time": lambda: aitta.Client(NODE, timeout=0),
        }
        for name, call in wrong.items():
            with self.subTest(name):
                self.assertRaises((TypeError, ValueError), call)
        self.assertEqual((table.get("k").value, table.time_to_live("k") <= 600), (b"1", True))

    def test_a_result_keeps_what_a_dict_or_a_str_cannot_hold(self):
        def script(code):
            return self.table.execute("EVAL", "redis.setresp(3) return " + code, 1, "k")

        self.assertCountEqual(script("{map={[1]='number', [true]='flag'}}"), [(1, b"number"), (True, b"flag")])
        self.assertEqual(script("{map={[{1}]=2}}"), [([1], 2)])
        self.assertEqual(script(r"{ok='\255'}").encode(errors="surrogateescape"), b"\xff")

    def test_previous_values_fields_and_times(self):
        table = self.table
        self.assertFalse(table.set("k", "1", return_previous=True).HasField("previous"))
        self.assertEqual(table.set("k", "2", return_previous=True).previous.value, b"1")
        self.assertEqual((table.time_to_live("k"), table.time_to_live("missing")), (math.inf, None))
        self.assertIsNone(table.pop("k", only_if=Condition(value=b"1")))
        self.assertEqual((pickle.loads(pickle.dumps(table.pop("k"))).value, table.pop("k")), (b"2", None))
        table.set_fields("h", {b"\xff": "v"}, ttl=600)
        self.assertEqual((table.execute("HGETALL", "h"), 0 < table.time_to_live("h") <= 600), ({b"\xff": b"v"}, True))
        self.assertAlmostEqual(self.client.cluster_time(), time.time(), delta=600)

    def test_tables_and_ranges(self):
        table = self.client.create_table("python-own", options=aitta.TableOptions(max_value_bytes=100))
        self.assertRaisesRegex(aitta.RejectedError, "TABLE_EXISTS", self.client.create_table, "python-own")
        self.assertEqual([own.options.max_value_bytes for own in self.client.list_tables() if own.name == "python-own"], [100])
        table.multi_set({"a{t}": "", "b{t}": "", "c": "", "d": ""})
        self.assertEqual(self.client.table("python-own", consistency="session").count(tag="t").keys, 2)
        table.delete_range(start="b", end="d")
        entries, cursor = table.scan(ordered=True, page_size=1).page()
        self.assertEqual([entry.key for entry in [*entries, *table.scan(ordered=True, cursor=cursor)]], [b"a{t}", b"d"])
        table.flush()
        self.assertEqual(list(table.scan()), [])
        self.client.drop_table("python-own")
        self.assertRaises(aitta.NotFoundError, self.client.drop_table, "python-own")

    def test_a_stalled_watch_holds_up_no_call_and_loses_nothing(self):
        with self.table.watch(key="stalled") as watch:
            for number in range(8):
                self.table.set("stalled", bytes([number]) * 2**20)
            self.assertEqual([next(watch).value[-1] for _ in range(8)], list(range(8)))

    def test_a_message_above_four_mebibytes(self):
        with self.table.watch(key="large") as watch:
            self.table.set("large", bytes(4 * 2**20))
            for found in self.table.get("large"), next(watch), next(self.table.scan(prefix="large")):
                self.assertEqual(len(found.value), 4 * 2**20)

    def test_batches(self):
        self.assertEqual(len(self.table.multi_set({"a": "1", "b": b"2"}, ttl=600)), 2)
        self.assertEqual([read and read.value for read in self.table.multi_get(["a", "x", "b"])], [b"1", None, b"2"])
        self.table.execute("SADD", "set", "member")
        with self.assertRaises(aitta.BatchError) as batch:
            self.table.multi_get(["a", "set"])
        self.assertEqual((batch.exception.results[0].value, batch.exception.results[1].reason), (b"1", "WRONG_TYPE"))
        self.assertEqual(self.table.multi_delete(["a", "x"]), [True, False])

    def test_transactions(self):
        then = [ops.set("a", "1", ttl=600), ops.append("a", "0"), ops.increment("a", 5), ops.persist("a")]
        done = self.table.transaction(when=[ops.absent("a")], then=[*then, ops.expire("a", 600), ops.delete("b")])
        self.assertEqual((done.succeeded, done.results[1].length, done.results[2].number), (True, 2, 15))
        self.assertTrue(self.table.transaction(when=[ops.exists("a"), ops.has_version("a", done.version)], then=[ops.get("a")]).succeeded)
        failed = self.table.transaction(when=[ops.has_value("a", "1")], otherwise=[ops.get("a")])
        self.assertEqual((failed.succeeded, failed.results[0].value), (False, b"15"))

    def test_scans_of_several_pages(self):
        keys = [b"s%02d" % i for i in range(60)]
        self.table.multi_set({key: bytes(100_000) for key in keys})
        self.assertCountEqual([entry.key for entry in self.table.scan(prefix="s")], keys)
        self.assertEqual([entry.key for entry in self.table.scan(start="s05", end="t", ordered=True, limit=50)], keys[5:55])

    def test_redis_commands(self):
        execute = self.table.execute
        self.assertEqual([execute("HSET", "h", "f", 1), execute("HGETALL", "h"), execute("HMGET", "h", "f", "g")], [1, {b"f": b"1"}, [b"1", None]])
        self.assertEqual([execute("SET", "k", b"v"), execute("ZINCRBY", "z", 1.5, "m")], ["OK", 1.5])
        self.assertRaisesRegex(aitta.RedisError, "WRONGTYPE", execute, "LPUSH", "h", "x")

    def test_a_watch_continues_after_a_token(self):
        with self.table.watch(prefix="w") as watch:
            self.table.set("w", "1")
            self.assertEqual(next(watch).value, b"1")
        self.assertEqual(list(watch), [])
        self.table.delete("w")
        with self.table.watch(prefix="w", token=watch.token) as resumed:
            self.assertEqual(next(event for event in resumed if event.kind == Event.KIND_DELETE).key, b"w")

    def test_a_stream_that_breaks_within_a_log_entry_loses_and_repeats_nothing(self):
        events = [Event(partition=p, index=i, key=k) for p, i, k in [(0, 7, b"a"), (1, 2, b"c"), (0, 8, b"a"), (0, 8, b"a"), (0, 8, b"b")]]
        duplicates = Duplicates()
        self.assertTrue(all(duplicates.admit(event) for event in events[:3]))
        duplicates.begin_stream()
        self.assertEqual([duplicates.admit(event) for event in events], [False, False, False, True, True])

    def test_a_lock_excludes_others_and_fences_its_holder(self):
        with self.table.lock("lock", lease=600) as first:
            with self.assertRaises(aitta.LockTimeoutError), self.table.lock("lock", wait=0.1):
                pass
            self.assertTrue(first.held and self.table.transaction(when=[first.if_held], then=[ops.set("a", "")]).succeeded)
        self.assertFalse(first.held or self.table.transaction(when=[first.if_held], then=[ops.set("a", "")]).succeeded)
        with self.table.lock("lock", lease=5, wait=0) as second:
            self.assertGreater(second.token, first.token)
            self.table.delete("lock")
            self.assertTrue(second.lost.wait(60))

    def test_elections(self):
        election = self.table.election("election")
        leaders = election.observe()
        self.assertIsNone(next(leaders))
        with election.campaign("ann", lease=600):
            self.assertEqual((next(leaders), election.leader()), ("ann", "ann"))
        self.assertIsNone(next(leaders))
        leaders.close()

    def test_closing_releases_locks_and_ends_watches(self):
        client = aitta.Client(NODE, **SECURE)
        with client.table().lock("closed", lease=600) as lease, client.table().watch(key="idle") as watch:
            client.close()
            self.assertFalse(lease.held)
            self.assertRaises(aitta.ClosedError, next, watch)
        self.assertIsNone(self.table.election("closed").leader())

    def test_a_token_without_tls_stays_on_loopback(self):
        for host in "192.0.2.1", "127.0.0.1.invalid", "[2001:db8::1]":
            self.assertRaisesRegex(ValueError, "without TLS", aitta.Client, [NODE, host + ":7400"], token=lambda: "secret")
        aitta.Client([NODE, DEAD, "[::1]:7400"], token="secret").close()
        aitta.Client("192.0.2.1:7400", token="secret", allow_plaintext_credentials=True).close()

    def test_errors(self):
        self.assertRaises(aitta.NotFoundError, self.client.table("missing").get, "k")
        with aitta.Client(NODE, tls=os.environ["CA"], token=lambda: os.environ["READER"]) as reader:
            self.assertIsNone(reader.table().get("k"))
            self.assertRaisesRegex(aitta.AccessDeniedError, "PERMISSION_DENIED", reader.table().set, "k", "v")
            self.assertRaises(aitta.OutcomeUnknownError, reader.table().set, "k", "v", request_id="repeated")
        self.table.set("text", "no number")
        self.assertRaisesRegex(aitta.RejectedError, "NOT_A_NUMBER", self.table.increment, "text", request_id="repeated")
        with aitta.Client(NODE, tls=os.environ["CA"], certificate=(os.environ["CERT"], os.environ["KEY"])) as app:
            self.assertRaisesRegex(aitta.AccessDeniedError, "the user 'app'", app.table().set, "k", "v")
        with aitta.Client(NODE, server_name="other.test", timeout=0.5, **SECURE) as misled:
            self.assertRaises(aitta.UnavailableError, misled.table().get, "k")
        with aitta.Client(DEAD, timeout=0.2) as client:
            with self.assertRaises(aitta.UnavailableError), client.table().watch():
                pass
            with self.assertRaises(aitta.OutcomeUnknownError) as unknown:
                client.table().increment("n")
        self.assertEqual(self.table.increment("n", request_id=unknown.exception.request_id), 1)


class Asyncio(unittest.IsolatedAsyncioTestCase):
    """The blocking client is derived from this one, so these tests cover only what differs."""

    async def asyncSetUp(self):
        self.client = await self.enterAsyncContext(aitta.aio.Client(NODE, **SECURE))
        self.table = self.client.table()

    async def test_concurrent_writes_and_errors(self):
        self.assertCountEqual(await asyncio.gather(*[self.table.increment("aio") for _ in range(50)]), range(1, 51))
        with self.assertRaises(aitta.NotFoundError):
            await self.client.table("missing").get("k")

    async def test_a_cancelled_task_leaves_no_lock(self):
        entered = asyncio.Event()

        async def hold():
            async with self.table.lock("cancelled", lease=600):
                entered.set()
                await asyncio.Future()

        tasks = [asyncio.create_task(hold()) for _ in range(3)]
        await entered.wait()
        for task in tasks:
            task.cancel()
        for result in await asyncio.gather(*tasks, return_exceptions=True):
            self.assertIsInstance(result, asyncio.CancelledError)
        async with self.table.lock("cancelled", wait=60) as lease:
            self.assertTrue(lease.held)

    async def test_more_watches_than_a_connection_carries(self):
        managers = [self.table.watch(key="many") for _ in range(1100)]
        watches = await asyncio.wait_for(asyncio.gather(*map(self.enterAsyncContext, managers)), 120)
        async with self.table.lock("beside"):
            await self.table.set("many", "1")
        self.assertEqual({(await anext(watch)).value for watch in watches}, {b"1"})

    async def test_a_cancelled_wait_ends_although_no_node_responds(self):
        async with aitta.aio.Client(DEAD, timeout=600) as client:
            waiting = asyncio.create_task(client.table().lock("down", lease=600).__aenter__())
            await asyncio.sleep(0.1)
            waiting.cancel()
            await asyncio.wait([waiting], timeout=60)
            self.assertTrue(waiting.cancelled())

    async def test_a_watch_survives_a_cancelled_read_and_ends_with_its_client(self):
        async with self.table.watch(key="slow") as watch:
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(watch), 0.1)
            await self.table.set("slow", "1")
            self.assertEqual((await anext(watch)).value, b"1")
            reading = asyncio.ensure_future(anext(watch))
            await asyncio.sleep(0)
            await self.client.close()
            with self.assertRaises(aitta.ClosedError):
                await reading


unittest.main()
