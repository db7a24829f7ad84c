"""Snapshots, ranges, transactions as functions, leases, listings and mirrors in the Python package. The argument is a node's endpoint.

The guide metadata.md is beside this file.
"""

import asyncio
import os
import random
import re
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import aitta
import aitta.aio
from aitta import Event, ops
from aitta.v1 import kv_pb2 as kv

NODE = sys.argv.pop(1)
NAME = "python-metadata"
client = aitta.Client(NODE, timeout=120)
OPTIONS = aitta.TableOptions(previous_values=True, default_read_consistency="READ_CONSISTENCY_SESSION")
table = client.create_table(NAME, partitions=4, options=OPTIONS)


def tearDownModule():
    client.drop_table(NAME)
    client.close()


def keys(entries):
    return [entry.key.decode() for entry in entries]


def fill(*names):
    table.multi_set({name: name for name in names})


def until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


class Case(unittest.TestCase):
    def setUp(self):
        table.flush()


class Snapshots(Case):
    def test_all_reads_and_the_watch_begin_at_the_same_state(self):
        fill("a", "b", "c")
        with table.snapshot() as snapshot:
            table.transaction(then=[ops.delete("a"), ops.set("d", "new")])
            self.assertEqual((snapshot.get("a").value, snapshot.exists("d"), snapshot.time_to_live("d")), (b"a", False, None))
            self.assertEqual([bool(read) for read in snapshot.multi_get(["a", "d"])], [True, False])
            self.assertEqual((keys(snapshot.scan(reverse=True, page_size=1)), snapshot.count(exact=True).keys), (["c", "b", "a"], 3))
        self.assertRaisesRegex(aitta.RejectedError, "SNAPSHOT_EXPIRED", snapshot.get, "a")
        with snapshot.watch() as watch:
            self.assertCountEqual(keys([next(watch), next(watch)]), ["a", "d"])

    def test_a_snapshot_of_a_hash_tag_has_only_its_keys(self):
        fill("{t}a")
        with table.snapshot(tag="t", lifetime=600) as snapshot:
            fill("{t}b")
            self.assertEqual(keys(snapshot.scan(prefix="{t}")), ["{t}a"])
            self.assertRaisesRegex(aitta.RejectedError, "BAD_SNAPSHOT", snapshot.get, "other")

    def test_another_client_continues_a_detached_snapshot_from_its_cursor(self):
        fill("a", "b", "c")
        with table.snapshot() as snapshot:
            entries, cursor = snapshot.scan(ordered=True, page_size=1).page()
            token = snapshot.detach()
        table.delete("b")
        with aitta.Client(NODE, timeout=120) as other, other.table(NAME).open_snapshot(token) as opened, opened.watch() as watch:
            self.assertEqual(keys([*entries, *opened.scan(ordered=True, cursor=cursor), next(watch)]), ["a", "b", "c", "b"])
        self.assertRaisesRegex(aitta.RejectedError, "SNAPSHOT_EXPIRED", snapshot.get, "a")


class Ranges(Case):
    def test_a_page_has_its_cursor_although_the_scan_has_a_limit(self):
        fill("{t}1", "{t}2", "{t}3", "{t}4")
        scan = table.scan(prefix="{t}", ordered=True, limit=3)
        entries, cursor = scan.page()
        self.assertEqual((keys(entries), list(scan)), (["{t}1", "{t}2", "{t}3"], []))
        self.assertEqual(keys(table.scan(prefix="{t}", ordered=True, cursor=cursor)), ["{t}4"])

    def test_ranges_in_transactions(self):
        fill("a1", "a2", "a3", "b")
        then = [ops.scan(prefix="a", reverse=True, limit=2), ops.delete_range(start="a2", end="b"), ops.count()]
        done = table.transaction(when=[ops.not_empty(prefix="a"), ops.empty(prefix="c")], then=then)
        self.assertEqual((keys(done.results[0].entries), done.results[0].has_more, done.results[2].count), (["a3", "a2"], True, 2))
        self.assertFalse(table.transaction(when=[ops.empty(prefix="a")]).succeeded)
        scan = table.scan(with_condition=True, page_size=1)
        self.assertEqual((keys(scan), table.transaction(when=scan.unchanged).succeeded), (["a1", "b"], True))
        fill("a2")
        self.assertFalse(table.transaction(when=scan.unchanged).succeeded)

    def test_a_transaction_that_begins_with_a_range_is_applied_once(self):
        for _ in range(2):
            self.assertTrue(table.transaction(when=[ops.empty(prefix="n")], then=[ops.increment("n")], request_id="ranges").succeeded)
        self.assertEqual(table.get("n").value, b"1")


