package io.aitta.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.TransactionRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(120)
class TransactTest extends SingleNodeFixture {
    private static final Duration LONG = Duration.ofMinutes(1);
    private static final KeyRange DIRECTORY = KeyRange.ofPrefix("d/");

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("default").withDeadline(LONG);
    /** Writes beside the transaction. */
    private final AittaTable other = aitta.client().table("default").withDeadline(LONG);

    private final AtomicInteger attempts = new AtomicInteger();

    @AfterEach
    void close() {
        client.close();
    }

    /** Returns how often a function runs that reads and then writes, if another write follows its first reads. */
    private int attemptsOf(Consumer<TransactionContext> reads, Runnable write) {
        attempts.set(0);
        return table.transact(tx -> {
            reads.accept(tx);
            if (attempts.incrementAndGet() == 1) {
                write.run();
            }
            tx.set("result", "1");
            return attempts.get();
        });
    }

    private Runnable setting(String key) {
        return () -> other.set(key, "other").await();
    }

    private void fillDirectory() {
        var entries = new HashMap<String, String>();
        IntStream.range(100, 200).forEach(i -> entries.put("d/" + i, "v"));
        other.multiSet(entries).await();
    }

    private static void assertFails(ErrorReason reason, Runnable call) {
        assertThatThrownBy(call::run)
                .isInstanceOfSatisfying(
                        AittaException.class, e -> assertThat(e.reason()).isEqualTo(reason));
    }

    @Test
    void aChangeOfWhatWasReadRunsTheFunctionAgain() {
        fillDirectory();
        assertThat(attemptsOf(tx -> tx.get("d/100"), setting("d/100"))).isEqualTo(2);
        assertThat(attemptsOf(tx -> tx.get("missing"), setting("missing"))).isEqualTo(2);
        assertThat(attemptsOf(tx -> tx.isEmpty(KeyRange.ofPrefix("e/")), setting("e/1")))
                .isEqualTo(2);
        assertThat(attemptsOf(tx -> tx.count(DIRECTORY), setting("d/150a"))).isEqualTo(2);
        assertThat(attemptsOf(
                        tx -> tx.count(DIRECTORY), () -> other.delete("d/150a").await()))
                .isEqualTo(2);
        var lastTwo = ScanOptions.DEFAULT.reverse().limit(2);
        assertThat(attemptsOf(tx -> tx.scan(DIRECTORY, lastTwo).next(), setting("d/198a")))
                .isEqualTo(2);
    }

    @Test
    void aChangeOfWhatWasNotReadIsNoConflict() {
        fillDirectory();
        assertThat(attemptsOf(tx -> tx.get("d/100"), setting("result"))).isOne();
        assertThat(attemptsOf(tx -> tx.scan(DIRECTORY, ScanOptions.DEFAULT), setting("d/100")))
                .isOne();
        assertThat(attemptsOf(tx -> tx.scan(DIRECTORY, ScanOptions.DEFAULT).next(), setting("d/150")))
                .isOne();
        assertThat(attemptsOf(tx -> tx.isEmpty(DIRECTORY), setting("d/100a"))).isOne();
        var lastTwo = ScanOptions.DEFAULT.reverse().limit(2);
        assertThat(attemptsOf(tx -> tx.scan(DIRECTORY, lastTwo).next(), setting("d/197a")))
                .isOne();
        Consumer<TransactionContext> deletesFirst = tx -> {
            tx.deleteRange(DIRECTORY);
            assertThat(tx.get("d/100")).isEmpty();
            assertThat(tx.isEmpty(KeyRange.ofPrefix("d/1"))).isTrue();
        };
        assertThat(attemptsOf(deletesFirst, setting("d/100"))).isOne();
        assertThat(other.countExactly(DIRECTORY).await().keys()).isZero();
    }

    @Test
    void theFunctionNeverSeesTwoVersionsOfAKey() {
        other.set("d/1", "first").await();
        var seen = new ArrayList<String>();
        table.transact(tx -> {
            seen.add(tx.get("d/1").orElseThrow().utf8());
            if (attempts.incrementAndGet() == 1) {
                setting("d/1").run();
            }
            seen.add(tx.get("d/1").orElseThrow().utf8());
            return seen.add(
                    tx.scan(DIRECTORY, ScanOptions.DEFAULT).next().value().utf8());
        });
        assertThat(seen).containsExactly("first", "first", "other", "other", "other");
    }

    @Test
    void aFunctionThatOnlyReadsIsValidatedUnlessItReadOneKey() {
        table.transact(tx -> tx.get("a").equals(tx.get("a")));
        assertThat(proxy.received()).hasSize(1);
        var both = table.transact(tx -> {
            boolean hasA = tx.get("a").isPresent();
            if (attempts.incrementAndGet() == 1) {
                other.transaction(Transaction.of(Operation.set("a", "1"), Operation.set("b", "1")))
                        .await();
            }
            return List.of(hasA, tx.get("b").isPresent());
        });
        assertThat(both).containsExactly(true, true);
    }

