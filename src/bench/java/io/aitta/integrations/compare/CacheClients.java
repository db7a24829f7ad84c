package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.SlotMap;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;

/** The Redis clients of a cache, whose table has its primaries on different nodes. Thread-safe. */
final class CacheClients implements Closeable {
    /** Also the number of keys that share a hash tag. */
    static final int KEYS_OF_MGET = 10;

    static final ByteString VALUE = ByteString.copyFromUtf8("v".repeat(100));

    /** How a request finds its node. */
    enum Route {
        /** As in cluster mode: the primary of its slot. So the keys of an MGET share a hash tag. */
        BY_SLOT("by slot"),
        /** As with a Sentinel master name for each partition, or with a load balancer: any primary. */
        SPREAD("spread"),
        /** As with the table's own master name: the primary of the first partition. */
        ONE_NODE("one node");

        final String label;

        Route(String label) {
            this.label = label;
        }
    }

    /** The remaining requests are SETs. */
    record Mix(String name, int percentGet, int percentMget) {}

    private final TableCluster cluster;
    private final String table;
    private final int keys;
    private final SlotMap slots;
    private final Closer closer = Closer.create();
    private final Map<Integer, RedisStore> byPort = new HashMap<>();

    /** By partition, the connections to its primary. */
    private volatile List<RedisStore> primaries = List.of();

    CacheClients(TableCluster cluster, String table, int keys) throws IOException {
        this.cluster = cluster;
        this.table = table;
        this.keys = keys;
        slots = cluster.slotsOf(table);
        for (int node = 0; node < cluster.servers.nodes(); node++) {
            int port = cluster.servers.port(node, "redis");
            byPort.put(port, closer.register(new RedisStore(port, table, List.of())));
        }
    }

    /** Must be called before the first request, and after primaries have moved. */
    void findPrimaries() {
        Await.until(
                "each primary is on another node",
                Duration.ofMinutes(2),
                () -> Set.copyOf(askSentinel()).size() == slots.ranges().size());
        primaries = askSentinel();
    }

    private List<RedisStore> askSentinel() {
        int partitions = slots.ranges().size();
        try (var sentinel = Servers.jedis(cluster.servers.port(0, "redis"), Trial.TIMEOUT)) {
            return IntStream.range(0, partitions)
                    .mapToObj(partition -> partitions == 1 ? table : table + "." + partition)
                    .map(name -> Integer.valueOf(
                            sentinel.sentinelGetMasterAddrByName(name).get(1)))
                    .map(byPort::get)
                    .toList();
        }
    }

    boolean havePrimariesMoved() {
        return !primaries.equals(askSentinel());
    }

    static ByteString key(int number) {
        return ByteString.copyFromUtf8("{user:" + number / KEYS_OF_MGET + "}" + number % KEYS_OF_MGET);
    }

    CompletionStage<?> send(Route route, Mix mix) {
        var random = ThreadLocalRandom.current();
        int number = random.nextInt(keys);
        var key = key(number);
        var node = primaries.get(
                switch (route) {
                    case BY_SLOT -> slots.partitionOf(key.toByteArray());
                    case SPREAD -> random.nextInt(primaries.size());
                    case ONE_NODE -> 0;
                });
        int percent = random.nextInt(100);
        if (percent < mix.percentGet()) {
            return node.get(key);
        }
        if (percent >= mix.percentGet() + mix.percentMget()) {
            return node.set(key, VALUE);
        }
        var words = new ArrayList<>(List.of("MGET"));
        int firstOfTag = number - number % KEYS_OF_MGET;
        for (int i = 0; i < KEYS_OF_MGET; i++) {
            words.add(key(route == Route.BY_SLOT ? firstOfTag + i : random.nextInt(keys))
                    .toStringUtf8());
        }
        return node.sending(words).get(ByteString.EMPTY);
    }

    @Override
    public void close() throws IOException {
        closer.close();
    }
}
