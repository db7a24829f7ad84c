package io.aitta.partition.transport;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorRefResolver;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.AskPattern;

/**
 * Sends requests to actors that every node runs under the same name, and waits for the responses. Every request
 * completes: with the response, or with an empty result. This node's own actors are called without the network.
 * Thread-safe.
 */
public final class NodeRpcClient {
    /** @param abort completes the call with an empty result */
    private record Call(NodeId node, Runnable abort) {}

    private final NodeId self;
    private final ClusterHealth health;
    private final RemoteActorResolver resolver;
    private final ActorSystem<?> system;
    private final Set<Call> inFlight = ConcurrentHashMap.newKeySet();

    /** Finds the actors of other nodes. */
    public interface RemoteActorResolver {
        /** @return empty if the node is not a member of the cluster */
        Optional<ActorRef<Object>> on(NodeId node, String actor);
    }

    /** The caller must call {@link #onHealthChanged} for each node whose health changes. */
    public NodeRpcClient(NodeId self, ClusterHealth health, ActorSystem<?> system) {
        this(
                self,
                health,
                (node, actor) -> health.addressOf(node).map(address -> resolve(system, address, actor)),
                system);
    }

    public NodeRpcClient(NodeId self, ClusterHealth health, RemoteActorResolver resolver, ActorSystem<?> system) {
        this.self = self;
        this.health = health;
        this.resolver = resolver;
        this.system = system;
    }

    /**
     * Sends a request. Responses that arrive after the timeout are dropped.
     *
     * @param actor the name of the actor, which is directly under the user guardian
     * @param limit the timeout; above 0
     * @param request creates the request. The actor must send one response to the given reference
     * @return never fails. Empty if the node cannot be reached, is lost while it has the request, or does not respond
     *     within the timeout. Completes on a thread of Pekko's default dispatcher
     */
    public <A> CompletionStage<Optional<A>> ask(
            NodeId node, String actor, Duration limit, Function<ActorRef<A>, ?> request) {
        var result = new CompletableFuture<Optional<A>>();
        var threads = system.executionContext();
        var call = new Call(node, () -> result.completeAsync(Optional::empty, threads));
        var to = canCall(node) ? find(node, actor) : Optional.<ActorRef<Object>>empty();
        if (to.isPresent()) {
            inFlight.add(call);
            AskPattern.<Object, A>ask(to.get(), request::apply, limit, system.scheduler())
                    .whenCompleteAsync(
                            (response, failure) -> {
                                inFlight.remove(call);
                                result.complete(Optional.ofNullable(response));
                            },
                            threads);
        }
        if (to.isEmpty() || !canCall(node)) {
            // The node may have been lost before onHealthChanged() could find this call.
            call.abort().run();
        }
        return result;
    }

    /**
     * Like {@link #ask}, for whichever process listens at a cluster port, even if it is not a member. Only the timeout
     * ends a call that gets no response.
     *
     * @param endpoint HOST:PORT
     */
    public <A> CompletionStage<Optional<A>> askAt(
            String endpoint, String actor, Duration limit, Function<ActorRef<A>, ?> request) {
        String address = system.address().protocol() + "://" + system.name() + "@" + endpoint;
        return AskPattern.<Object, A>ask(resolve(system, address, actor), request::apply, limit, system.scheduler())
                .handleAsync((response, failure) -> Optional.ofNullable(response), system.executionContext());
    }

    /** Whether the actors of the node can be called. Those of this node always can. */
    public boolean canCall(NodeId node) {
        return node.equals(self) || health.isReachableOnBothPorts(node);
    }

    public ClusterHealth health() {
        return health;
    }

    /** Fails all calls to a node if it can no longer be called. */
    public void onHealthChanged(NodeId node) {
        for (var call : inFlight) {
            if (call.node().equals(node) && !canCall(node)) {
                call.abort().run();
            }
        }
    }

    private Optional<ActorRef<Object>> find(NodeId node, String actor) {
        return node.equals(self)
                ? Optional.of(resolve(system, system.address().toString(), actor))
                : resolver.on(node, actor);
    }

    private static ActorRef<Object> resolve(ActorSystem<?> system, String address, String actor) {
        return ActorRefResolver.get(system).resolveActorRef(address + "/user/" + actor);
    }
}