class Functions(Case):
    def runs(self, function, interference):
        """The results of the function's runs, if another client writes after the first one."""
        results = []

        def run(tx):
            results.append(function(tx))
            if len(results) == 1:
                interference()

        table.transact(run)
        return results

    def test_a_function_sees_its_own_writes_like_a_dict(self):
        choices, model = random.Random(1), {}
        names = [f"{a}{tag}{b}" for a in "ab" for tag in ("", "{t}") for b in range(12)]

        def some_range():
            start, end = sorted(choices.sample(names, 2))
            bounds = choices.choice([{"prefix": start[0]}, {"tag": "t"}, {"start": start, "end": end}, {"prefix": start[:4]}])
            inside = [name for name in names if name.startswith(bounds.get("prefix", "")) and bounds.get("tag", "") in name]
            return bounds, sorted(name for name in inside if bounds.get("start", "") <= name < bounds.get("end", "~"))

        def step(tx):
            name, (bounds, inside), kind = choices.choice(names), some_range(), choices.random()
            present = [name for name in inside if name in model]
            if kind < 0.25:
                model[name] = str(choices.randrange(1000))
                tx.set(name, model[name])
            elif kind < 0.4:
                model[name] = str(int(model.get(name, 0)) - 7)
                tx.increment(name, -7)
            elif kind < 0.5:
                tx.delete(name)
                model.pop(name, None)
            elif kind < 0.53:
                tx.delete_range(**bounds)
                for name in present:
                    del model[name]
            elif kind < 0.6:
                self.assertEqual(tx.count(**bounds), len(present))
            elif kind < 0.7:
                self.assertEqual([read and read.value.decode() for read in tx.multi_get(inside)], [model.get(name) for name in inside])
            else:
                reverse, limit = choices.random() < 0.5, choices.choice([None, 0, 1, 2, 5])
                found = [(entry.key.decode(), entry.value.decode()) for entry in tx.scan(**bounds, reverse=reverse, limit=limit)]
                self.assertEqual(found, [(name, model[name]) for name in sorted(present, reverse=reverse)[:limit]])

        for _ in range(25):
            table.transact(lambda tx: [step(tx) for _ in range(20)], timeout=0)
            self.assertEqual({entry.key.decode(): entry.value.decode() for entry in table.scan()}, model)

    def test_concurrent_functions_lose_no_update(self):
        def add(tx):
            tx.set(f"item{tx.count(prefix='item'):02}", "")

        with ThreadPoolExecutor(4) as threads:
            list(threads.map(table.transact, [add] * 20))
        self.assertEqual(keys(table.scan(ordered=True)), [f"item{number:02}" for number in range(20)])

    def test_a_function_that_only_reads_runs_again_unless_it_has_read_one_key(self):
        self.assertEqual(self.runs(lambda tx: [bool(tx.get(key)) for key in "ab"], lambda: fill("a")), [[False, False], [True, False]])
        self.assertEqual(self.runs(lambda tx: tx.count(prefix="b"), lambda: fill("b")), [0, 1])
        self.assertEqual(self.runs(lambda tx: tx.get("c"), lambda: fill("c")), [None])

    def test_only_the_pages_that_were_read_are_conditions(self):
        fill(*(f"k{number:03}" for number in range(100)))
        self.assertEqual(self.runs(lambda tx: keys(tx.scan(limit=1)), lambda: fill("k050")), [["k000"]])
        self.assertEqual(self.runs(lambda tx: next(tx.scan(reverse=True)).key, lambda: fill("k000")), [b"k099"])
        self.assertEqual(self.runs(lambda tx: keys(tx.scan(reverse=True, limit=1)), lambda: fill("l")), [["k099"], ["l"]])
        self.assertEqual(table.transact(lambda tx: len(list(tx.scan()))), 101)

    def test_a_key_is_read_once(self):
        def read_twice(tx):
            first = tx.get("k")
            fill("k")
            return first, tx.get("k"), tx.multi_get(["k"])

        self.assertEqual(table.transact(read_twice), (None, None, [None]))

    def test_an_exception_counts_only_if_its_reads_are_valid(self):
        def require_both(tx):
            tx.set("written", "")
            if not (tx.get("a") or tx.get("b")):
                fill("a")
                raise KeyError("stale")
            raise KeyError("valid")

        self.assertRaisesRegex(KeyError, "valid", table.transact, require_both)
        self.assertIsNone(table.get("written"))

    def test_a_wrong_type_that_the_function_handles_is_a_condition(self):
        def describe(tx):
            tx.set("seen", "")
            try:
                return tx.multi_get(["k"])[0].value
            except aitta.RejectedError as error:
                return error.reason

        table.set_fields("k", {"field": ""})
        self.assertEqual(self.runs(describe, lambda: fill("k")), ["WRONG_TYPE", b"k"])

    def test_conflicts_end_at_the_timeout(self):
        def always_conflict(tx):
            tx.set("written", str(tx.get("k")))
            fill("k")

        self.assertRaisesRegex(aitta.ConflictError, "raise the timeout", table.transact, always_conflict, timeout=0.1)
        self.assertIsNone(table.get("written"))

    def test_an_increment_causes_a_conflict_only_if_its_key_is_read(self):
        self.assertEqual(self.runs(lambda tx: tx.increment("n", 2), lambda: table.increment("n")), [None])
        self.assertEqual(self.runs(lambda tx: tx.increment("n") or tx.get("n").value, lambda: table.increment("n")), [b"4", b"5"])
        fill("text")
        for function in lambda tx: tx.increment("text"), lambda tx: tx.increment("text") or tx.get("text"):
            self.assertRaisesRegex(aitta.RejectedError, "NOT_A_NUMBER", table.transact, function)

    def test_a_required_lock_outlasts_a_conflict_and_its_loss_ends_the_function(self):
        with table.lock("required", lease=600) as lock:
            self.assertEqual(self.runs(lambda tx: tx.require(lock) or bool(tx.get("k")), lambda: fill("k")), [False, True])
            self.assertRaises(ValueError, client.table().transact, lambda tx: tx.require(lock))
            self.assertRaises(aitta.LockLostError, self.runs, lambda tx: tx.require(lock) or tx.set("written", ""), lock.release)
            self.assertRaises(aitta.LockLostError, table.transact, lambda tx: tx.require(lock))
        self.assertIsNone(table.get("written"))

    def test_a_handle_ends_with_its_function(self):
        tx, scan = table.transact(lambda tx: (tx, tx.scan()))
        for late in lambda: tx.get("k"), lambda: tx.set("k", ""), lambda: tx.delete("k"), tx.count, tx.scan, lambda: next(scan):
            self.assertRaisesRegex(aitta.ClosedError, "function has ended", late)


