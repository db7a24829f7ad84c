package io.aitta.partition.replica;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.aitta.partition.replica.ShellRanges.DEADLINE;
import static io.aitta.partition.replica.ShellRanges.KEYS;
import static io.aitta.partition.replica.ShellRanges.ROOT;
import static io.aitta.partition.replica.ShellRanges.TAGS;

import com.google.common.collect.Maps;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.ReadAttempts;
import io.aitta.kv.rows.RangeDigest;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RequestId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import io.aitta.redis.DataCommands;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * One of the {@link ShellRanges}. It writes keys, alone or under the condition that a range is empty, or reads a range and then
 * writes if that range is unchanged. Each value is unique, so the model knows a range as unchanged by its values, without any digest.
 */
final class RangeWriter implements ShellRanges.Client {
    private final String name;
    private final ShellRanges scenario;
    private final ShellWorld world;
    private int requests;
    private int values;
    private int successes;

    RangeWriter(String name, ShellRanges scenario) {
        this.name = name;
        this.scenario = scenario;
        this.world = scenario.world;
    }

    @Override
    public int successes() {
        return successes;
    }

    @Override
    public void call(Runnable then) {
        var range = anyRange();
        var request = TransactionRequest.newBuilder();
        switch (world.random.nextInt(5)) {
            case 0 -> {
                boolean isEmpty = world.chance(0.7);
                request.addComparesBuilder()
                        .getRangeConditionBuilder()
                        .setRange(range)
                        .setEmpty(isEmpty);
                write(request, keys -> within(range, keys).isEmpty() == isEmpty, then);
            }
            case 1, 2 -> write(request, keys -> true, then);
            default -> {
                request.addThenOperationsBuilder().getScanBuilder().setRange(range);
                send(request.build(), keys -> true, response -> {
                    if (response.getResultsCount() > 0 && world.chance(0.6)) {
                        writeIfUnchanged(range, response.getResults(0).getEntriesList(), then);
                    } else {
                        then.run();
                    }
                });
            }
        }
    }

    private void writeIfUnchanged(KeyRange range, List<ScanEntry> read, Runnable then) {
        var request = TransactionRequest.newBuilder();
        if (world.planted == ShellBug.CONDITION_MISSES_PHANTOMS) {
            read.forEach(entry -> request.addComparesBuilder()
                    .setKey(entry.getKey())
                    .getConditionBuilder()
                    .setVersion(entry.getVersion()));
        } else {
            var digest = new RangeDigest();
            read.forEach(entry -> digest.add(entry.getKey(), entry.getVersion()));
            request.addComparesBuilder()
                    .getRangeConditionBuilder()
                    .setRange(range)
                    .setDigest(digest.bytes());
        }
        var seen = read.stream()
                .collect(Collectors.toMap(
                        entry -> entry.getKey().toStringUtf8(),
                        entry -> entry.getValue().toStringUtf8()));
        write(request, keys -> within(range, keys).equals(seen), then);
    }

    private KeyRange anyRange() {
        var range = KeyRange.newBuilder().setPrefix(copyFromUtf8(ROOT));
        return switch (world.random.nextInt(4)) {
            case 0 -> range.build();
            case 1 -> range.setTag(copyFromUtf8(world.pick(TAGS))).build();
            default ->
                range.setPrefix(copyFromUtf8(ROOT + "{" + world.pick(TAGS) + "}"))
                        .build();
        };
    }

    private void write(TransactionRequest.Builder request, Predicate<SortedMap<String, String>> holds, Runnable then) {
        request.addThenOperations(anySet());
        for (int more = world.random.nextInt(3); more > 0; more--) {
            request.addThenOperations(anyOperation());
        }
        send(request.build(), holds, response -> then.run());
    }

    private TransactionOperation.Builder anySet() {
        var operation = TransactionOperation.newBuilder();
        operation.getSetBuilder().setKey(copyFromUtf8(world.pick(KEYS))).setValue(copyFromUtf8(name + ++values));
        return operation;
    }

    private TransactionOperation.Builder anyOperation() {
        var operation = TransactionOperation.newBuilder();
        switch (world.random.nextInt(8)) {
            case 0, 1 -> operation.getDeleteRangeBuilder().setRange(anyRange());
            case 2, 3 -> operation.getDeleteBuilder().setKey(copyFromUtf8(world.pick(KEYS)));
            case 4 -> operation.getCountBuilder().setRange(anyRange());
            case 5 ->
                operation
                        .getScanBuilder()
                        .setRange(anyRange())
                        .setReverse(world.chance(0.5))
                        .setLimit(world.random.nextInt(3));
            default -> operation = anySet();
        }
        return operation;
    }

    // ---- requests ---------------------------------------------------------------------------------------------------