    @Test
    void anExceptionCountsOnlyIfTheReadsAreStillValid() {
        assertThatThrownBy(() -> table.transact(tx -> {
                    tx.multiGet(List.of(copyFromUtf8("a"), copyFromUtf8("b")));
                    tx.set("c", "1");
                    if (attempts.incrementAndGet() == 1) {
                        setting("a").run();
                        throw new AssertionError("of stale reads");
                    }
                    throw new IOException("genuine");
                }))
                .isInstanceOf(IOException.class);
        assertThat(attempts).hasValue(2);
        assertThat(other.exists("c").await()).isFalse();
    }

    @Test
    void aRejectedReadFailsTheTransactionEvenIfItIsCaught() {
        other.execute("SADD", "set", "a").await();
        assertFails(
                ErrorReason.WRONG_TYPE,
                () -> table.transact(tx -> {
                    tx.set("c", "1");
                    assertFails(ErrorReason.WRONG_TYPE, () -> tx.get("set"));
                    return null;
                }));
        assertThat(other.exists("c").await()).isFalse();
    }

    @Test
    void aCommitWhoseResponseWasLostIsAppliedOnceAndIsNeverFast() {
        var weak = table.withAcknowledgement(Acknowledgement.FAST).withConsistency(Consistency.eventual());
        weak.transact(tx -> {
            tx.isEmpty(DIRECTORY);
            tx.set("n", tx.get("n").map(VersionedValue::utf8).orElse("") + "x");
            proxy.loseNextResponse();
            return attempts.incrementAndGet();
        });
        assertThat(attempts).hasValue(1);
        assertThat(other.get("n").await().orElseThrow().utf8()).isEqualTo("x");
        assertThat(proxy.requests(TransactionRequest.class))
                .hasSize(2)
                .allMatch(request ->
                        request.getHeader().hasSession() && request.getHeader().getAcknowledgementValue() == 0);
        assertThat(proxy.requests(GetRequest.class).getFirst().getConsistency())
                .isEqualTo(proxy.requests(ScanRequest.class).getFirst().getConsistency())
                .isEqualTo(ReadConsistency.READ_CONSISTENCY_STRONG);
    }

    @Test
    void conflictsUntilTheDeadlineAreNamed() {
        // On a slow machine, a request can miss this deadline itself. The next round then has a longer one.
        ErrorReason reason = ErrorReason.DEADLINE_EXCEEDED;
        for (long millis = 200; reason != ErrorReason.TRANSACTION_CONFLICT; millis *= 2) {
            assertThat(millis).as("the last reason was %s", reason).isLessThan(30_000);
            var hurried = table.withDeadline(Duration.ofMillis(millis));
            reason = catchThrowableOfType(
                            AittaException.class,
                            () -> hurried.transact(tx -> {
                                tx.get("a");
                                setting("a").run();
                                tx.set("b", "1");
                                return null;
                            }))
                    .reason();
        }
        assertThat(other.exists("b").await()).isFalse();
    }

    @Test
    void theDeadlineStopsAFunctionThatReadsForever() {
        assertThatThrownBy(() -> table.withDeadline(Duration.ofMillis(50)).transact(tx -> {
                    tx.set("parent", "parent");
                    while (tx.get("parent").isPresent()) {
                        Thread.onSpinWait();
                    }
                    return null;
                }))
                .isInstanceOf(AittaException.Unavailable.class)
                .hasMessageContaining("longer than the deadline");
    }

    @Test
    void anInterruptEndsTheTransactionWithoutAnotherAttempt() {
        proxy.hangOn(request -> request instanceof GetRequest);
        assertFails(
                ErrorReason.INTERRUPTED,
                () -> table.transact(tx -> {
                    attempts.incrementAndGet();
                    Thread.currentThread().interrupt();
                    return tx.get("a");
                }));
        assertThat(Thread.interrupted()).isTrue();
        assertThat(attempts).hasValue(1);
    }

    @Test
    void aContextAndItsScansFailAfterTheirAttempt() {
        var escaped = table.transact(tx -> Map.entry(tx, tx.scan(DIRECTORY, ScanOptions.DEFAULT)));
        for (Runnable use : List.<Runnable>of(
                () -> escaped.getKey().get("a"),
                () -> escaped.getKey().set("a", "1"),
                () -> escaped.getValue().forEachRemaining(_ -> {}))) {
            assertThatThrownBy(use::run)
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("has ended");
        }
    }