class Leases(Case):
    def test_keys_vanish_with_the_block(self):
        with table.lease(600) as lease:
            table.set("a", "", lease=lease)
            table.multi_set({"b": "", "c": ""}, lease=lease.id)
            table.transaction(then=[ops.set("d", "", lease=lease)])
            table.transact(lambda tx: tx.set("e", "", lease=lease))
            self.assertEqual((lease.held, table.count(exact=True).keys), (True, 5))
        self.assertEqual((lease.held, lease.lost.is_set(), keys(table.scan())), (False, True, []))
        self.assertRaisesRegex(aitta.NotFoundError, "LEASE_NOT_FOUND", table.set, "a", "", lease=lease)

    def test_closing_the_client_revokes_its_leases(self):
        other = aitta.Client(NODE, timeout=120)
        with other.table(NAME).lease(600) as lease:
            table.set("a", "", lease=lease)
            other.close()
            self.assertEqual((lease.held, table.get("a")), (False, None))

    def test_reads_show_a_lease_and_writes_can_keep_it(self):
        def rewrite(tx):
            tx.get("got")
            tx.multi_get(["detached", "moved", "recreated", "counted"])
            list(tx.scan(prefix="scanned"))
            tx.delete("recreated")
            tx.increment("counted")
            tx.set("named", "", keep_lease=True)
            for key in "got", "got", "scanned", "unread", "recreated", "counted", "named":
                tx.set(key, "new")
            tx.set("detached", "", keep_lease=False)
            tx.set("moved", "", lease=other)
            tx.set("moved", "again")
            return [read.lease for read in tx.multi_get(["got", "moved", "recreated"])]

        kept = ["counted", "got", "named", "operation", "scanned", "set"]
        with table.lease(600) as other, table.lease(600, beside="got", holder="test") as lease:
            table.multi_set(dict.fromkeys([*kept, "detached", "moved", "recreated", "unread"], "1"), lease=lease)
            table.set("set", "", keep_lease=True)
            done = table.transaction(then=[ops.set("operation", "", keep_lease=True), ops.get("operation")])
            self.assertEqual([read.lease for read in (table.get("set"), *table.multi_get(["set"]), done.results[1])], [lease.id] * 3)
            self.assertEqual(table.transact(rewrite), [lease.id, other.id, ""])
            expected = {**dict.fromkeys(kept, lease.id), "moved": other.id, "detached": "", "recreated": "", "unread": ""}
            self.assertEqual({entry.key.decode(): entry.lease for entry in table.scan()}, expected)

    def test_a_lease_is_handed_over_by_its_id(self):
        granted = table.grant_lease(600)
        table.set("a", "", lease=granted)
        with aitta.Client(NODE, timeout=120) as other, other.table(NAME).take_over_lease(granted) as lease:
            self.assertEqual((lease.held, lease.detach(), lease.held), (True, granted, False))
        with table.watch(key="a") as watch:
            table.revoke_lease(granted)
            self.assertTrue(next(watch).lease_ended)
        table.revoke_lease(granted)
        self.assertRaisesRegex(aitta.NotFoundError, "LEASE_NOT_FOUND", table.take_over_lease(granted).__enter__)

    def test_a_registration_returns_after_a_loss_until_its_client_is_closed(self):
        with aitta.Client(NODE, timeout=120) as other, other.table(NAME).register("agent", "up", 600) as registration:
            first = table.get("agent").lease
            registration._lease.lost.set()
            until(lambda: registration.registered)
            self.assertNotEqual(table.get("agent").lease, first)
            until(lambda: not other._cluster().call("KeepAlive", kv.KeepAliveRequest(table=NAME, lease=first)).alive)
            other.close()
            self.assertEqual((registration.registered, table.get("agent")), (False, None))

    def test_the_service_discovery_of_the_guide(self):
        code = re.search(r"(?s)```python\n(with table.register.*?)```", Path(__file__).with_name("metadata.md").read_text(encoding="utf-8"))[1]
        self.assertLessEqual(len(list(filter(None, code.splitlines()))), 10)
        register, follow = code.split("\n\n")

        with ThreadPoolExecutor(2) as threads, aitta.Client(NODE, timeout=120) as other:
            stop = threading.Event()
            instance = {"table": other.table(NAME), "name": "a", "address": "a:25", "serve": lambda: stop.wait(120)}
            caller = {"table": other.table(NAME), "print": lambda *words: None}
            threads.submit(exec, register, instance)
            until(lambda: table.exists("mail/a"))
            threads.submit(exec, follow, caller)
            until(lambda: caller.get("addresses") == {b"mail/a": b"a:25"})
            stop.set()
            until(lambda: caller["addresses"] == {})


