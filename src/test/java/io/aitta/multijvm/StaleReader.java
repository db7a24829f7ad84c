package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.util.concurrent.ListenableFuture;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GetResponse;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.ReadConsistency;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;

/**
 * Tries to read outdated values from one node. It writes keys, overwrites them while the node cannot notice, and then reads
 * them from this node. The node may reject a read or return the new value, but must not return the old one.
 */
final class StaleReader {
    private static final int KEYS = 32;
    private static final Duration WRITE_LIMIT = Duration.ofSeconds(20);

    private final ClusterNode node;
    private final Cluster cluster;
    private final String table;
    private final String prefix;

    private StaleReader(ClusterNode node, Cluster cluster, String table, String prefix) {
        this.node = node;
        this.cluster = cluster;
        this.table = table;
        this.prefix = prefix;
    }

    /** Writes the keys the first time. */
    static StaleReader of(ClusterNode node, Cluster cluster, String table, Random random) {
        var reader = new StaleReader(node, cluster, table, "stale-" + random.nextInt(1_000_000) + "-");
        reader.writeAll("old");
        return reader;
    }

    /** Overwrites the keys through the other nodes. */
    void overwriteAll() {
        writeAll("new");
    }

    private void writeAll(String value) {
        var keys = cluster.client(WRITE_LIMIT, cluster.allBut(node)).table(table);
        for (int i = 0; i < KEYS; i++) {
            keys.set(Load.bytes(prefix + i), Load.bytes(value)).await();
        }
    }

    /** Sends strong reads of all keys to the node. */
    Responses readFromTheNode() {
        var responses = new LinkedHashMap<String, ListenableFuture<GetResponse>>();
        var stub = KvGrpc.newFutureStub(node.channel()).withDeadlineAfter(10, TimeUnit.SECONDS);
        for (int i = 0; i < KEYS; i++) {
            responses.put(
                    prefix + i,
                    stub.get(GetRequest.newBuilder()
                            .setTable(table)
                            .setKey(Load.bytes(prefix + i))
                            .setConsistency(ReadConsistency.READ_CONSISTENCY_STRONG)
                            .build()));
        }
        return new Responses(responses);
    }

    record Responses(Map<String, ListenableFuture<GetResponse>> byKey) {
        /** Waits for all responses. */
        void verifyNoneIsStale() {
            byKey.forEach((key, response) -> {
                try {
                    assertThat(response.get().getValue().toStringUtf8()).as(key).isEqualTo("new");
                } catch (ExecutionException rejected) {
                    // The node may reject the read.
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    throw new AssertionError("interrupted", e);
                }
            });
        }
    }
}
