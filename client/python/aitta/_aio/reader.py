"""The reads that tables and snapshots share."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, cast

from .._arguments import Data, encode, encode_all, flag, integer, key_range
from .._results import batch_results
from .._retries import Backoff
from .._routes import routing_key
from ..errors import BatchError, UnavailableError
from ..v1 import kv_pb2 as kv
from .cluster import Cluster, Write


class Reader:
    """The methods of both `Table` and `Snapshot`."""

    def __init__(self, cluster: Callable[[], Cluster], name: str, reading: dict[str, Any]) -> None:
        self.name = name
        self._cluster = cluster
        self._reading = reading

    async def _call(self, method: str, request: Any, write: Write | None = None) -> Any:
        cluster = self._cluster()
        request.table = self.name
        consistency = getattr(request, "consistency", None)
        has_default_level = consistency == kv.READ_CONSISTENCY_UNSPECIFIED and not request.header.snapshot
        if consistency == kv.READ_CONSISTENCY_SESSION or (has_default_level and cluster.nodes.routes.may_default_to_session(self.name)):
            del request.header.seen[:]
            request.header.seen.extend(cluster.positions.of(self.name))
        response = await cluster.call(method, request, routing_key(request), write)
        cluster.positions.learn(self.name, response.header.positions)
        cluster.notice(response.header.epoch)
        return response

    async def get(self, key: Data) -> kv.GetResponse | None:
        """The key's `value`, `version`, `remaining_millis`, and the id of its `lease` or ""; None if the key is missing."""
        response: kv.GetResponse = await self._call("Get", kv.GetRequest(key=encode(key), **self._reading))
        return response if response.found else None

    async def exists(self, key: Data) -> bool:
        return bool((await self._call("Exists", kv.ExistsRequest(key=encode(key), **self._reading))).found)

    async def time_to_live(self, key: Data) -> float | None:
        """The remaining seconds. math.inf if the key has no time to live, and None if it is missing."""
        response: kv.TimeToLiveResponse = await self._call("TimeToLive", kv.TimeToLiveRequest(key=encode(key), **self._reading))
        if not response.found:
            return None
        return response.remaining_millis / 1000 if response.HasField("remaining_millis") else math.inf

    async def multi_get(self, keys: Iterable[Data]) -> list[kv.KeyRead | None]:
        """Like `get` for each key, in one call. Raises BatchError if some keys fail."""
        request = kv.MultiGetRequest(keys=encode_all(keys), **self._reading)
        backoff = Backoff(self._cluster().timeout)
        while True:
            reads = (await self._call("MultiGet", request)).reads
            try:
                return batch_results(reads, [read if read.found else None for read in reads])
            except BatchError as batch:
                # The call has succeeded, so it was not repeated for the keys of an unavailable partition.
                error = next((result for result in batch.results if isinstance(result, UnavailableError)), None)
                if error is None:
                    raise
            if (pause := backoff.next_pause()) is None:
                raise error
            await self._cluster().closed.wait(pause)

    def scan(
        self,
        *,
        prefix: Data = b"",
        tag: Data | None = None,
        start: Data = b"",
        end: Data | None = None,
        ordered: bool = False,
        reverse: bool = False,
        keys_only: bool = False,
        limit: int | None = None,
        page_size: int | None = None,
        relaxed: bool = False,
        cursor: bytes | None = None,
        with_condition: bool = False,
    ) -> Scan:
        """The keys of a range. Outside a `Snapshot`, each partition is read as of its own point in time, and an ordered scan
        of several partitions reads each page from a newer state.

        reverse: in descending order. Implies `ordered`.
        relaxed: continue in a newer snapshot if the scan's own is gone, because it was not used for 30 s or its node was
            lost. A key that exists throughout is still returned once. Otherwise the scan is rejected with SCAN_EXPIRED.
        cursor: continue an earlier scan of the same range after one of its pages. See `Scan.page`.
        with_condition: collect compares for `Table.transaction` in `Scan.unchanged`. Implies `ordered`.
        """
        if cursor is not None and not encode(cursor):
            raise ValueError("an empty cursor means that the scan is complete; pass None to begin one")
        request = kv.ScanRequest(
            range=key_range(prefix, tag, start, end),
            ordered=flag("ordered", ordered),
            reverse=flag("reverse", reverse),
            with_condition=flag("with_condition", with_condition),
            keys_only=flag("keys_only", keys_only),
            relaxed=flag("relaxed", relaxed),
            cursor=cursor,
            **self._reading,
        )
        remaining = math.inf if limit is None else integer("limit", limit, 0)
        return Scan(self, request, remaining, math.inf if page_size is None else integer("page_size", page_size, 1))

    async def count(
        self, *, prefix: Data = b"", tag: Data | None = None, start: Data = b"", end: Data | None = None, exact: bool = False
    ) -> kv.CountResponse:
        """The number of `keys` in a range, and their `bytes`. Both are estimates, unless the result's `exact` is set.

        exact: count the keys one by one, for which the client's timeout must leave time.
        """
        request = kv.CountRequest(range=key_range(prefix, tag, start, end), exact=flag("exact", exact), **self._reading)
        return cast(kv.CountResponse, await self._call("Count", request))


class Scan:
    """An iterator of entries, for one reader. After a cancelled or failed read, the next one continues at the same key.

    unchanged: for `with_condition`, the compares that hold while the pages that were fetched so far are unchanged.
    """

    def __init__(self, reader: Reader, request: kv.ScanRequest, limit: float, page_size: float) -> None:
        self.unchanged: list[kv.Compare] = []
        self._reader, self._request, self._remaining, self._page_size = reader, request, limit, page_size
        self._entries: deque[kv.ScanEntry] = deque()

    async def page(self) -> tuple[list[kv.ScanEntry], bytes | None]:
        """The entries up to the end of the next page, which may be none, and the cursor after them. None: no keys are left."""
        if self._request.ends_at_limit:
            raise RuntimeError("Iterating has read this scan's last page without a cursor. With a limit, either iterate or call page().")
        if not self._entries and self._remaining > 0:
            await self._fetch(wants_cursor=True)
        entries, self._entries = list(self._entries), deque()
        return entries, self._request.cursor or None

    def __aiter__(self) -> Scan:
        return self

    async def __anext__(self) -> kv.ScanEntry:
        while not self._entries:
            if self._remaining <= 0:
                raise StopAsyncIteration
            await self._fetch(wants_cursor=False)
        return self._entries.popleft()

    async def _fetch(self, wants_cursor: bool) -> None:
        size = min(self._remaining, self._page_size)
        self._request.limit = 0 if size == math.inf else int(size)
        self._request.ends_at_limit = not wants_cursor and size == self._remaining < math.inf
        page: kv.ScanResponse = await self._reader._call("ScanPage", self._request)
        if self._request.with_condition:
            self.unchanged.append(page.unchanged)
        self._entries.extend(page.entries)
        self._request.cursor = page.cursor
        self._remaining = self._remaining - len(page.entries) if page.cursor else 0
