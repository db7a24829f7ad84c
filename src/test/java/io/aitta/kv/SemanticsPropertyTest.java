package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Simulator;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.DeleteRangeOperation;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RemoveExpiredOperation;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.PersistRequest;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.Tag;
import net.jqwik.api.Tuple;

/**
 * Checks random operations and retries, in batches of any size while time passes. The outcomes and the state must be
 * those of {@link ReferenceModel}, also on a primary that is new for every batch, and on one whose last entries are
 * not committed yet. The changes that a batch
 * reports must lead from the state before it to the state after it.
 */
@Tag("slow")
@Tag("simulation")
class SemanticsPropertyTest {
    /**
     * Only a few keys, so that operations often have the same one. Some keys lie between others, so ranges contain
     * them.
     */
    private static final List<ByteString> KEYS = List.of(utf8("a"), utf8("ab"), utf8("b"), utf8("c"));

    /** A hash with the last field and one or two others is too large to stay packed. */
    private static final List<ByteString> FIELDS =
            List.of(ByteString.EMPTY, utf8("f"), utf8("ff"), utf8("g"), utf8("fg".repeat(505)));

    /** What any replica is asked after each batch. */
    private static final List<GetOperation> READS = Stream.of("get", "pttl", "hgetall")
            .flatMap(name -> KEYS.stream().map(key -> Commands.read(Commands.command(name, key))))
            .toList();

    private static final List<String> VALUES = List.of(
            "",
            "x",
            "7",
            "2.50",
            "-007",
            "+1",
            " 1",
            "9223372036854775807",
            "-9223372036854775808",
            "9223372036854775808");

    /**
     * @param timePasses milliseconds that pass before the operation; if there are any, the operation begins a new batch
     * @param cut whether the operation begins a new batch even if no time passes
     * @param client null: no session
     * @param repeats null: a new operation; otherwise an earlier operation with a session is sent again, counted from
     *     the first
     */
    record Step(Operation operation, long timePasses, boolean cut, String client, Integer repeats) {}

    record Sent(long timestampMillis, List<byte[]> operations) {}

    @Property(tries = 500, shrinking = ShrinkingMode.BOUNDED)
    @Simulator
    void everySequenceOfOperationsAgreesWithTheModel(@ForAll("steps") List<Step> steps)
            throws ReferenceModel.RejectedByModel {
        var model = new ReferenceModel();
        var steady = new MemoryState();
        var restarted = new MemoryState();
        var overlapping = new MemoryState();
        var overlappingModel = new ReferenceModel();
        boolean isSameIndex = true;
        steady.announcesExpired = true;
        restarted.announcesExpired = true;
        for (Sent batch : batches(steps)) {
            // Small hashes from before cluster version 2 have separate rows. The overlapping state keeps its hashes
            // packed.
            if (batch.timestampMillis % 2 == 0) {
                steady.unpackAll();
                restarted.unpackAll();
            }
            var operations = batch.operations.toArray(byte[][]::new);
            var before = new Followed(new HashMap<>(steady.values()), new HashMap<>(steady.fields()));
            var outcomes = steady.apply(batch.timestampMillis, operations);
            model.logged = steady.changes;
            assertThat(withoutMessages(outcomes)).isEqualTo(model.apply(batch.timestampMillis, batch.operations));
            assertThat(steady.values()).isEqualTo(model.cells);
            assertThat(steady.revision).isEqualTo(model.revision);
            assertThat(steady.fields()).isEqualTo(model.hashes);
            assertThat(steady.expiryIndex()).containsExactlyElementsOf(model.expiryIndex);
            steady.changes.forEach(before::follow);
            assertThat(before).isEqualTo(new Followed(steady.values(), steady.fields()));

            for (var read : READS) {
                var expected = new RedisModel(model, read.getRedis()).run();
                assertThat(withoutText(steady.get(read, model.now).getRedis())).isEqualTo(expected);
            }

            restarted.reload();
            assertThat(restarted.apply(batch.timestampMillis, operations)).isEqualTo(outcomes);
            assertThat(restarted.values()).isEqualTo(steady.values());
            assertThat(restarted.fields()).isEqualTo(steady.fields());
            assertThat(restarted.expiryIndex()).isEqualTo(steady.expiryIndex());
            assertThat(restarted.sessionRows()).isEqualTo(steady.sessionRows());
            assertThat(restarted.changes).isEqualTo(steady.changes);

            // A packed hash has smaller changes, so fewer are superseded. That can leave another stale entry in the
            // expiry index, which a removal counts against its limit. So this state has a model of its own.
            var overlapped = overlapping.evaluate(batch.timestampMillis, batch.operations);
            overlappingModel.logged = overlapping.newestChanges();
            assertThat(withoutMessages(overlapped))
                    .isEqualTo(overlappingModel.apply(batch.timestampMillis, batch.operations));
            isSameIndex &= supersededIn(overlappingModel.logged).equals(supersededIn(model.logged));
            if (isSameIndex) {
                assertThat(overlapped).isEqualTo(outcomes);
            }
            overlapping.commit(3);
        }
    }

