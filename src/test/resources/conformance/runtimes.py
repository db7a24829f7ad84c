"""The Python package after a fork, under gevent, and with cancellations. The environment is that of features.py."""

import asyncio
import gc
import os
import subprocess
import sys
import time
import unittest

import aitta
import aitta.aio
import anyio

NODE = "localhost:" + os.environ["PORT"]
SECURE = {"tls": os.environ["CA"], "token": os.environ["WRITER"]}

FORKS = """
import asyncio, os, sys, aitta, aitta.aio

table = aitta.Client(NODE, **SECURE).table()
concurrent = aitta.aio.Client(NODE, **SECURE).table()
table.set("forks", "0")
if "gevent" not in sys.modules:
    asyncio.run(concurrent.get("forks"))
with table.lock("forking", lease=600) as lease, table.watch(key="forks") as watch:
    for _ in range(3):
        if os.fork() == 0:
            assert not lease.held
            table.increment("forks")
            assert next(watch).value == b"1"
            aitta.Client(NODE, **SECURE).table().increment("forks")
            if "gevent" not in sys.modules:
                asyncio.run(concurrent.get("forks"))
            sys.exit()  # Leaves the lock's block.
    print([os.wait()[1] for _ in range(3)], [int(next(watch).value) for _ in range(6)])
    print(lease.held and table.transaction(when=[lease.if_held], then=[aitta.ops.delete("forks")]).succeeded)
"""

GEVENT = "from gevent import monkey; monkey.patch_all()\n"

GREENLETS = """
import gevent, aitta

table = aitta.Client(NODE, **SECURE).table()
table.set("green", "0")

def count():
    with table.lock("green-lock"):
        number = int(table.get("green").value)
        gevent.sleep(0.01)
        table.set("green", str(number + 1))

def listen():
    with table.watch(key="green") as watch:
        listening.append(watch)
        return next(event.value for event in watch if event.value == b"3")

listening = []
listeners = [gevent.spawn(listen) for _ in range(30)]
while len(listening) < 30:
    gevent.sleep(0.01)
gevent.joinall([gevent.spawn(count) for _ in range(3)], raise_error=True)
print({listener.get() for listener in listeners})
"""


class Processes(unittest.TestCase):
    def output_of(self, program):
        code = f"NODE, SECURE = {NODE!r}, {SECURE!r}\n" + program
        done = subprocess.run([sys.executable, "-W", "ignore::DeprecationWarning", "-c", code], capture_output=True, text=True, timeout=120)
        self.assertFalse(done.returncode or done.stderr, done.stderr)
        return done.stdout

    def test_children_use_inherited_and_own_clients_and_leave_the_parent_its_lock(self):
        for prologue in "", GEVENT:
            with self.subTest(prologue):
                self.assertEqual(self.output_of(prologue + FORKS), "[0, 0, 0] [1, 2, 3, 4, 5, 6]\nTrue\n")

    def test_a_greenlet_that_waits_blocks_no_other(self):
        self.assertEqual(self.output_of(GEVENT + GREENLETS), "{b'3'}\n")

    def test_a_client_that_is_dropped_ends_its_threads(self):
        before = set(sys._current_frames())
        self.assertIsNone(aitta.Client(NODE, **SECURE).table().get("missing"))
        deadline = time.monotonic() + 60
        while set(sys._current_frames()) - before:
            self.assertLess(time.monotonic(), deadline)
            gc.collect()
            time.sleep(0.05)


class Cancellations(unittest.TestCase):
    def setUp(self):
        self.table = self.enterContext(aitta.Client(NODE, **SECURE)).table()
        self.concurrent = aitta.aio.Client(NODE, **SECURE).table()

    def test_the_blocking_watch_has_a_timeout(self):
        with self.table.watch(key="polled") as watch:
            self.assertEqual([watch.poll(0), watch.poll(0.05)], [None, None])
            self.table.set("polled", "1")
            self.assertEqual(watch.poll(60).value, b"1")

    def test_iterators_advance_although_each_read_is_cancelled_at_once(self):
        async def impatient(iterator):
            deadline = time.monotonic() + 60
            while time.monotonic() < deadline:
                with anyio.move_on_after(0):
                    return await anext(iterator)
                await asyncio.sleep(0.01)
            self.fail("no read has succeeded")

        async def main():
            async with self.concurrent.watch(key="impatient") as watch:
                for value in b"1", b"2":
                    reading = asyncio.create_task(impatient(watch))
                    await asyncio.sleep(0.05)
                    await self.concurrent.set("impatient", value)
                    self.assertEqual((await reading).value, value)

            election = self.concurrent.election("impatient-election")
            leaders = election.observe()
            self.assertIsNone(await impatient(leaders))
            async with election.campaign("ann", lease=600):
                self.assertEqual(await impatient(leaders), "ann")

        asyncio.run(main())

    def test_a_scan_continues_after_each_cancelled_read(self):
        async def main():
            await self.concurrent.multi_set({f"{{scan}}{number}": "" for number in range(5)})
            scan, keys = self.concurrent.scan(prefix="{scan}", ordered=True, page_size=1), []
            while len(keys) < 5:
                with anyio.move_on_after(0) as scope:
                    keys.append((await anext(scan)).key)
                if scope.cancelled_caught:
                    keys.append((await anext(scan)).key)
            self.assertEqual(keys, [b"{scan}%d" % number for number in range(5)])

        asyncio.run(main())

    def test_a_cancel_scope_releases_the_lock_although_the_program_ends(self):
        async def main():
            with anyio.CancelScope() as scope:
                async with aitta.aio.Client(NODE, **SECURE) as client, client.table().lock("scope", lease=600):
                    scope.cancel()
                    await anyio.sleep_forever()

        anyio.run(main)
        self.assertIsNone(self.table.election("scope").leader())

    def test_the_end_of_the_event_loop_releases_the_locks_of_its_tasks(self):
        async def hold(entered):
            async with self.concurrent.lock("left", lease=600):
                entered.set()
                await asyncio.Future()

        async def main():
            self.task = asyncio.create_task(hold(entered := asyncio.Event()))
            await entered.wait()

        asyncio.run(main())
        self.assertIsNone(self.table.election("left").leader())


unittest.main()