class Watches(Case):
    def test_a_listing_is_followed_by_the_changes_with_their_previous_values(self):
        fill("{w}a", "{w}b")
        with table.watch(prefix="{w}", list=True) as watch:
            table.transaction(then=[ops.set("{w}a", "new"), ops.delete("{w}b")])
            events = [next(watch) for _ in range(5)]
        self.assertEqual(
            [(event.kind, event.key, event.value, event.previous.value, event.continues) for event in events],
            [
                (Event.KIND_LISTED, b"{w}a", b"{w}a", b"", False),
                (Event.KIND_LISTED, b"{w}b", b"{w}b", b"", False),
                (Event.KIND_END_OF_LISTING, b"", b"", b"", False),
                (Event.KIND_SET, b"{w}a", b"new", b"{w}a", True),
                (Event.KIND_DELETE, b"{w}b", b"", b"{w}b", False),
            ],
        )

    def test_a_listing_continues_when_its_stream_breaks(self):
        names = [f"k{number:02}" for number in range(40)]
        table.multi_set({name: bytes(200_000) for name in names})
        with table.watch(list=True) as watch:
            events = []
            for _ in range(len(names) + 1):
                events.append(next(watch))
                if attempt := watch._stream._attempt:
                    attempt.cancel()
            fill("last")
            self.assertEqual(keys([*events, next(watch)]), [*names, "", "last"])