    private static List<ByteString> supersededIn(List<Change> changes) {
        return changes.stream()
                .filter(Change::getIsSuperseded)
                .map(Change::getKey)
                .toList();
    }

    private static List<Sent> batches(List<Step> steps) {
        var batches = new ArrayList<Sent>();
        var stamped = new ArrayList<byte[]>();
        long now = 1000;
        for (Step step : steps) {
            now += step.timePasses;
            if (batches.isEmpty() || step.cut || step.timePasses > 0) {
                batches.add(new Sent(now, new ArrayList<>()));
            }
            var last = batches.get(batches.size() - 1);
            if (step.client == null) {
                last.operations.add(step.operation.toByteArray());
            } else if (step.repeats == null || stamped.isEmpty()) {
                var stamp =
                        SessionStamp.newBuilder().setClientId(utf8(step.client)).setSequence(stamped.size() + 1L);
                stamped.add(step.operation.toBuilder().setSession(stamp).build().toByteArray());
                last.operations.add(stamped.get(stamped.size() - 1));
            } else {
                last.operations.add(stamped.get(step.repeats % stamped.size()));
            }
        }
        return batches;
    }

    private static List<Outcome> withoutMessages(List<Outcome> outcomes) {
        return outcomes.stream()
                .map(outcome -> {
                    var builder = outcome.toBuilder();
                    if (outcome.hasRejected()) {
                        builder.getRejectedBuilder().clearMessage();
                    } else if (outcome.hasRedis()) {
                        // The model does not know the statistics of INFO.
                        builder.setRedis(withoutText(outcome.getRedis()))
                                .clearHits()
                                .clearMisses();
                    }
                    return builder.build();
                })
                .toList();
    }

    private static RedisReply withoutText(RedisReply reply) {
        var builder = reply.toBuilder().clearElements();
        reply.getElementsList().forEach(element -> builder.addElements(withoutText(element)));
        return (reply.getKind() == RedisReply.Kind.ERROR ? builder.clearText() : builder).build();
    }

    /** The state that a watcher knows from the changes it has received. */
    record Followed(Map<ByteString, StoredValue> values, Map<ByteString, TreeMap<ByteString, ByteString>> fields) {
        void follow(Change change) {
            var key = change.getKey();
            switch (change.getKind()) {
                case SET -> {
                    fields.remove(key);
                    values.put(key, cell(change).setValue(change.getValue()).build());
                }
                case EXPIRY_CHANGED ->
                    assertThat(values.computeIfPresent(
                                    key,
                                    (same, value) -> value.toBuilder()
                                            .setVersion(change.getVersion())
                                            .setExpiresAtMillis(change.getExpiresAtMillis())
                                            .build()))
                            .isNotNull();
                case DELETE, EXPIRED -> {
                    fields.remove(key);
                    assertThat(values.remove(key))
                            .as("%s removes something", change)
                            .isNotNull();
                }
                case RANGE_DELETED -> {
                    var span = new KeySpan(key, change.getTo());
                    values.keySet().removeIf(span::contains);
                    fields.keySet().removeIf(span::contains);
                }
                case FIELDS_CHANGED -> {
                    var hash = new TreeMap<ByteString, ByteString>(ByteString.unsignedLexicographicalComparator());
                    hash.putAll(fields.getOrDefault(key, hash));
                    change.getFieldsList()
                            .forEach(field -> MemoryState.store(
                                    hash,
                                    field.getName(),
                                    field.hasValue() ? Optional.of(field.getValue()) : Optional.empty()));
                    fields.put(key, hash);
                    values.put(
                            key,
                            cell(change)
                                    .setType(ValueType.VALUE_TYPE_HASH)
                                    .setFields(hash.size())
                                    .build());
                }
                default -> throw new AssertionError(change);
            }
        }

