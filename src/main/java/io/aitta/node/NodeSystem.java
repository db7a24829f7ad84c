package io.aitta.node;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigValueFactory;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.ClusterJoiner;
import io.aitta.orchestrator.Inviter;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.platform.config.BindFailures;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.NodeSettings;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.platform.health.ClusterMembers;
import io.aitta.platform.security.NodeTls;
import java.net.BindException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.channels.UnresolvedAddressException;
import java.util.ArrayList;
import java.util.Map;
import java.util.Optional;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.setup.Setup;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.remote.artery.tcp.SSLEngineProviderSetup;

/** Starts the actor system of a node, which connects it with the other nodes of the cluster. */
final class NodeSystem {
    private static final String NAME = "aitta";
    private static final String BIND_HOST = "pekko.remote.artery.bind.hostname";

    private NodeSystem() {}

    /** @throws ResourceUnavailableException if the host name cannot be resolved */
    static InetAddress requireKnownHost(String host) {
        try {
            return InetAddress.getByName(host);
        } catch (UnknownHostException unknown) {
            // The name may resolve later, for example after a DNS change propagates, so a retry may help.
            throw new ResourceUnavailableException(
                    "this machine cannot find the address of " + host
                            + "; correct --host, or the name service (DNS, /etc/hosts)",
                    unknown);
        }
    }

    /**
     * The address on which the cluster port and the replication port listen: Pekko's {@code bind.hostname} if it is
     * set, otherwise the node's bind address.
     */
    static String bindHost(Config config, NodeSettings node) {
        String ofPekko = config.getString(BIND_HOST);
        return ofPekko.isEmpty() ? node.bind() : ofPekko;
    }

    /**
     * Starts the actor system, whose remoting listens on a free port until {@link ClusterPort} replaces that socket.
     *
     * @param replicationPort the port for replicas, which the other nodes learn from the cluster
     * @param tls absent: connections between nodes are not encrypted
     * @throws ConfigException if this machine cannot listen on the bind address
     */
    static ActorSystem<Void> start(
            Config config, NodeSettings node, NodeId self, int replicationPort, Optional<NodeTls> tls) {
        var setups = new ArrayList<Setup>();
        tls.ifPresent(provider -> setups.add(SSLEngineProviderSetup.create(system -> provider)));
        var own = ConfigFactory.parseMap(Map.of(
                "pekko.remote.artery.canonical.hostname",
                node.host(),
                BIND_HOST,
                bindHost(config, node),
                "pekko.remote.artery.bind.port",
                0,
                "pekko.remote.artery.canonical.port",
                node.clusterPort(),
                "pekko.cluster.roles",
                ClusterMembers.rolesOf(self, replicationPort)));
        var encrypted = tls.isPresent()
                ? own.withValue("pekko.remote.artery.transport", ConfigValueFactory.fromAnyRef("tls-tcp"))
                : own;
        setups.add(BootstrapSetup.create(encrypted.withFallback(config)));
        try {
            return Adapter.toTyped(org.apache.pekko.actor.ActorSystem.create(
                    NAME, ActorSystemSetup.create(setups.toArray(Setup[]::new))));
        } catch (RuntimeException failure) {
            for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
                if (cause instanceof BindException || cause instanceof UnresolvedAddressException) {
                    throw BindFailures.explained(bindHost(config, node), node.clusterPort(), "--cluster-port", cause);
                }
            }
            throw failure;
        }
    }

    /**
     * Starts the actor system for the gRPC and Redis ports. It is not part of the cluster, and has its own threads for
     * TCP. So reads waiting for the disk delay neither the heartbeats between nodes nor the HTTP port.
     */
    static ActorSystem<Void> startForClients(Config config) {
        return startLocal("clients", config);
    }

    /** Starts an actor system with the settings of {@link #startForClients}, and with this suffix in its name. */
    static ActorSystem<Void> startLocal(String suffix, Config config) {
        var own = config.getConfig("aitta.client-system").withFallback(config);
        return Adapter.toTyped(org.apache.pekko.actor.ActorSystem.create(NAME + "-" + suffix, own));
    }

    /**
     * Starts an actor under the user guardian, for actors that other nodes address by name or that live as long as the
     * node.
     */
    static <T> ActorRef<T> spawn(ActorSystem<Void> system, Behavior<T> behavior, String name) {
        String dispatcher = name.equals(ClusterJoiner.NAME) || name.equals(Inviter.NAME)
                ? "pekko.actor.default-dispatcher"
                : Replica.BULK_DISPATCHER;
        return CriticalActors.watched(
                system,
                Adapter.spawn(
                        system.classicSystem(), behavior, name, Props.empty().withDispatcherFromConfig(dispatcher)));
    }

    /** Stops an actor system, and waits until it has terminated. */
    static void stop(ActorSystem<?> system) {
        system.terminate();
        system.getWhenTerminated().toCompletableFuture().join();
    }
}
