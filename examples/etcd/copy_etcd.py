"""Copies a live etcd into an empty table of Aitta, with its leases, and follows it until the switch.

To switch, stop the writers and send SIGUSR1. The exit code is 0 only if the table then has the same keys as etcd.
Aitta's access token is read from AITTA_TOKEN. See docs/operating/migration.md.
"""

import argparse
import json
import os
import signal
import ssl
import sys
import time
from base64 import b64decode, b64encode
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, closing
from http.client import HTTPException
from typing import Any, NamedTuple, TypeVar
from urllib.error import HTTPError
from urllib.request import urlopen

import aitta

T = TypeVar("T")

# In seconds: for one response of etcd, and for a request with its retries.
RESPONSE_TIMEOUT = 20
RETRY_TIMEOUT = 60
POLL_INTERVAL = 0.2
LONGEST_LEASE = 86_400
# For one page from etcd, and one request to Aitta.
BATCH_KEYS = 1000
BATCH_BYTES = 2**20
ALL_KEYS = {"key": "AA==", "range_end": "AA=="}


class Incomplete(Exception):
    """The table is no copy of etcd, and will not become one."""


class Entry(NamedTuple):
    key: bytes
    value: bytes | None  # None: deleted.
    lease: int  # etcd's id; 0 for none.

    @staticmethod
    def of(kv: dict[str, Any], is_deleted: bool = False) -> "Entry":
        return Entry(b64decode(kv["key"]), None if is_deleted else b64decode(kv.get("value", "")), int(kv.get("lease", 0)))


class Etcd:
    """Reads etcd 3.4 or later through its JSON gateway, which is on its client port."""

    def __init__(self, url: str, tls: ssl.SSLContext) -> None:
        self.url, self.tls = url.rstrip("/"), tls

    def revision(self) -> int:
        return int(self.call("kv/range", {"key": "AA==", "count_only": True})["header"]["revision"])

    def lease_duration(self, lease: int) -> int:
        """0 if the lease has ended. The deletions of its keys are then among the next changes."""
        return int(self.call("lease/timetolive", {"ID": str(lease)}).get("grantedTTL", 0))

    def pages(self, revision: int) -> Iterator[list[Entry]]:
        request: dict[str, Any] = {**ALL_KEYS, "revision": revision, "limit": BATCH_KEYS}
        while entries := [Entry.of(kv) for kv in self.call("kv/range", request).get("kvs", [])]:
            yield entries
            request["key"] = b64encode(entries[-1].key + b"\0").decode()

    def changes(self, after: int) -> tuple[list[Entry], int]:
        """The next changes, and the revision of the last. etcd must have a later revision."""

        def watch() -> tuple[list[Entry], int]:
            # It begins one revision early: older releases lose a deletion at exactly the revision of a compaction.
            with self.post("watch", {"create_request": {**ALL_KEYS, "start_revision": after}}) as stream:
                for line in stream:
                    if not line.endswith(b"\n") or "result" not in (message := json.loads(line)):
                        break
                    if "compact_revision" in (result := message["result"]):
                        raise Incomplete(f"etcd has compacted the changes after revision {after}; let it keep a longer history")
                    if events := [event for event in result.get("events", []) if int(event["kv"]["mod_revision"]) > after]:
                        entries = [Entry.of(event["kv"], event.get("type") == "DELETE") for event in events]
                        return entries, int(events[-1]["kv"]["mod_revision"])
            raise OSError("the watch has ended")

        return self.retrying(watch)

    def call(self, method: str, request: dict[str, Any]) -> Any:
        def send() -> Any:
            with self.post(method, request) as response:
                return json.load(response)

        return self.retrying(send)

    def post(self, method: str, request: dict[str, Any]) -> Any:
        try:
            return urlopen(f"{self.url}/v3/{method}", json.dumps(request).encode(), RESPONSE_TIMEOUT, context=self.tls)
        except HTTPError as error:
            with closing(error):
                problem = error.read().decode(errors="replace").strip()
            if "has been compacted" in problem:
                raise Incomplete(f"etcd has compacted revision {request['revision']} meanwhile; let it keep a longer history") from None
            raise (Incomplete if error.code < 500 else OSError)(f"etcd has rejected {method} with {error.code}: {problem}") from None

    def retrying(self, attempt: Callable[[], T]) -> T:
        deadline = time.monotonic() + RETRY_TIMEOUT
        while True:
            try:
                return attempt()
            except (OSError, HTTPException) as error:
                if time.monotonic() > deadline:
                    raise Incomplete(f"{self.url} has not responded for {RETRY_TIMEOUT} s: {error}") from None
                print(f"trying {self.url} again: {error}", file=sys.stderr)
                time.sleep(1)


def batches(entries: Iterable[Entry]) -> Iterator[list[Entry]]:
    batch, size = list[Entry](), 0
    for entry in entries:
        batch.append(entry)
        size += len(entry.key) + len(entry.value or b"")
        if len(batch) == BATCH_KEYS or size >= BATCH_BYTES:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