        private static StoredValue.Builder cell(Change change) {
            return StoredValue.newBuilder()
                    .setVersion(change.getVersion())
                    .setExpiresAtMillis(change.getExpiresAtMillis());
        }
    }

    @Provide
    Arbitrary<List<Step>> steps() {
        var timePasses = Arbitraries.frequency(Tuple.of(6, 0L), Tuple.of(2, 1L), Tuple.of(2, 10L), Tuple.of(1, 40L));
        return Combinators.combine(
                        Combinators.combine(operations(), tables())
                                .as((operation, table) ->
                                        operation.toBuilder().setTable(table).build()),
                        timePasses,
                        Arbitraries.of(true, false),
                        Arbitraries.of("one", "two").injectNull(0.6),
                        Arbitraries.integers().between(0, 50).injectNull(0.6))
                .as(Step::new)
                .list()
                .ofMaxSize(60);
    }

    private static Arbitrary<Operation> operations() {
        return Arbitraries.oneOf(List.of(
                ofKeys(),
                ofRedis(),
                ofRedis(),
                ranges().map(range -> operation().setDeleteRange(range).build()),
                Arbitraries.integers()
                        .between(1, 5)
                        .map(limit -> operation()
                                .setRemoveExpired(
                                        RemoveExpiredOperation.newBuilder().setLimit(limit))
                                .build()),
                Combinators.combine(
                                compares().list().ofMaxSize(2),
                                writes().list().ofMaxSize(4),
                                writes().list().ofMaxSize(4))
                        .as((compares, thenWrites, elseWrites) -> operation()
                                .setTransaction(TransactionRequest.newBuilder()
                                        .addAllCompares(compares)
                                        .addAllThenOperations(thenWrites)
                                        .addAllElseOperations(elseWrites))
                                .build())));
    }

    private static Arbitrary<Operation> ofKeys() {
        return Arbitraries.oneOf(List.of(
                hashSets().map(set -> operation().setSetFields(set).build()),
                Combinators.combine(sets(), conditions().injectNull(0.5), Arbitraries.of(true, false))
                        .as((set, condition, previous) -> {
                            var conditional = set.toBuilder().setReturnPrevious(previous);
                            return operation()
                                    .setSet(condition == null ? conditional : conditional.setCondition(condition))
                                    .build();
                        }),
                Combinators.combine(deletes(), conditions().injectNull(0.5), Arbitraries.of(true, false))
                        .as((delete, condition, previous) -> {
                            var conditional = delete.toBuilder().setReturnPrevious(previous);
                            return operation()
                                    .setDelete(condition == null ? conditional : conditional.setCondition(condition))
                                    .build();
                        }),
                appends().map(append -> operation().setAppend(append).build()),
                increments()
                        .map(increment -> operation().setIncrement(increment).build()),
                expires().map(expire -> operation().setExpire(expire).build()),
                keys().map(key -> operation()
                        .setPersist(PersistRequest.newBuilder().setKey(key))
                        .build())));
    }

