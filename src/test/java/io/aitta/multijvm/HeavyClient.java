package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaFuture;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.Operation;
import io.aitta.client.ReadOutcome;
import io.aitta.client.Transaction;
import io.aitta.client.WriteOutcome;
import io.aitta.proto.v1.CreateTableRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Sends requests at and beyond the limits of sizes and queues to one partition, while a test disturbs the cluster. Any of them may
 * fail. But what was acknowledged must be there afterwards, and what is beyond a limit must never be written.
 */
final class HeavyClient {
    private static final String TABLE = "heavy";
    private static final int MAX_VALUE = 512 << 10;
    private static final int MAX_KEYS = 10_000;
    private static final Duration DEADLINE = Duration.ofSeconds(15);
    private static final Duration DEADLINE_WITHOUT_FAULTS = Duration.ofMinutes(2);

    private record Request(List<Map.Entry<ByteString, ByteString>> entries, AittaFuture<List<WriteOutcome>> response) {}

    private final Cluster cluster;
    private final Random random;
    private final List<Request> requests = new ArrayList<>();
    private final List<AittaFuture<?>> beyondLimits = new ArrayList<>();
    private AittaTable table;
    private int keys;
    private long acknowledged;

    HeavyClient(Cluster cluster, Random random) {
        var client = cluster.client(DEADLINE);
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(1)
                        .build());
        this.cluster = cluster;
        this.table = client.table(TABLE);
        this.random = random;
    }

    /** Sends all kinds of requests at once, and does not wait for the responses. */
    void begin() {
        // Values of the maximum size, in a request of almost the maximum size.
        set(15, MAX_VALUE);
        // More writes than may wait for one replica.
        set(MAX_KEYS, 1);
        set(MAX_KEYS, 1);
        beyondLimits.add(table.set(Load.bytes("beyond/value"), bytes(MAX_VALUE + 1)));
        // A request within the limit, whose results are far beyond it.
        var key = Load.bytes("beyond/{transaction}");
        var reads = Stream.generate(() -> Operation.get(key)).limit(1_000);
        beyondLimits.add(table.transaction(Transaction.of(
                Stream.concat(Stream.of(Operation.set(key, bytes(400_000))), reads)
                        .toArray(Operation[]::new))));
    }

    /**
     * Sends and verifies the requests once more, after the faults have ended. All writes within the limits must now be
     * acknowledged.
     */
    void verifyWithoutFaults() {
        // A new client, because gRPC remembers the address of a closed LossyServers proxy for up to 30 seconds.
        table = cluster.client(DEADLINE_WITHOUT_FAULTS).table(TABLE);
        begin();
        for (var request : requests) {
            assertThat(request.response().await())
                    .filteredOn(outcome -> !(outcome instanceof WriteOutcome.Written))
                    .isEmpty();
        }
        verify();
    }

    private void set(int count, int valueBytes) {
        var entries = IntStream.range(0, count)
                .mapToObj(i -> Map.entry(Load.bytes("within/" + keys++), bytes(valueBytes)))
                .toList();
        requests.add(new Request(entries, table.multiSet(entries)));
    }

    private ByteString bytes(int length) {
        var bytes = new byte[length];
        random.nextBytes(bytes);
        return ByteString.copyFrom(bytes);
    }

    /** Checks the requests since the last call, and removes their keys. The partition must have a primary. */
    void verify() {
        assertThat(beyondLimits)
                .allSatisfy(response -> assertThat(resultOf(response)).isEmpty());
        assertThat(table.multiGet("beyond/value", "beyond/{transaction}").await())
                .allMatch(ReadOutcome.Missing.class::isInstance);
        for (var request : requests) {
            resultOf(request.response()).ifPresent(outcomes -> findAcknowledged(request.entries(), outcomes));
        }
        table.deleteRange(KeyRange.ofPrefix("within/")).await();
        beyondLimits.clear();
        requests.clear();
    }

    private void findAcknowledged(List<Map.Entry<ByteString, ByteString>> entries, List<WriteOutcome> outcomes) {
        var found =
                table.multiGet(entries.stream().map(Map.Entry::getKey).toList()).await();
        for (int i = 0; i < entries.size(); i++) {
            if (outcomes.get(i) instanceof WriteOutcome.Written) {
                var entry = entries.get(i);
                assertThat(found.get(i) instanceof ReadOutcome.Found there
                                && there.value().bytes().equals(entry.getValue()))
                        .as(
                                "the acknowledged key %s has its value",
                                entry.getKey().toStringUtf8())
                        .isTrue();
                acknowledged++;
            }
        }
    }

    /** Empty if the request has failed. */
    private static <T> Optional<T> resultOf(AittaFuture<T> response) {
        try {
            return Optional.of(response.await());
        } catch (AittaException failed) {
            return Optional.empty();
        }
    }

    /** The number of acknowledged writes that {@link #verify} has found. */
    long acknowledged() {
        return acknowledged;
    }

    long sent() {
        return keys;
    }
}