class Copy:
    """The table, as of `revision`. Each lease of etcd has one in Aitta, which the client renews for as long as it has keys.

    When a lease ends in etcd, the deletions of its keys arrive like any others. So no clock decides when a key vanishes.
    """

    def __init__(self, etcd: Etcd, table: aitta.Table, shortest_lease: float) -> None:
        self.etcd, self.table, self.shortest_lease = etcd, table, shortest_lease
        self.revision = etcd.revision()
        self.lease_of_key: dict[bytes, int] = {}
        # By etcd's id. Closing the ExitStack revokes the lease.
        self.leases: dict[int, tuple[aitta.KeyLease, ExitStack]] = {}
        self.key_counts = Counter[int]()

    def apply(self, changes: list[Entry]) -> None:
        groups, left = defaultdict(list), set()
        for entry in {entry.key: entry for entry in changes}.values():
            groups[None if entry.value is None else entry.lease].append(entry)
            if former := self.lease_of_key.pop(entry.key, 0):
                self.key_counts[former] -= 1
                left.add(former)
            if entry.lease:
                self.lease_of_key[entry.key] = entry.lease
                self.key_counts[entry.lease] += 1
        for lease, entries in groups.items():
            for batch in batches(entries):
                if lease is None:
                    self.table.multi_delete([entry.key for entry in batch])
                else:
                    attached = self.lease(lease, batch[0].key) if lease else None
                    self.table.multi_set({entry.key: entry.value or b"" for entry in batch}, ttl=0, lease=attached)
        for unused in [lease for lease in left if not self.key_counts[lease]]:
            del self.key_counts[unused]
            self.leases.pop(unused)[1].close()

    def lease(self, lease: int, key: bytes) -> aitta.KeyLease:
        if lease not in self.leases:
            duration, stack = max(self.etcd.lease_duration(lease), self.shortest_lease), ExitStack()
            if duration > LONGEST_LEASE:
                raise Incomplete(f"the key {key!r} has a lease of {duration} s, but Aitta's leases last at most {LONGEST_LEASE} s")
            self.leases[lease] = stack.enter_context(self.table.lease(duration, beside=key, holder=f"etcd lease {lease:016x}")), stack
        return self.leases[lease][0]

    def catch_up(self) -> bool:
        """Returns whether etcd had other changes than deletions of keys with a lease."""
        target, has_writes = self.etcd.revision(), False
        if target < self.revision:
            raise Incomplete(f"etcd has gone back from revision {self.revision} to {target}")
        while self.revision < target:
            changes, self.revision = self.etcd.changes(self.revision)
            has_writes |= any(entry.value is not None or entry.key not in self.lease_of_key for entry in changes)
            self.apply(changes)
        if not all(lease.held for lease, _ in self.leases.values()):
            raise Incomplete("a lease was lost in Aitta, and its keys with it; if Aitta was unavailable, raise --shortest-lease")
        return has_writes

    def compare(self) -> int:
        """Returns the number of keys."""
        count = 0
        for batch in batches(entry for page in self.etcd.pages(self.revision) for entry in page):
            count += len(batch)
            for entry, found in zip(batch, self.table.multi_get([entry.key for entry in batch]), strict=True):
                lease = self.leases[entry.lease][0].id if entry.lease else ""
                if not found or (found.value, found.lease) != (entry.value, lease):
                    raise Incomplete(f"the key {entry.key!r} differs; nothing else may write to the table before the switch")
        if (stored := sum(1 for _ in self.table.scan(keys_only=True))) != count:
            raise Incomplete(f"the table has {stored} keys, but etcd has {count}; nothing else may write to it before the switch")
        return count


def migrate(copy: Copy) -> None:
    switches: list[int] = []
    signal.signal(signal.SIGUSR1, lambda number, _: switches.append(number))
    for page in copy.etcd.pages(copy.revision):
        copy.apply(page)
    copy.catch_up()
    print(f"following etcd. To switch, stop its writers and run: kill -USR1 {os.getpid()}", flush=True)
    while True:
        time.sleep(POLL_INTERVAL)
        is_switching = bool(switches)
        copy.catch_up()
        if is_switching:
            switches.clear()
            keys = copy.compare()
            time.sleep(1)
            if not copy.catch_up():
                break
            print("not switched: etcd still gets writes. Stop them, and send the signal again", flush=True)
    for lease, _ in copy.leases.values():
        lease.detach()
    print(f"complete at revision {copy.revision}: {keys} keys compared. Nothing renews the {len(copy.leases)} leases now")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("etcd", help="a client URL of etcd, such as http://10.0.0.5:2379")
    parser.add_argument("aitta", help="HOST:PORT of Aitta's nodes, separated by commas")
    parser.add_argument("--table", default="default", help="an empty table (default: %(default)s)")
    parser.add_argument("--shortest-lease", type=float, default=30, metavar="SECONDS", help="lengthens shorter leases (default: 30)")
    parser.add_argument("--etcd-ca", metavar="FILE", help="the authorities to trust for an https:// URL")
    parser.add_argument("--etcd-certificate", nargs=2, metavar=("FILE", "KEY_FILE"), help="a client certificate for etcd")
    parser.add_argument("--aitta-ca", metavar="FILE", help="connect to Aitta with TLS, and trust these authorities")
    options = parser.parse_args()
    if not options.etcd.startswith(("http://", "https://")):
        parser.error("etcd's URL must begin with http:// or https://")
    if not 1 <= options.shortest_lease <= LONGEST_LEASE:
        parser.error(f"--shortest-lease must be from 1 to {LONGEST_LEASE}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        tls = ssl.create_default_context(cafile=options.etcd_ca)
        if options.etcd_certificate:
            tls.load_cert_chain(*options.etcd_certificate)
        with aitta.Client(options.aitta, tls=options.aitta_ca or False, token=os.environ.get("AITTA_TOKEN")) as client:
            table = client.table(options.table, consistency="strong")
            if list(table.scan(keys_only=True, limit=1)):
                sys.exit(f"the table {table.name!r} is not empty. Flush it, or name another with --table")
            migrate(Copy(Etcd(options.etcd, tls), table, options.shortest_lease))
    except (Incomplete, aitta.AittaError, OSError, ValueError, KeyboardInterrupt) as error:
        sys.exit(f"the copy is incomplete: {str(error) or 'it was interrupted'}. Start again with an empty table")


if __name__ == "__main__":
    main()