    private static Arbitrary<Operation> ofRedis() {
        var watched = Combinators.combine(keys(), Arbitraries.longs().between(0, 8))
                .as((key, version) ->
                        WatchedKey.newBuilder().setKey(key).setVersion(version).build());
        var transactions = Combinators.combine(
                        commands().list().ofMaxSize(4), watched.list().ofMaxSize(1))
                .as((commands, keys) ->
                        Commands.multi(commands).toBuilder().addAllWatched(keys).build());
        var requests = Arbitraries.oneOf(commands().map(Commands::request), transactions);
        return Combinators.combine(requests, timesToLive()).as((request, timeToLive) -> {
            var table = Commands.TABLE.toBuilder()
                    .setDefaultTimeToLiveMillis(timeToLive)
                    .setMaxValueBytes(25);
            return operation().setRedis(request.toBuilder().setTable(table)).build();
        });
    }

    private static Arbitrary<RedisCommand> commands() {
        var parts = Combinators.combine(
                        command("hgetall|hkeys", keys()),
                        fields().injectNull(0.3),
                        Arbitraries.integers().between(0, 3))
                .as((command, cursor, most) -> {
                    var part = command.toBuilder().setMaxItems(most);
                    return (cursor == null ? part : part.setCursor(cursor)).build();
                });
        var amounts = Arbitraries.of(0L, 1L, -1L, Long.MAX_VALUE, Long.MIN_VALUE);
        // Some of the times are in the past.
        var times = "900|1010|1100";
        return Arbitraries.oneOf(List.of(
                command("get|strlen|exists|pttl|del|getdel|persist", keys()),
                command("set", keys(), values(), "|NX|XX|IFEQ 7|IFEQ x", "|GET", "|KEEPTTL|PX 5|PXAT 900|PXAT 1100"),
                command("msetnx", keys(), values(), keys(), values()),
                command("append|delifeq", keys(), values()),
                command("setrange", keys(), "0|1|3", "x|7|2.50"),
                command("incrby", keys(), amounts),
                command("incrbyfloat", keys(), "1.5|-2.5|3"),
                command("getex", keys(), "PERSIST|PXAT 900|PXAT 1100"),
                command("pexpireat", keys(), times, "|NX|XX|GT|LT|XX GT|XX LT"),
                command("rename|renamenx|copy", keys(), keys()),
                command("copy", keys(), keys(), "REPLACE"),
                command("hset|hsetnx", keys(), fields(), values()),
                command("hset", keys(), fields(), values(), fields(), values()),
                command("hdel|hmget", keys(), fields(), fields()),
                command("hincrby", keys(), fields(), amounts),
                command("hincrbyfloat", keys(), fields(), "1.5|-2.5|3"),
                parts));
    }

    /** @param pattern each an arbitrary argument, or alternatives of any number of words, as in {@code "|NX|PX 5"} */
    private static Arbitrary<RedisCommand> command(Object... pattern) {
        var parts = new ArrayList<Arbitrary<List<?>>>();
        for (Object part : pattern) {
            parts.add(
                    part instanceof Arbitrary<?> argument
                            ? argument.map(one -> Collections.singletonList(one))
                            : Arbitraries.of(part.toString().split("[|]"))
                                    .map(words -> words.isEmpty() ? List.of() : List.of(words.split(" "))));
        }
        return Combinators.combine(parts)
                .as(chosen ->
                        Commands.command(chosen.stream().flatMap(List::stream).toArray()));
    }

    private static Arbitrary<SetFieldsRequest> hashSets() {
        var changed = Combinators.combine(fields(), values())
                .as((name, value) ->
                        HashField.newBuilder().setName(name).setValue(value).build());
        return Combinators.combine(keys(), changed.list().ofMinSize(1).ofMaxSize(3), timesToLive())
                .as((key, fields, timeToLive) -> SetFieldsRequest.newBuilder()
                        .setKey(key)
                        .addAllFields(fields)
                        .setTimeToLiveMillis(timeToLive)
                        .build());
    }

    private static Arbitrary<ByteString> fields() {
        return Arbitraries.of(FIELDS);
    }

    private static Operation.Builder operation() {
        return Operation.newBuilder();
    }

