package io.aitta.partition.replica.remote;

import com.google.common.collect.Iterables;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Queries;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.ReadGate;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaRefs;
import io.aitta.partition.replica.Requester;
import io.aitta.partition.replica.requests.PartitionNames;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.transport.DataTransport;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.DataMessage;
import io.aitta.proto.record.v1.ReplicaRequest;
import io.aitta.proto.record.v1.ReplicaResponse;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * Carries requests to the replicas of other nodes, and their responses directly to the node that waits for them.
 *
 * <p>A read of plain values is served on the transport's thread if possible, so that it does not queue behind writes.
 *
 * <p>If too much data waits to be sent, requests and the results of reads are rejected with OVERLOADED, which callers
 * retry. The outcomes of writes are always sent. Thread-safe.
 */
public final class RequestTransport implements ReplicaRefs {
    /** Limits the threads and the memory that slow reads can take. Further reads queue at the replicas' actors. */
    private final Semaphore readers =
            new Semaphore(Math.min(8, Runtime.getRuntime().availableProcessors() / 2) + 1);

    private final DataTransport network;
    private final LocalReplicas replicas;
    private final NodeClock clock;
    private final BiConsumer<PartitionId, Replica.Command> entities;

    // Set once, before any message arrives.
    @SuppressWarnings("NullAway.Init")
    private Requester router;

    /** @param entities sends a message to a partition's entity on this node, which is started if necessary */
    public RequestTransport(
            DataTransport network,
            LocalReplicas replicas,
            NodeClock clock,
            BiConsumer<PartitionId, Replica.Command> entities) {
        this.network = network;
        this.replicas = replicas;
        this.clock = clock;
        this.entities = entities;
    }

    /**
     * Starts receiving. Call it once, before the first request.
     *
     * @param responses gets the responses to the requests of this node
     * @param connectionLost called when the connection to a node is lost, so that pending responses from that node may
     *     never come
     */
    public void start(Requester responses, Consumer<NodeId> connectionLost) {
        router = responses;
        network.listen(new DataTransport.Listener() {
            @Override
            public void receive(NodeId from, DataMessage message) {
                if (message.hasRequest()) {
                    deliver(from, message.getRequest());
                } else if (message.hasResponse()) {
                    deliver(message.getResponse());
                }
            }

            @Override
            public void connectionLost(NodeId node) {
                replicas.tellConnectionLost(node);
                connectionLost.accept(node);
            }
        });
    }

    /**
     * Returns the reference of a replica. The reference of a replica on another node accepts only a
     * {@link Replica.Request}.
     */
    @Override
    public Ref of(PartitionId partition, NodeId node) {
        return node.equals(network.self())
                ? message -> entities.accept(partition, message)
                : message -> send(partition, node, (Replica.Request) message);
    }

    private void send(PartitionId partition, NodeId node, Replica.Request request) {
        var origin = request.replyTo() instanceof Remote remote
                ? remote
                : new Remote(this, network.self(), network.process());
        var encoded = RequestCodec.encode(request, clock.nanos())
                .setPartition(PartitionNames.encode(partition))
                .setOrigin(origin.node().value())
                .setOriginProcess(origin.process());
        var own = request instanceof Replica.Read ? replicas.get(partition) : null;
        if (own != null) {
            encoded.getReadBuilder()
                    .setSenderTerm(own.confirmer().termOf(partition).value());
        }
        if (!network.offer(node, DataMessage.newBuilder().setRequest(encoded).build())) {
            request.reject(ErrorReason.OVERLOADED, overloaded(node));
        }
    }

    private void deliver(NodeId from, ReplicaRequest encoded) {
        var partition = PartitionNames.decode(encoded.getPartition());
        var origin = new Remote(this, new NodeId(encoded.getOrigin()), encoded.getOriginProcess());
        var request = RequestCodec.decode(encoded, from, origin, clock.nanos());
        if (request instanceof Replica.Read read
                && read.query() instanceof Query.Keys keys
                && Iterables.all(
                        keys.gets(),
                        get -> Queries.needsOnlyValue(get) || get.hasAttempt() || Queries.onlyRenews(get))) {
            network.executeForRequestOf(from, () -> readHere(partition, read, keys));
        } else {
            tellActor(partition, request);
        }
    }

    private void readHere(PartitionId partition, Replica.Read read, Query.Keys keys) {
        Runnable leaveToActor = () -> tellActor(partition, read);
        var replica = replicas.get(partition);
        if (replica == null || !readers.tryAcquire()) {
            leaveToActor.run();
            return;
        }
        Optional<ReadGate.Result> found;
        try {
            found = replica.tryRead(read, keys);
        } finally {
            readers.release();
        }
        found.ifPresentOrElse(result -> replica.respond(read, result, leaveToActor), leaveToActor);
    }

    private void tellActor(PartitionId partition, Replica.Request request) {
        var running = replicas.get(partition);
        if (running != null) {
            running.actor().tell(request);
        } else {
            entities.accept(partition, request);
        }
    }

    private void respond(Remote to, Replica.Response response) {
        var encoded = ResponseCodec.encode(response).setProcess(to.process());
        var message = DataMessage.newBuilder().setResponse(encoded).build();
        if (to.node().equals(network.self())) {
            // The request was forwarded back to its origin.
            deliver(message.getResponse());
        } else if (!(response instanceof Replica.ReadResponse read)) {
            network.send(to.node(), message);
        } else if (!network.offer(to.node(), message)) {
            var rejection = new Rejection(ErrorReason.OVERLOADED, overloaded(to.node()));
            respond(to, new Replica.Settled(read.correlation(), rejection));
        }
    }

    private void deliver(ReplicaResponse encoded) {
        if (encoded.getProcess() == network.process()) {
            router.tell(ResponseCodec.decode(encoded));
        }
    }

    private String overloaded(NodeId to) {
        return "too much data waits to be sent from node " + network.self() + " to node " + to + "; try again later";
    }

    private record Remote(RequestTransport transport, NodeId node, long process) implements Requester {
        @Override
        public void tell(Replica.Response response) {
            transport.respond(this, response);
        }
    }
}