    /** @param then gets an empty response if a read has failed, or a write was rejected for good */
    private void send(
            TransactionRequest request,
            Predicate<SortedMap<String, String>> holds,
            Consumer<TransactionResponse> then) {
        var operation = Operation.newBuilder().setTransaction(request);
        if (!Operations.onlyReads(operation)) {
            byte[] hash =
                    Hashing.murmur3_128().hashUnencodedChars(name + ++requests).asBytes();
            operation.setRequestId(RequestId.newBuilder().setHash(ByteString.copyFrom(hash)));
        }
        long beginNanos = world.now();
        untilKnown(operation.build(), outcome -> {
            var response = outcome.getTransaction();
            if (outcome.hasTransaction()) {
                successes++;
                var results = response.getResultsList().stream()
                        .map(RangeWriter::describe)
                        .toList();
                String text = request.toString().replaceAll("\\s+", " ");
                scenario.history.add(
                        beginNanos,
                        world.now(),
                        name + ": " + text + "-> " + response.getSucceeded() + " " + results,
                        keys -> holds.test(keys) == response.getSucceeded()
                                && results.equals(response.getSucceeded() ? replay(request, keys) : List.of()));
            }
            then.accept(response);
        });
    }

    /** The world's limit on the quiet phase bounds the retries. */
    private void untilKnown(Operation operation, Consumer<Outcome> then) {
        scenario.throughAnyNode(node -> attempt(node, operation), reply -> {
            var outcome = reply == null ? Outcome.getDefaultInstance() : reply;
            world.check(outcome.getRejected().getReason() != ErrorReason.INTERNAL, () -> name + " was told " + outcome);
            if (outcome.hasTransaction() || outcome.getRejected().getIsFinal() || !operation.hasRequestId()) {
                then.accept(outcome);
            } else {
                world.within(50, () -> untilKnown(operation, then));
            }
        });
    }

    /** Takes the paths of {@code WriteService}. */
    private CompletionStage<Outcome> attempt(ShellNode node, Operation operation) {
        var process = node.process().orElseThrow();
        var keys = Operations.keysOf(operation, DataCommands.TABLE);
        var slots = Operations.hasWideRange(operation) ? SlotRange.ALL : KeySlots.of(keys);
        var partition = node.ownerOf(keys.getFirst().toStringUtf8());
        var write = Write.toKeys(partition, slots, operation.toByteArray());
        if (operation.hasRequestId()
                || !node.slots().ranges().get(partition.partition()).contains(slots)) {
            return write(process, write);
        }
        var read = ReadAttempts.of(operation.toBuilder(), true);
        return process.router
                .get(partition, List.of(read), ReadLevel.STRONG, process.deadline(DEADLINE))
                .thenCompose(reply -> reply instanceof GetReply.Found found
                                && found.outcomes().getFirst().hasAttempt()
                        ? CompletableFuture.completedFuture(
                                found.outcomes().getFirst().getAttempt())
                        : write(process, write));
    }

    private static CompletionStage<Outcome> write(ShellProcess process, Write write) {
        var reply = new CompletableFuture<WriteReply>();
        process.write(write, DEADLINE, reply::complete);
        return reply.thenApply(ShellBank::outcomeIn);
    }

    // ---- the model --------------------------------------------------------------------------------------------------

    private static Map<String, String> within(KeyRange range, SortedMap<String, String> keys) {
        return Maps.filterKeys(
                keys,
                key -> key.startsWith(range.getPrefix().toStringUtf8())
                        && key.contains("{" + range.getTag().toStringUtf8()));
    }

    private static String describe(TransactionResult result) {
        var entries = result.getEntriesList().stream()
                .map(entry ->
                        entry.getKey().toStringUtf8() + "=" + entry.getValue().toStringUtf8());
        return result.getCount() + "" + entries.toList();
    }

    private static List<String> replay(TransactionRequest request, SortedMap<String, String> keys) {
        var results = new ArrayList<String>();
        for (var operation : request.getThenOperationsList()) {
            int count = 0;
            List<Map.Entry<String, String>> entries = List.of();
            switch (operation.getKindCase()) {
                case SET ->
                    keys.put(
                            operation.getSet().getKey().toStringUtf8(),
                            operation.getSet().getValue().toStringUtf8());
                case DELETE -> keys.remove(operation.getDelete().getKey().toStringUtf8());
                case DELETE_RANGE ->
                    within(operation.getDeleteRange().getRange(), keys).clear();
                case COUNT ->
                    count = within(operation.getCount().getRange(), keys).size();
                case SCAN -> {
                    var scan = operation.getScan();
                    var all = List.copyOf(within(scan.getRange(), keys).entrySet());
                    entries = (scan.getReverse() ? all.reversed() : all)
                            .stream()
                                    .limit(scan.getLimit() == 0 ? all.size() : scan.getLimit())
                                    .toList();
                }
                default -> throw new AssertionError(operation);
            }
            results.add(count + "" + entries);
        }
        return results;
    }
}
