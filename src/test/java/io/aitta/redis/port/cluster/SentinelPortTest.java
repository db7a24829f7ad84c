package io.aitta.redis.port.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.FreePorts;
import io.aitta.api.FakeTopology;
import io.aitta.platform.config.RedisSettings;
import io.aitta.platform.config.SentinelSettings;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Topology;
import io.aitta.redis.port.OpenRedisServer;
import io.aitta.redis.port.RespClient;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Tests the port that is only a Sentinel, on a node with clients inside and outside the nodes' network. */
class SentinelPortTest {
    private static OpenRedisServer open;
    private static InetSocketAddress externalSentinel;

    private final RespClient sentinel = open.sentinelClient();
    private final RespClient redis = open.client();

    @BeforeAll
    static void open() throws Exception {
        int externalRedis = FreePorts.next();
        externalSentinel = new InetSocketAddress("127.0.0.1", FreePorts.next());
        open = new OpenRedisServer(
                topology("n1"),
                PortSecurity.NONE,
                new RedisSettings(true, 0, 10, OptionalInt.of(externalRedis), false, false),
                new SentinelSettings(OptionalInt.of(0), OptionalInt.of(externalSentinel.getPort()), false),
                Duration.ofMinutes(2));
    }

    @AfterAll
    static void close() throws Exception {
        open.close();
    }

    @AfterEach
    void disconnect() {
        open.topology.mayBeGone = Set.of();
        sentinel.close();
        redis.close();
    }

    /** Node nK is nK:7403 and nK:7405 inside, and gateway:700K and gateway:800K outside. Node n3 has no Sentinel port. */
    private static Topology topology(String primary) {
        var topology = FakeTopology.of(primary.equals("n1") ? 4 : 5, "default", 1).toBuilder();
        for (var node : topology.getNodesBuilderList()) {
            String number = node.getId().substring(1);
            node.setRedisEndpoint(node.getId() + ":7403")
                    .setSentinelEndpoint(node.getId() + ":7405")
                    .getExternalBuilder()
                    .setRedisEndpoint("gateway:700" + number)
                    .setSentinelEndpoint("gateway:800" + number);
        }
        topology.addNodesBuilder().setId("n3").setRedisEndpoint("n3:7403");
        for (var replica : topology.getPartitionsBuilder(0).getReplicasBuilderList()) {
            replica.setRole(replica.getNode().equals(primary) ? Role.ROLE_PRIMARY : Role.ROLE_SECONDARY);
        }
        return topology.build();
    }

    @Test
    void allWaysToDetectTheModeReportSentinel() {
        assertThat(sentinel.call("INFO"))
                .asString()
                .contains("redis_mode:sentinel", "sentinel_masters:2", "master1:name=mymaster,", "sentinels=2")
                .doesNotContain("role:", "# Keyspace");
        assertThat(sentinel.call("HELLO"))
                .asList()
                .containsSequence("mode", "sentinel")
                .doesNotContain("role");
        assertThat(sentinel.call("ROLE")).isEqualTo(List.of("sentinel", List.of("default", "mymaster")));
        assertThat(redis.call("INFO", "server")).asString().contains("redis_mode:standalone");
    }

    @Test
    void anAnonymousClientIsToldOfExactlyOneMaster() {
        assertThat(masterNames(sentinel)).containsExactly("mymaster");
        assertThat(masterNames(redis)).containsExactly("mymaster");
        assertThat(sentinel.call("SENTINEL", "get-master-addr-by-name", "default"))
                .asList()
                .hasSize(2);
    }

    @Test
    void aClientThatNamesItselfOrItsLibraryIsToldOfAllMasters() {
        sentinel.call("CLIENT", "SETINFO", "LIB-NAME", "redis-py");
        redis.call("CLIENT", "SETNAME", "worker");
        assertThat(masterNames(sentinel)).containsExactly("default", "mymaster");
        assertThat(masterNames(redis)).containsExactly("default", "mymaster");
    }