    private static Arbitrary<TransactionOperation> writes() {
        var kinds = Arbitraries.of(TransactionOperation.KindCase.class)
                .filter(kind -> kind != TransactionOperation.KindCase.KIND_NOT_SET);
        return Combinators.combine(kinds, sets(), increments()).as((kind, set, increment) -> {
            var write = TransactionOperation.newBuilder();
            var key = set.getKey();
            switch (kind) {
                case SET -> {
                    write.getSetBuilder().setKey(key).setValue(set.getValue());
                    if (set.hasTimeToLiveMillis()) {
                        write.getSetBuilder().setTimeToLiveMillis(set.getTimeToLiveMillis());
                    }
                }
                case DELETE -> write.getDeleteBuilder().setKey(key);
                case APPEND -> write.getAppendBuilder().setKey(key).setValue(set.getValue());
                case INCREMENT -> write.getIncrementBuilder().setKey(key).setAmount(increment.getAmount());
                case EXPIRE -> write.getExpireBuilder().setKey(key).setTimeToLiveMillis(set.getTimeToLiveMillis());
                case PERSIST -> write.getPersistBuilder().setKey(key);
                default -> write.getGetBuilder().setKey(key);
            }
            return write.build();
        });
    }

    private static Arbitrary<TableSettings> tables() {
        return Combinators.combine(timesToLive(), Arbitraries.of(1, 5, 1000))
                .as((timeToLive, max) -> TableSettings.newBuilder()
                        .setDefaultTimeToLiveMillis(timeToLive)
                        .setMaxValueBytes(max)
                        .build());
    }

    private static Arbitrary<SetRequest> sets() {
        return Combinators.combine(keys(), values(), timesToLive().injectNull(0.3))
                .as((key, value, timeToLive) -> {
                    var set = SetRequest.newBuilder().setKey(key).setValue(value);
                    return (timeToLive == null ? set : set.setTimeToLiveMillis(timeToLive)).build();
                });
    }

    private static Arbitrary<DeleteRequest> deletes() {
        return keys().map(key -> DeleteRequest.newBuilder().setKey(key).build());
    }

    private static Arbitrary<AppendRequest> appends() {
        return Combinators.combine(keys(), values())
                .as((key, value) ->
                        AppendRequest.newBuilder().setKey(key).setValue(value).build());
    }

    private static Arbitrary<IncrementRequest> increments() {
        return Combinators.combine(keys(), Arbitraries.of(0L, 1L, -1L, Long.MAX_VALUE, Long.MIN_VALUE))
                .as((key, amount) -> IncrementRequest.newBuilder()
                        .setKey(key)
                        .setAmount(amount)
                        .build());
    }

    private static Arbitrary<ExpireRequest> expires() {
        return Combinators.combine(keys(), timesToLive())
                .as((key, timeToLive) -> ExpireRequest.newBuilder()
                        .setKey(key)
                        .setTimeToLiveMillis(timeToLive)
                        .build());
    }

    private static Arbitrary<DeleteRangeOperation> ranges() {
        var ends = Arbitraries.of("", "a", "ab", "b", "bb", "d").map(SemanticsPropertyTest::utf8);
        return Combinators.combine(ends, ends)
                .as((from, to) -> DeleteRangeOperation.newBuilder()
                        .setFrom(from)
                        .setTo(to)
                        .build());
    }

    private static Arbitrary<Condition> conditions() {
        return Arbitraries.oneOf(
                Arbitraries.of(true, false)
                        .map(exists -> Condition.newBuilder().setExists(exists).build()),
                Arbitraries.longs()
                        .between(0, 8)
                        .map(version ->
                                Condition.newBuilder().setVersion(version).build()),
                values().map(value -> Condition.newBuilder().setValue(value).build()));
    }

    private static Arbitrary<Compare> compares() {
        return Combinators.combine(keys(), conditions())
                .as((key, condition) ->
                        Compare.newBuilder().setKey(key).setCondition(condition).build());
    }

    private static Arbitrary<ByteString> keys() {
        return Arbitraries.of(KEYS);
    }

    private static Arbitrary<ByteString> values() {
        return Arbitraries.of(VALUES).map(SemanticsPropertyTest::utf8);
    }

    private static Arbitrary<Long> timesToLive() {
        return Arbitraries.of(0L, 0L, 1L, 5L, 10L, 30L, Long.MAX_VALUE, -1L);
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
