package io.aitta.api.keys;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.CommandService;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyDelete;
import io.aitta.proto.v1.KeyRead;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.KeyWrite;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.MultiDeleteResponse;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.MultiGetResponse;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.MultiSetResponse;
import io.aitta.proto.v1.SetRequest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.stream.IntStream;

/**
 * Handles multi-key requests, which may span partitions. The whole request is validated up front, so a rejected request
 * has no effect. After that, each key has its own outcome.
 */
public record BatchService(
        PartitionAccess partitions,
        Routing routing,
        RequestValidator checks,
        ExpiryClock expiryClock,
        CommandService commands) {

    public CompletionStage<MultiGetResponse> multiGet(MultiGetRequest request, Call call) {
        TableRoutes table = routing.now().table(request.getTable());
        checkKeys(request.getKeysList());
        var freshness =
                ReadFreshness.of(request.getConsistency(), request.getMaxStalenessMillis(), request.getHeader(), table);
        return new MultiRead(request.getKeysList(), freshness, call).run(table);
    }

    public CompletionStage<MultiSetResponse> multiSet(MultiSetRequest request, Call call) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        checks.count(request.getEntriesCount(), "entries");
        long total = 0;
        for (int i = 0; i < request.getEntriesCount(); i++) {
            KeyValue entry = request.getEntries(i);
            checks.key(entry.getKey(), "entries[" + i + "].key");
            checks.value(entry.getValue(), "entries[" + i + "].value", table);
            if (!entry.getLease().isEmpty()) {
                checkLease(entry, "entries[" + i + "].lease", call);
            }
            total += entry.getKey().size()
                    + entry.getValue().size()
                    + entry.getCollection().getSerializedSize();
        }
        checks.total(total);
        // Write only the last entry for each key. Otherwise an earlier entry could be rejected, and then overwrite the
        // later one on a retry.
        var last = new HashMap<ByteString, Integer>();
        for (int i = 0; i < request.getEntriesCount(); i++) {
            last.put(request.getEntries(i).getKey(), i);
        }
        var writes = new ArrayList<Write>();
        var places = new HashMap<ByteString, Integer>();
        var id = IdempotencyKey.of(request, request.getHeader(), call);
        // The entries with leases go to the coordinator. They come last, because each change of the path waits for the
        // earlier writes.
        var plainFirst = IntStream.concat(indexesOf(request, false), indexesOf(request, true));
        for (int i : plainFirst.toArray()) {
            KeyValue entry = request.getEntries(i);
            if (requireNonNull(last.get(entry.getKey())) != i) {
                continue;
            }
            places.put(entry.getKey(), places.size());
            writes.add(write(entry, id.addTo(operation(request, i, table, call), entry.getKey(), 0), table));
        }
        return partitions
                .writeAll(call.inOrder(writes), checks.acknowledgement(request.getHeader()), call.deadlineNanos())
                .thenApply(done -> {
                    var response = MultiSetResponse.newBuilder()
                            .setHeader(routing.now().header(RoutingTable.positions(done)));
                    for (KeyValue entry : request.getEntriesList()) {
                        int place = requireNonNull(places.get(entry.getKey()));
                        response.addWrites(written(done.get(place).reply(), call));
                    }
                    return response.build();
                });
    }

    private static IntStream indexesOf(MultiSetRequest request, boolean hasLease) {
        return IntStream.range(0, request.getEntriesCount())
                .filter(index -> request.getEntries(index).getLease().isEmpty() != hasLease);
    }

    private void checkLease(KeyValue entry, String field, Call call) {
        if (entry.hasCollection()) {
            throw ApiException.inField(
                    ErrorReason.BAD_LEASE, field, "only a string can have a lease, not a collection");
        }
        checks.lease(entry.getLease(), field, call);
    }

    private static Write write(KeyValue entry, byte[] operation, TableRoutes table) {
        if (entry.getLease().isEmpty()) {
            return table.write(entry.getKey(), operation);
        }
        int slot = KeySlots.slotOf(entry.getKey());
        var slots = slot == LeaseIds.slotOf(entry.getLease()) ? SlotRange.of(slot) : SlotRange.ALL;
        return Write.toKeys(table.idOf(slots), slots, operation);
    }

    private byte[] operation(MultiSetRequest request, int index, TableRoutes table, Call call) {
        KeyValue entry = request.getEntries(index);
        long timeToLive = entry.hasTimeToLiveMillis() ? entry.getTimeToLiveMillis() : table.defaultTimeToLiveMillis();
        var stamp = RequestValidator.stamp(request.getHeader(), index);
        if (!entry.getLease().isEmpty()) {
            var set = SetRequest.newBuilder()
                    .setKey(entry.getKey())
                    .setValue(entry.getValue())
                    .setTimeToLiveMillis(timeToLive)
                    .setLease(entry.getLease());
            return Operations.encode(
                    Operation.newBuilder()
                            .setSet(set)
                            .setTable(checks.settings(table).toBuilder()
                                    .setUser(call.context().user())),
                    stamp);
        } else if (!entry.hasCollection()) {
            return Operations.set(entry.getKey(), entry.getValue(), timeToLive, stamp);
        }
        var command =
                CollectionEntries.operation(commands, entry, index, timeToLive, table.redisSettings(checks.limits()));
        return checks.requireFits(Operations.encode(command, stamp));
    }

    public CompletionStage<MultiDeleteResponse> multiDelete(MultiDeleteRequest request, Call call) {
        TableRoutes table = checks.writable(request.getTable(), request.getHeader(), routing.now());
        checkKeys(request.getKeysList());
        var writes = new ArrayList<Write>();
        var id = IdempotencyKey.of(request, request.getHeader(), call);
        Multiset<ByteString> earlier = HashMultiset.create();
        for (int i = 0; i < request.getKeysCount(); i++) {
            ByteString key = request.getKeys(i);
            byte[] delete = Operations.delete(key, RequestValidator.stamp(request.getHeader(), i));
            writes.add(table.write(key, id.addTo(delete, key, earlier.add(key, 1))));
        }
        return partitions
                .writeAll(call.inOrder(writes), checks.acknowledgement(request.getHeader()), call.deadlineNanos())
                .thenApply(done -> {
                    var response = MultiDeleteResponse.newBuilder()
                            .setHeader(routing.now().header(RoutingTable.positions(done)));
                    done.forEach(write -> response.addDeletes(deleted(write.reply(), call)));
                    return response.build();
                });
    }

    private void checkKeys(List<ByteString> keys) {
        checks.count(keys.size(), "keys");
        long total = 0;
        for (int i = 0; i < keys.size(); i++) {
            checks.key(keys.get(i), "keys[" + i + "]");
            total += keys.get(i).size();
        }
        checks.total(total);
    }

    private static KeyWrite written(WriteReply reply, Call call) {
        try {
            var outcome = outcome(reply, call);
            CollectionEntries.requireSuccess(outcome);
            long version = outcome.getSet().getVersion();
            return KeyWrite.newBuilder().setVersion(version).build();
        } catch (RuntimeException failure) {
            return KeyWrite.newBuilder()
                    .setError(ApiException.of(failure).toKeyError())
                    .build();
        }
    }

    private static KeyDelete deleted(WriteReply reply, Call call) {
        try {
            boolean existed = outcome(reply, call).getDelete().getExisted();
            return KeyDelete.newBuilder().setExisted(existed).build();
        } catch (RuntimeException failure) {
            return KeyDelete.newBuilder()
                    .setError(ApiException.of(failure).toKeyError())
                    .build();
        }
    }

    /** The outcome of one write. It is empty for a FAST write, which is acknowledged before it is committed. */
    private static Outcome outcome(WriteReply reply, Call call) {
        try {
            return PartitionRequest.outcome(reply, Outcome.getDefaultInstance(), call);
        } catch (ApiException error) {
            throw call.context().isRetriedChange() ? error.afterEarlierAttempt() : error;
        }
    }

    /**
     * One MultiGet in progress. All partitions are read concurrently. If a partition cannot be read, each of its keys
     * gets an error, and the other keys are still returned. When the response is full, the remaining keys get the error
     * RESPONSE_TOO_LARGE.
     */
    private final class MultiRead {
        private final int maxBytes = checks.limits().requestBytes();
        private final ReadFreshness freshness;
        private final Call call;
        private final KeyRead[] reads;
        private final List<ByteString> keys;
        private final Map<PartitionId, Long> indexes = new ConcurrentSkipListMap<>();
        private final AtomicLong bytes = new AtomicLong();

        MultiRead(List<ByteString> keys, ReadFreshness freshness, Call call) {
            this.freshness = freshness;
            this.call = call;
            this.reads = new KeyRead[keys.size()];
            this.keys = keys;
        }

        CompletionStage<MultiGetResponse> run(TableRoutes table) {
            call.memory().onRelease(this::dropValues);
            return readAll(table, IntStream.range(0, keys.size()).boxed().toList())
                    .thenApply(done -> MultiGetResponse.newBuilder()
                            .setHeader(routing.now()
                                    .header(indexes.entrySet().stream()
                                            .map(index -> RoutingTable.position(index.getKey(), index.getValue()))
                                            .toList()))
                            .addAllReads(Arrays.asList(reads))
                            .build());
        }

        private CompletableFuture<Void> readAll(TableRoutes table, List<Integer> positions) {
            var shares = new TreeMap<PartitionId, Share>();
            var levels = freshness.in(table);
            for (int position : positions) {
                byte[] key = keys.get(position).toByteArray();
                shares.computeIfAbsent(table.idOf(key), id -> new Share(table, id, levels.of(id.partition())))
                        .add(position, key);
            }
            return CompletableFuture.allOf(
                    shares.values().stream().map(Share::read).toArray(CompletableFuture[]::new));
        }

        /** Releases the values once the response has been built or the connection has closed. */
        private void dropValues() {
            Arrays.fill(reads, KeyRead.getDefaultInstance());
        }

        /** The keys of one partition, with their positions in the request. Used by one thread at a time. */
        private final class Share {
            private final TableRoutes table;
            private final PartitionId partition;
            private final ReadLevel level;
            private final List<Integer> positions = new ArrayList<>();
            private final List<byte[]> keys = new ArrayList<>();
            private int next;
            /** The positions of the keys that the partition may no longer own. */
            private List<Integer> misrouted = List.of();

            Share(TableRoutes table, PartitionId partition, ReadLevel level) {
                this.table = table;
                this.partition = partition;
                this.level = level;
            }

            void add(int position, byte[] key) {
                positions.add(position);
                keys.add(key);
            }

            /** Reads the remaining keys. Loops instead of recursing, because reads may complete synchronously. */
            CompletableFuture<Void> read() {
                while (next < keys.size() && bytes.get() <= maxBytes) {
                    call.memory().requireOpen();
                    // Request all remaining keys at once, so that they are read from one snapshot. The replica leaves
                    // out only the keys that do not fit into the response.
                    var gets = keys.subList(next, keys.size()).stream()
                            .map(key -> GetOperation.newBuilder()
                                    .setKey(UnsafeByteOperations.unsafeWrap(key))
                                    .setMaxReplyBytes(maxBytes)
                                    .setMaxWholeBytes(maxBytes)
                                    .build())
                            .toList();
                    var reply = partitions
                            .getFirst(partition, gets, level, call.deadlineNanos())
                            .toCompletableFuture();
                    if (!reply.isDone()) {
                        return reply.thenCompose(values -> {
                            fill(values);
                            return read();
                        });
                    }
                    fill(reply.join());
                }
                while (next < keys.size()) {
                    reads[positions.get(next++)] = tooLarge();
                }
                return misrouted.isEmpty() ? CompletableFuture.completedFuture(null) : redirect();
            }

            /**
             * Reads the misrouted keys again with newer routes. If no routes arrive in time, they keep their errors.
             */
            private CompletableFuture<Void> redirect() {
                return routing.refresh(table, call.deadlineNanos())
                        .handle((newer, failure) -> failure == null
                                ? readAll(newer, misrouted)
                                : CompletableFuture.<Void>completedFuture(null))
                        .thenCompose(Function.identity());
            }

            /** Stores the result of one read. If it was rejected, the partition's other keys get the same error. */
            private void fill(GetReply reply) {
                if (reply instanceof Rejection rejected) {
                    if (Routing.isMisrouted(rejected)) {
                        misrouted = positions.subList(next, positions.size());
                    }
                    var error = ApiException.of(rejected);
                    KeyRead failed =
                            KeyRead.newBuilder().setError(error.toKeyError()).build();
                    while (next < keys.size()) {
                        reads[positions.get(next++)] = failed;
                    }
                    return;
                }
                var values = (GetReply.Found) reply;
                indexes.merge(partition, values.index(), Math::max);
                for (int i = 0; i < values.outcomes().size(); i++) {
                    reads[positions.get(next++)] =
                            values.value(i).map(MultiRead.this::found).orElse(KeyRead.getDefaultInstance());
                }
            }
        }

        private KeyRead found(Value value) {
            if (value.isCollection()) {
                return KeyRead.newBuilder()
                        .setError(ApiException.wrongType(value.type()).toKeyError())
                        .build();
            }
            if (value.isHeaderOfString()) {
                return KeyRead.newBuilder()
                        .setError(ApiException.bitmapTooLarge(value.length()).toKeyError())
                        .build();
            }
            if (bytes.addAndGet(value.bytes().length) > maxBytes) {
                return tooLarge();
            }
            call.memory().require(value.bytes().length);
            var read = KeyRead.newBuilder()
                    .setFound(true)
                    .setValue(UnsafeByteOperations.unsafeWrap(value.bytes()))
                    .setVersion(value.version());
            expiryClock.remainingMillis(value.expiresAtMillis()).ifPresent(read::setRemainingMillis);
            read.setLease(LeaseIds.idIn(value.lease()));
            return read.build();
        }

        private KeyRead tooLarge() {
            String message = "the values are more than aitta.limits.request-bytes = " + maxBytes
                    + "; ask for fewer keys at a time";
            return KeyRead.newBuilder()
                    .setError(ApiException.of(ErrorReason.RESPONSE_TOO_LARGE, message)
                            .toKeyError())
                    .build();
        }
    }
}