class Mirrors(Case):
    def await_same_keys(self, mirror, mirrored=table):
        mirrored.increment("m/step")
        deadline = time.monotonic() + 60
        while (state := mirror.state) != {entry.key: entry.value for entry in mirrored.scan(prefix="m/")}:
            self.assertLess(time.monotonic(), deadline)
            mirror.wait_for_change(state, 0.1)

    def test_a_mirror_has_what_a_scan_returns_after_each_kind_of_change(self):
        def replace(tx):
            tx.delete_range(prefix="m/a")
            for number in range(40, 80):
                tx.set(f"m/a{number}", "new")

        fill("other", *(f"m/a{number}" for number in range(40)))
        table.execute("SETBIT", "m/bitmap", 200_000_000, 1)
        with table.mirror(prefix="m/") as mirror:
            first = mirror.state
            commands = "SET m/a1 new, DEL m/a2, PEXPIRE m/a3 1, EXPIRE m/a4 3600, HSET m/hash field value, RENAME m/hash m/a5, "
            for command in (commands + "SETRANGE m/a6 20000 x, APPEND m/a6 y, SETRANGE m/new 30000 x, SETBIT m/bitmap 7 1").split(","):
                table.execute(*command.split())
                self.await_same_keys(mirror)
            self.assertEqual((len(first), mirror.get("m/a1"), mirror.get("m/a2")), (41, b"new", None))
            for change in lambda: table.transact(replace), lambda: table.delete_range(prefix="m/a5"), table.flush:
                change()
                self.await_same_keys(mirror)
        self.assertEqual(list(mirror), [])
        self.assertRaises(aitta.ClosedError, mirror.get, "m/a1")

    def test_a_mirror_is_empty_while_its_table_is_missing_and_follows_a_new_one(self):
        self.assertRaises(aitta.NotFoundError, client.table("python-brief").mirror().__enter__)
        brief = client.create_table("python-brief", partitions=1)
        self.addCleanup(client.drop_table, brief.name)
        brief.set("m/old", "")
        with brief.mirror() as mirror:
            old = mirror.state
            client.drop_table(brief.name)
            self.assertEqual((mirror.wait_for_change(old, 60), type(mirror.error)), ({}, aitta.NotFoundError))
            client.create_table(brief.name, partitions=1)
            self.await_same_keys(mirror, brief)
            self.assertIsNone(mirror.error)

    def test_a_forked_child_cannot_read_a_mirror_that_nothing_updates(self):
        with aitta.Client(NODE, timeout=120) as other, other.table(NAME).mirror() as mirror:
            self.enterContext(mock.patch.object(mirror._cluster, "_pid", os.getpid() + 1))
            self.assertRaisesRegex(aitta.ClosedError, "forked", mirror.get, "k")

    def test_exactly_one_event_of_a_range_deletion_affects_each_of_its_keys(self):
        names = [f"m/{number}" for number in range(40)]
        with table.watch(list=True) as watch:
            table.delete_range(prefix="m/")
            events = [next(watch) for _ in range(5)][1:]
        self.assertEqual([sum(aitta.affects(event, name) for event in events) for name in ["m", *names, "m0"]], [0, *[1] * 40, 0])
        self.assertEqual([aitta.affects(Event(kind=Event.KIND_SET, key=b"a"), key) for key in "ab"], [True, False])


