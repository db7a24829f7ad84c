"""Which nodes a client knows, and which of them gets a request."""

import random
from collections.abc import Collection, Iterator

from .. import _aio_runtime as runtime
from .._grpc import Connection
from .._network import Endpoint, Network
from .._routes import Routes
from ..v1 import admin_pb2 as admin
from .node import Node, Purpose


class Nodes:
    """The nodes of the topology are preferred. The given endpoints serve while none of those is connected, as behind a proxy.

    Any thread may choose a node. Only one at a time learns and prunes, and replaces collections instead of changing them.
    """

    def __init__(self, network: Network) -> None:
        self.routes = Routes(admin.Topology())
        self.connected = runtime.Event()
        self._network = network
        self._given = [Node(network, [endpoint], None, self.connected) for endpoint in network.given]
        self._learned: dict[str, Node] = {}
        self._retired: list[Node] = []

    def choose(self, purpose: Purpose, primary: str | None, tried: Collection[Node]) -> tuple[Node, Connection] | None:
        """Prefers the primary, then a healthy node at random, and takes one that was tried only if no other is connected."""
        if (node := self._learned.get(primary or "")) and node not in tried and (connection := node.connection(purpose)):
            return node, connection
        for wants_tried in (False, True) if tried else (False,):
            for node in self._candidates():
                if (node in tried) == wants_tried and (connection := node.connection(purpose)):
                    return node, connection
        for node in self._candidates():
            node.connection(purpose, is_urgent=True)
        return None

    def connect(self, purpose: Purpose) -> None:
        """Opens connections ahead of their first call."""
        for node in self._candidates():
            node.connection(purpose)

    def _candidates(self) -> Iterator[Node]:
        learned, healthy = self._learned, self.routes.healthy
        yield from _rotated([node for name, node in learned.items() if name in healthy])
        yield from (node for name, node in learned.items() if name not in healthy)
        # The address of a removed node may belong to another cluster by now.
        if not any(node.is_connected() for node in learned.values()):
            yield from _rotated(self._given)

    def problems(self) -> str:
        return "; ".join(dict.fromkeys(node.problem for node in [*self._given, *self._learned.values()][:8]))

    def learn(self, topology: admin.Topology) -> bool:
        """Returns false for the topology of a node that lags behind, or knows none yet."""
        known = self.routes
        if not topology.cluster_id or (topology.cluster_id == known.cluster_id and topology.epoch < known.epoch):
            return False
        routes, learned = Routes(topology), {}
        for name, endpoints in self._endpoints(topology):
            node = self._learned.get(name)
            if not node or (set(node.endpoints), node.cluster_id) != (set(endpoints), topology.cluster_id):
                node = Node(self._network, endpoints, topology.cluster_id, self.connected)
            if name in routes.healthy:
                if name not in known.healthy:
                    node.end_pause()
                node.connection("calls")
            learned[name] = node
        self._retired = [*self._retired, *(node for name, node in self._learned.items() if learned.get(name) is not node)]
        self.routes, self._learned = routes, learned
        return True

    def _endpoints(self, topology: admin.Topology) -> Iterator[tuple[str, list[Endpoint]]]:
        """For each node, the advertised endpoints that may be tried. The kind that the client was given comes first."""
        given = {str(endpoint) for endpoint in self._network.given}
        is_outside = any(node.external.grpc_endpoint in given for node in topology.nodes)
        for node in topology.nodes:
            advertised = [node.grpc_endpoint, node.external.grpc_endpoint][:: -1 if is_outside else 1]
            endpoints = list(filter(self._network.may_reach, map(Endpoint.parse, filter(None, advertised))))
            if endpoints and node.state != admin.NODE_STATE_REMOVED:
                yield node.id, endpoints

    def prune(self) -> bool:
        """Closes the nodes that have left the topology, once their calls have ended. Returns whether a connection was lost."""
        idle = [node for node in self._retired if node.is_idle()]
        self._retired = [node for node in self._retired if node not in idle]
        for node in idle:
            node.close()
        return sum(node.prune() for node in [*self._given, *self._learned.values()]) > 0

    def close(self) -> None:
        for node in [*self._given, *self._learned.values(), *self._retired]:
            node.close()
        self.connected.set()


def _rotated(nodes: list[Node]) -> list[Node]:
    first = random.randrange(len(nodes) or 1)
    return nodes[first:] + nodes[:first]