    @Test
    void aTypedFunctionReadsAndWritesObjects() {
        var texts = table.typed(Codec.string());
        texts.multiSet(Map.of("d/1", "a", "d/2", "b")).await();
        var entries = texts.transact(tx -> {
            tx.set("d/3", tx.get("d/1").orElseThrow());
            tx.delete("d/1");
            var found = new ArrayList<String>();
            tx.scan(DIRECTORY, ScanOptions.DEFAULT).forEachRemaining(entry -> found.add(entry.key() + entry.value()));
            return found;
        });
        assertThat(entries).containsExactly("d/2b", "d/3a");
    }

    @Test
    void concurrentFunctionsKeepAnInvariantAcrossPartitions() throws Exception {
        var sharded = createTable("sharded", 4).withDeadline(LONG);
        // Without the range's condition, two threads would take the same number, or exceed the limit.
        Callable<Void> worker = () -> {
            boolean isAdded = true;
            while (isAdded) {
                isAdded = sharded.transact(tx -> {
                    long entries = tx.count(DIRECTORY);
                    if (entries < 12) {
                        tx.set("d/" + Thread.currentThread().threadId() + "-" + entries, Long.toString(entries));
                    }
                    return entries < 12;
                });
            }
            return null;
        };
        try (var threads = Executors.newFixedThreadPool(3)) {
            for (var done : threads.invokeAll(List.of(worker, worker, worker))) {
                done.get();
            }
        }
        assertThat(sharded.scan(DIRECTORY, ScanOptions.DEFAULT).stream())
                .extracting(entry -> Integer.parseInt(entry.value().utf8()))
                .containsExactlyInAnyOrderElementsOf(
                        IntStream.range(0, 12).boxed().toList());
    }

    @Test
    void theFunctionSeesItsOwnWritesAsASortedMapWould() {
        var sharded = createTable("sharded", 2).withDeadline(LONG);
        var model = new TreeMap<String, String>();
        var random = new Random(1);
        for (int round = 0; round < 15; round++) {
            sharded.transact(tx -> {
                for (int step = 0; step < 25; step++) {
                    randomStep(random, tx, model);
                }
                return null;
            });
            assertThat(pairs(sharded.scan(KeyRange.all(), ScanOptions.DEFAULT.ordered())))
                    .containsExactlyElementsOf(model.entrySet());
        }
    }

    private static void randomStep(Random random, TransactionContext tx, TreeMap<String, String> model) {
        String key = randomKey(random);
        String to = randomKey(random);
        var range = switch (random.nextInt(3)) {
            case 0 -> new Range(KeyRange.ofPrefix(key.substring(0, 1)), k -> k.charAt(0) == key.charAt(0));
            case 1 -> new Range(KeyRange.ofTag("t").withPrefix(copyFromUtf8("b")), k -> k.matches("b.\\{t}"));
            default ->
                key.compareTo(to) < 0
                        ? new Range(
                                KeyRange.between(copyFromUtf8(key), copyFromUtf8(to)),
                                k -> k.compareTo(key) >= 0 && k.compareTo(to) < 0)
                        : new Range(KeyRange.between(copyFromUtf8(key), ByteString.EMPTY), k -> k.compareTo(key) >= 0);
        };
        int choice = random.nextInt(30);
        if (choice < 16) {
            model.put(key, to);
            tx.set(key, to);
        } else if (choice < 20) {
            model.remove(key);
            tx.delete(key);
        } else if (choice < 21) {
            model.keySet().removeIf(range.contains());
            tx.deleteRange(range.keys());
        } else if (choice < 23) {
            assertThat(tx.get(key).map(VersionedValue::utf8)).isEqualTo(Optional.ofNullable(model.get(key)));
        } else if (choice < 24) {
            assertThat(tx.count(range.keys()))
                    .isEqualTo(model.keySet().stream().filter(range.contains()).count());
        } else {
            boolean isReverse = random.nextBoolean();
            int limit = 1 + random.nextInt(12);
            var options = ScanOptions.DEFAULT.limit(limit).pageSize(2 + random.nextInt(12));
            assertThat(pairs(tx.scan(range.keys(), isReverse ? options.reverse() : options)))
                    .isEqualTo((isReverse ? model.reversed() : model)
                            .entrySet().stream()
                                    .filter(entry -> range.contains().test(entry.getKey()))
                                    .limit(limit)
                                    .toList());
        }
    }

    private record Range(KeyRange keys, Predicate<String> contains) {}

    private static String randomKey(Random random) {
        return "abc".charAt(random.nextInt(3))
                + Integer.toString(random.nextInt(8))
                + (random.nextBoolean() ? "{t}" : "");
    }

    private static List<Map.Entry<String, String>> pairs(Iterator<ScanEntry> entries) {
        var pairs = new ArrayList<Map.Entry<String, String>>();
        entries.forEachRemaining(entry ->
                pairs.add(Map.entry(entry.key().toStringUtf8(), entry.value().utf8())));
        return pairs;
    }
}