class Arguments(Case):
    def test_no_argument_changes_its_meaning(self):
        async def coroutine(tx):
            tx.set("k", "")

        with table.lock("lock", lease=600) as lock:
            wrong = {
                "a lock as a lease": lambda: table.set("k", "", lease=lock),
                "seconds as a lease": lambda: table.multi_set({"k": ""}, lease=10),
                "an empty lease": lambda: ops.set("k", "", lease=""),
                "a lease that is both named and kept": lambda: table.set("k", "", lease="id", keep_lease=True),
                "a name as a lock": lambda: table.transact(lambda tx: tx.require("lock")),
                "text as a snapshot": lambda: table.open_snapshot("no token"),
                "a short lease": lambda: table.lease(0.5).__enter__(),
                "no lifetime": lambda: table.snapshot(lifetime=0).__enter__(),
                "text as reverse": lambda: table.scan(reverse="no"),
                "text as exact": lambda: table.count(exact="no"),
                "text as list": lambda: table.watch(list="no"),
                "a limit that means all": lambda: ops.scan(limit=0),
                "an empty end": lambda: ops.delete_range(start="a", end=""),
                "a negative limit": lambda: table.transact(lambda tx: tx.scan(limit=-1)),
                "a negative timeout": lambda: table.transact(lambda tx: tx.set("k", ""), timeout=-1),
                "a coroutine in the blocking client": lambda: table.transact(coroutine),
            }
            for name, call in wrong.items():
                with self.subTest(name):
                    self.assertRaises((TypeError, ValueError), call)
        self.assertIsNone(table.get("k"))


class Asyncio(Case, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.table = (await self.enterAsyncContext(aitta.aio.Client(NODE, timeout=120))).table(NAME)

    async def test_concurrent_functions_with_concurrent_reads(self):
        async def transfer(tx):
            a, b = [int(read.value) for read in await asyncio.gather(tx.get("a"), tx.get("b"))]
            tx.set("a", str(a - 1))
            tx.set("b", str(b + 1))
            return sum([int(entry.value) async for entry in tx.scan()])

        await self.table.multi_set({"a": "10", "b": "0"})
        self.assertEqual(await asyncio.gather(*[self.table.transact(transfer) for _ in range(10)]), [10] * 10)
        self.assertEqual((await self.table.get("b")).value, b"10")

    async def test_a_registration_outlasts_its_table(self):
        brief = client.create_table("python-registry", partitions=1)
        self.addCleanup(client.drop_table, brief.name)
        async with aitta.aio.Client(NODE, timeout=120) as other, other.table(brief.name).register("agent", "up", 5) as registration:
            await other.drop_table(brief.name)
            await asyncio.to_thread(until, lambda: isinstance(registration.error, aitta.NotFoundError))
            self.assertFalse(registration.registered)
            await other.create_table(brief.name, partitions=1)
            await asyncio.to_thread(until, lambda: registration.registered and brief.exists("agent"))
        self.assertIsNone(brief.get("agent"))

    async def test_a_mirror_yields_its_states(self):
        async with self.table.mirror(prefix="m/") as mirror:
            states = aiter(mirror)
            self.assertEqual(await anext(states), {})
            await self.table.set("m/a", "1")
            self.assertEqual(await anext(states), {b"m/a": b"1"})
            last = asyncio.ensure_future(anext(states, None))
            await asyncio.sleep(0)
        self.assertIsNone(await last)

    async def test_a_cancelled_task_leaves_no_lease_snapshot_or_write(self):
        entered = asyncio.Future()

        async def hold():
            async with self.table.lease(600) as lease, self.table.snapshot() as snapshot:

                async def hang(tx):
                    tx.set("written", "")
                    entered.set_result(snapshot)
                    await asyncio.Future()

                await self.table.set("leased", "", lease=lease)
                await self.table.transact(hang)

        task = asyncio.create_task(hold())
        await asyncio.wait([entered, task], return_when=asyncio.FIRST_COMPLETED)
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task
        self.assertEqual(await self.table.multi_get(["leased", "written"]), [None, None])
        with self.assertRaisesRegex(aitta.RejectedError, "SNAPSHOT_EXPIRED"):
            await entered.result().get("k")


unittest.main()
