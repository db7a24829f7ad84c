"""Runs examples/etcd/copy_etcd.py, which is beside this file, against a real etcd. The argument is a node's endpoint."""

import contextlib
import json
import os
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
from base64 import b64encode
from pathlib import Path
from unittest import mock
from urllib.request import urlopen

import aitta
import copy_etcd

NODE = sys.argv.pop(1)
os.environ["no_proxy"] = "127.0.0.1"


def free_url():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"http://127.0.0.1:{listener.getsockname()[1]}"


def encoded(data):
    return b64encode(data).decode()


class Migration(unittest.TestCase):
    def setUp(self):
        client = self.enterContext(aitta.Client(NODE, timeout=120))
        self.table = client.create_table("from-etcd", partitions=2)
        self.addCleanup(client.drop_table, self.table.name)
        self.url, self.directory = free_url(), self.enterContext(tempfile.TemporaryDirectory())
        self.start_etcd()

    def start(self, *command, **options):
        process = self.enterContext(subprocess.Popen(command, **options))
        self.addCleanup(process.kill)
        return process

    def start_etcd(self):
        urls = f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}", f"--listen-peer-urls={free_url()}"
        self.server = self.start("etcd", f"--data-dir={self.directory}/data", *urls, stderr=subprocess.DEVNULL)

        def responds():
            with contextlib.suppress(OSError):
                return self.etcd("kv/range", key="AA==")

        self.until(responds)

    def start_copy(self):
        command = Path(__file__).with_name("copy_etcd.py"), self.url, NODE, "--table", self.table.name, "--shortest-lease=300"
        return self.start(sys.executable, *command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def following_copy(self):
        copy = self.start_copy()
        self.assertIn("following", copy.stdout.readline() or copy.stderr.read())
        return copy

    def copy_in_this_process(self):
        return copy_etcd.Copy(copy_etcd.Etcd(self.url, ssl.create_default_context()), self.table, 300)

    def etcd(self, method, **request):
        with urlopen(f"{self.url}/v3/{method}", json.dumps(request).encode(), 60) as response:
            return json.load(response)

    def put(self, key, value=b"", lease=0):
        return self.etcd("kv/put", key=encoded(key), value=encoded(value), lease=lease)["header"]["revision"]

    def grant(self, seconds=600):
        return self.etcd("lease/grant", TTL=seconds)["ID"]

    def until(self, condition):
        deadline = time.monotonic() + 60
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.02)

    def assert_fails(self, copy, problem):
        self.assertIn(problem, copy.communicate(timeout=120)[1])
        self.assertEqual(copy.returncode, 1)

    def test_keys_and_leases_are_followed_through_a_restart_and_handed_over(self):
        many = {b"many/%04d" % number: b"%d" % number for number in range(1100)}
        puts = [{"request_put": {"key": encoded(key), "value": encoded(value)}} for key, value in many.items()]
        for start in range(0, len(puts), 100):
            self.etcd("kv/txn", success=puts[start : start + 100])
        living, revoked = self.grant(), self.grant()
        for entry in (b"\xff\x00", b"\xfe"), (b"deleted",), (b"agent/1", b"up", living), (b"gone", b"", revoked), (b"freed", b"", revoked):
            self.put(*entry)
        copy = self.following_copy()
        ending = self.table.get("gone").lease

        self.server.kill()
        self.server.wait()
        self.start_etcd()
        self.etcd("kv/deleterange", key=encoded(b"deleted"))
        self.put(b"freed", b"for good")
        self.put(b"agent/2", b"up", living)
        self.etcd("lease/revoke", ID=revoked)
        expiring = self.grant(5)
        with contextlib.suppress(OSError):  # On a slow machine, the lease has ended already.
            self.put(b"expired", b"", expiring)
        self.until(lambda: "kvs" not in self.etcd("kv/range", key=encoded(b"expired")))
        self.until(lambda: not self.table.exists("gone"))

        copy.send_signal(signal.SIGUSR1)
        output, errors = copy.communicate(timeout=120)
        self.assertEqual(copy.returncode, 0, errors)
        self.assertIn("1104 keys compared", output)
        lasting = {**many, b"\xff\x00": b"\xfe", b"freed": b"for good"}
        self.assertEqual({entry.key: entry.value for entry in self.table.scan()}, {**lasting, b"agent/1": b"up", b"agent/2": b"up"})
        self.assertRaises(aitta.NotFoundError, self.table.take_over_lease(ending).__enter__)
        with self.table.take_over_lease(self.table.get("agent/1").lease) as lease:
            self.assertTrue(lease.held)
        self.assertEqual({entry.key: entry.value for entry in self.table.scan()}, lasting)

    def test_the_switch_waits_for_the_writers_to_stop(self):
        copy, compare, comparisons = self.copy_in_this_process(), copy_etcd.Copy.compare, []

        def compare_beside_a_writer():
            comparisons.append(compare(copy))
            if len(comparisons) == 1:
                self.put(b"late")
            return comparisons[-1]

        copy.compare = compare_beside_a_writer
        with mock.patch("builtins.print", lambda *_, **__: signal.raise_signal(signal.SIGUSR1)):
            copy_etcd.migrate(copy)
        self.assertEqual(comparisons, [0, 1])

    def test_a_compaction_of_what_is_still_needed_is_an_error(self):
        copy = self.copy_in_this_process()
        self.put(b"missed")
        self.etcd("kv/compaction", revision=self.put(b"last"))
        self.assertRaisesRegex(copy_etcd.Incomplete, "compacted the changes", copy.catch_up)
        self.assertRaisesRegex(copy_etcd.Incomplete, "compacted revision", copy.compare)

    def test_each_incomplete_copy_exits_with_an_error(self):
        self.put(b"key", b"value")
        copy = self.following_copy()
        self.table.set("key", "changed")
        copy.send_signal(signal.SIGUSR1)
        self.assert_fails(copy, "b'key' differs")
        self.assert_fails(self.start_copy(), "is not empty")
        self.table.flush()
        copy = self.following_copy()
        copy.terminate()
        self.assert_fails(copy, "it was interrupted")
        self.table.flush()
        self.put(b"long", b"", self.grant(100_000))
        self.assert_fails(self.start_copy(), "at most 86400 s")


unittest.main()
