"""The entry point."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Hashable, Sequence
from typing import Literal

from .. import _aio_runtime as runtime
from .._arguments import flag, integer, reading, seconds, text
from .._network import File, Network
from .._routes import Positions
from ..errors import ClosedError
from ..v1 import admin_pb2 as admin
from ..v1.kv_pb2 import GetTimeRequest
from .cluster import Cluster, Write
from .table import Table


class Client:
    """The connections to a cluster. Create one, share it, and close it at the end.

    It connects at its first call, and anew in a forked process or in another event loop.

    endpoints: HOST:PORT of some nodes or of a proxy, as a list or separated by commas. The client learns the other nodes
        from them, and uses these endpoints only while it cannot reach the nodes at their advertised addresses.
    timeout: the seconds for a call with its retries, and for a broken stream to be resumed. A frozen node is noticed
        after 15 s, so a shorter timeout makes calls fail meanwhile.
    tls: True to trust the system's authorities, or the path of a PEM file with those to trust.
    server_name: the name that the certificates of all nodes must have. By default, a node's certificate must have the
        node's own host, or that of the first endpoint.
    token: an access token, or a function that returns the current one without blocking.
    certificate: the paths of two PEM files, a client certificate and its key, which identify the user if there is no
        token. Implies TLS. They are read once, so create a new client when the certificate has been renewed.
    allow_plaintext_credentials: whether the token may be sent without TLS to other hosts than localhost and loopback
        addresses, and through a proxy.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] = "127.0.0.1:7400",
        *,
        timeout: float = 30,
        tls: bool | File = False,
        server_name: str | None = None,
        token: str | Callable[[], str] | None = None,
        certificate: tuple[File, File] | None = None,
        allow_plaintext_credentials: bool = False,
    ) -> None:
        self._timeout = seconds("timeout", timeout)
        if self._timeout <= 0:
            raise ValueError(f"timeout must be above 0, not {timeout}")
        self._network = Network(endpoints, tls, server_name, token, certificate, allow_plaintext_credentials)
        self._positions = Positions()
        self._clusters: dict[Hashable, Cluster] = {}
        self._is_closed = False

    def table(
        self,
        name: str = "default",
        *,
        consistency: Literal["strong", "lease", "session", "eventual"] | None = None,
        max_staleness: float | None = None,
    ) -> Table:
        """Reads have the table's default consistency unless one is given.

        Lease reads are strong reads without the majority's confirmation, and can be stale if the primary's clocks stand still.
        Session reads see all that this client has written or read before. `max_staleness` bounds eventual reads.
        """
        return Table(self._cluster, text("the table's name", name), reading(consistency, max_staleness))

    async def create_table(
        self,
        name: str,
        *,
        partitions: int | None = None,
        replicas: int | None = None,
        options: admin.TableOptions | None = None,
        single_partition: bool = False,
    ) -> Table:
        """Rejected with TABLE_EXISTS if there is one. The arguments are those of CreateTableRequest in admin.proto."""
        request = admin.CreateTableRequest(
            name=text("the table's name", name),
            partitions=None if partitions is None else integer("partitions", partitions, 1),
            replicas=None if replicas is None else integer("replicas", replicas, 1),
            options=options,
            single_partition=flag("single_partition", single_partition),
        )
        await self._cluster().call("CreateTable", request, write=Write())
        return self.table(name)

    async def list_tables(self) -> list[admin.Table]:
        """The tables that the caller may read, with their `name`, `partitions`, `replicas` and `options`."""
        return list((await self._cluster().call("ListTables", admin.ListTablesRequest())).tables)

    async def drop_table(self, name: str) -> None:
        """Removes a table with its data. Raises NotFoundError if there is none."""
        await self._cluster().call("DropTable", admin.DropTableRequest(name=text("the table's name", name)), write=Write())

    async def cluster_time(self) -> float:
        """The Unix time in seconds, on the clock by which keys expire."""
        return int((await self._cluster().call("GetTime", GetTimeRequest())).now_millis) / 1000

    async def close(self) -> None:
        """Releases the client's locks, revokes its leases, and ends its calls and watches with ClosedError."""
        self._is_closed = True
        if cluster := self._clusters.get(runtime.scope()):
            await runtime.shielded(cluster.close)

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _cluster(self) -> Cluster:
        if self._is_closed:
            raise ClosedError("the client is closed", "CLIENT_CLOSED")
        scope = runtime.scope()
        if (cluster := self._clusters.get(scope)) and not cluster.closed.is_set():
            return cluster
        known = admin.Topology()
        for other, cluster in self._clusters.copy().items():
            known = cluster.nodes.routes.topology if cluster.nodes.routes.cluster_id else known
            if cluster.closed.is_set():
                self._clusters.pop(other, None)
        reference = weakref.ref(self)

        def is_wanted() -> bool:
            return (client := reference()) is not None and not client._is_closed

        fresh = Cluster(self._network, self._timeout, self._positions, is_wanted)
        # Of several threads that make their first call at once, one wins.
        if (cluster := self._clusters.setdefault(scope, fresh)) is fresh:
            # A worker may be forked long after the given nodes were replaced.
            cluster.nodes.learn(known)
            runtime.spawn(cluster.follow)
        return cluster