    @Test
    void aSettingListsAllMastersForAnonymousClients() throws Exception {
        try (var node = new OpenRedisServer(
                        topology("n1"),
                        PortSecurity.NONE,
                        new RedisSettings(true, 0, 10, OptionalInt.empty(), false, false),
                        new SentinelSettings(OptionalInt.of(0), OptionalInt.empty(), true),
                        Duration.ofMinutes(2));
                var client = node.sentinelClient()) {
            assertThat(masterNames(client)).containsExactly("default", "mymaster");
        }
    }

    private static List<String> masterNames(RespClient client) {
        return ((List<?>) client.call("SENTINEL", "MASTERS"))
                .stream().map(master -> (String) ((List<?>) master).get(1)).toList();
    }

    @Test
    void aNodeThatMayBeGoneIsFlaggedInEveryRoleBeforeTheTopologyChanges() {
        assertThat(sentinel.call("SENTINEL", "master", "mymaster")).asList().containsSequence("flags", "master");
        open.topology.mayBeGone = Set.of("n1", "n2");
        assertThat(sentinel.call("SENTINEL", "master", "mymaster")).asList().contains("master,disconnected");
        assertThat(sentinel.call("SENTINEL", "masters")).asString().contains("master,disconnected");
        assertThat(sentinel.call("SENTINEL", "replicas", "mymaster")).asString().contains("s_down,slave,disconnected");
        assertThat(sentinel.call("SENTINEL", "sentinels", "mymaster"))
                .asString()
                .contains("sentinel,disconnected");
        assertThat(sentinel.call("INFO")).asString().contains("status=sdown");
    }

    @Test
    void noCommandReachesKeysOrChannelsOfApplications() {
        for (String command :
                List.of("GET a", "SET a 1", "PUBLISH a 1", "SELECT 0", "EVAL return 0", "MULTI", "MONITOR")) {
            assertThat(sentinel.call(command.split(" "))).as(command).asString().startsWith("-ERR unknown command");
        }
        assertThat(sentinel.call("CLIENT", "TRACKING", "ON", "BCAST"))
                .asString()
                .contains("no keys to track");
        assertThat(sentinel.call("COMMAND", "LIST"))
                .asList()
                .contains("sentinel")
                .doesNotContain("get");
    }

    @Test
    void aWildcardSubscriberGetsSentinelsEventsAndNothingElse() {
        try (var outside = new RespClient(externalSentinel)) {
            sentinel.call("PSUBSCRIBE", "*");
            outside.call("PSUBSCRIBE", "*");
            assertThat(redis.call("PUBLISH", "orders", "secret")).isEqualTo(0L);
            assertThat(redis.call("PUBSUB", "NUMPAT")).isEqualTo(0L);
            var message = Publication.newBuilder().setChannel(ByteString.copyFromUtf8("orders"));
            assertThat(open.pubSub.committed().subscribersOf("default", message.build()))
                    .as("the count for scripts")
                    .isZero();

            open.topology.publish(topology("n2"));
            assertThat(sentinel.reply())
                    .isEqualTo(List.of("pmessage", "*", "+switch-master", "default n1 7403 n2 7403"));
            assertThat(outside.reply())
                    .isEqualTo(List.of("pmessage", "*", "+switch-master", "default gateway 7001 gateway 7002"));
        }
    }

    @Test
    void eachPortListsTheOtherNodesPortsOfItsOwnKind() {
        assertThat(sentinel.call("SENTINEL", "sentinels", "mymaster"))
                .asList()
                .singleElement()
                .asString()
                .contains("ip, n2, port, 7405");
        assertThat(redis.call("SENTINEL", "sentinels", "mymaster"))
                .asString()
                .contains("ip, n2, port, 7403", "ip, n3, port, 7403");
        try (var outside = new RespClient(externalSentinel)) {
            assertThat(outside.call("SENTINEL", "sentinels", "mymaster"))
                    .asList()
                    .singleElement()
                    .asString()
                    .contains("ip, gateway, port, 8002");
        }
    }
}
