package io.aitta.api;

import static java.util.Objects.requireNonNull;
import static java.util.Objects.requireNonNullElse;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.OutsideText;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.WriteRun;
import io.aitta.kv.Blocking;
import io.aitta.kv.CommandTable;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.UsedKeys;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.metrics.RequestMetrics;
import io.aitta.platform.metrics.RoutingSample;
import io.aitta.platform.metrics.SlowLog;
import io.aitta.platform.metrics.SlowRequest;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.UsedKeysRecord;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The per-request data that {@link RequestRecorder} needs for metrics and logs. It is filled in as the request is
 * processed.
 */
public final class RequestContext {
    /** The prefix of generated request ids. It is random, so that ids from different processes do not collide. */
    private static final String PROCESS =
            String.format(Locale.ROOT, "%08x", ThreadLocalRandom.current().nextInt());

    private static final AtomicLong LAST_ID = new AtomicLong();
    private static final int MAX_PROCESS_CHARS = 128;

    /** The metrics of the request's method or command; null if the request is not counted. */
    private final RequestMetrics.@Nullable Operation operation;

    public final RequestIds origin;

    private String process = "";
    /** When the request was read, on {@link System#nanoTime()}'s clock. */
    final long begunNanos;

    /**
     * Overrides the kind of the request's operation, as for a script that turns out to be a read; null if that kind
     * applies.
     */
    private volatile RequestMetrics.@Nullable Kind kind;

    private BooleanSupplier isCancelled = () -> false;

    /** Completes if the call ends before its response has left the node; null if the port cannot tell. */
    private @Nullable CompletionStage<?> abandoned;

    /** Whether gRPC has sent this request before, and the request may change something. */
    private boolean isRetriedChange;

    private String clientAddress = "";
    private String clientName = "";
    private String user = "";

    /** The size of the request and of its response so far. */
    private long bytes;

    /** For how long replicas have run the request as a read. */
    private long readNanos;

    /** The name of the table in the request; empty until it is known. */
    private String table = "";
    /** The partition that the request is for; null unless there is exactly one. */
    private @Nullable PartitionId partition;
    /** The key that the request is for; null unless there is exactly one. */
    private byte @Nullable [] key;

    /** The smallest range with the slots of all declared keys; null if unknown, or if the request has one key. */
    private @Nullable SlotRange slots;
    /** The SHA-1 of the request's first script; null if it has none. */
    private @Nullable String script;

    /** The Redis commands of an atomic request; null for other requests. */
    private @Nullable RedisRequest commands;

    /** See {@code Outcome.undeclared}; null if there are no such keys. */
    private @Nullable UsedKeysRecord undeclared;

    /** See {@link RoutingSample#run}. */
    private @Nullable WriteRun run;

    /**
     * Whether the response came from the table's coordinator. A read of several partitions is usually served without
     * the coordinator.
     */
    private boolean hasCrossed;

    /** Whether the reply is nil, as that of a blocking command that has timed out. */
    private boolean hasFoundNothing;

    /** The encoded operation of a write to one partition; null for other requests. */
    private byte @Nullable [] write;
    /** Describes the request for SLOWLOG; null unless it is a Redis command that SLOWLOG may show. */
    private @Nullable Supplier<SlowLog.Command> command;
    /** The generated request id, used if the client has sent none; null until it is first needed. */
    private @Nullable String requestId;
    /** The duration of each stage of a write; null unless the primary has reported the durations. */
    private volatile @Nullable WriteStages stages;

    /** Creates a context without a client-supplied request id or trace. */
    public RequestContext(RequestMetrics.@Nullable Operation operation, long begunNanos) {
        this(operation, RequestIds.UNKNOWN, begunNanos);
    }

    public RequestContext(RequestMetrics.@Nullable Operation operation, RequestIds origin, long begunNanos) {
        this.operation = operation;
        this.origin = origin;
        this.begunNanos = begunNanos;
    }

    /** Returns the client-supplied request id, or generates one on first use. */
    public String requestId() {
        if (origin.requestId() != null) {
            return origin.requestId();
        }
        String id = requestId;
        if (id == null) {
            id = PROCESS + "-" + LAST_ID.incrementAndGet();
            requestId = id;
        }
        return id;
    }

    /** The time since the request was read. */
    public long elapsedNanos() {
        return System.nanoTime() - begunNanos;
    }

    /** Counts a transaction or script as a read, until {@link #countAsWrite} is called. */
    public void countAsRead() {
        kind = RequestMetrics.Kind.READ;
    }

    /**
     * Records that the request has taken the path of a write. This changes only a request that counts as a read so far.
     */
    public void countAsWrite() {
        if (operation != null && kind() == RequestMetrics.Kind.READ) {
            kind = RequestMetrics.Kind.WRITE;
        }
    }

    RequestMetrics.Kind kind() {
        return requireNonNullElse(kind, operation().kind());
    }

    /** @param test cheap and thread-safe. Set it before the request is executed */
    public void setCancelledWhen(BooleanSupplier test) {
        isCancelled = test;
    }

    /** Whether nobody waits for the response any longer. A request of many steps checks this between them. */
    public boolean isCancelled() {
        return isCancelled.getAsBoolean();
    }

    /** See {@link #abandoned}. Set it before the request is executed. */
    public void setAbandoned(CompletionStage<?> stage) {
        abandoned = stage;
    }

    /** Frees what only the response can tell the client of, if the call has ended or ends without it. It must not block. */
    public void ifAbandoned(Runnable free) {
        if (abandoned != null) {
            abandoned.thenRun(free);
        }
    }

    /**
     * @param address host:port
     * @param name empty if the client has none
     */
    public void setClient(String address, String name) {
        clientAddress = address;
        clientName = name;
    }

    /** How the client names its process: see {@code aitta.v1.Owner}. */
    public void setProcess(String name) {
        process = name.substring(0, Math.min(MAX_PROCESS_CHARS, name.length()));
    }

    public String process() {
        return process;
    }

    /** @param name of the caller's token */
    public void setUser(String name) {
        user = name;
    }

    /** Counts a part of the request, or of its response. */
    public void addBytes(long more) {
        bytes += more;
    }

    long bytes() {
        return bytes;
    }

    /** @param nanos as the replica has reported it, which may be 0 */
    public void addReadExecution(long nanos) {
        readNanos += nanos;
    }

    /** The reported execution time of the request's reads and of its write. */
    long executionNanos() {
        var ofWrite = stages;
        return readNanos + (ofWrite == null ? 0 : ofWrite.executionNanos());
    }

    /** The client's host:port, which identifies its connection to this node. */
    public String clientAddress() {
        return clientAddress;
    }

    /** The client's host and name, which all connections of its pool share. */
    String clientWithoutPort() {
        String host = clientAddress.substring(0, Math.max(0, clientAddress.lastIndexOf(':')));
        return (host + " " + OutsideText.name(clientName)).strip();
    }

    public String user() {
        return user;
    }

    /** The first key of a request to one partition, or of a transaction; empty for other requests. */
    Optional<ByteString> firstKey(CommandTable commandTable) {
        if (key != null) {
            return Optional.of(UnsafeByteOperations.unsafeWrap(key));
        } else if (commands != null) {
            return commands.getCommandsList().stream()
                    .flatMap(one -> commandTable.keysOf(one).stream())
                    .findFirst();
        }
        return write == null ? Optional.empty() : Operations.firstKeyOf(write, commandTable);
    }

    SlowRequest.Sender sender() {
        return new SlowRequest.Sender((clientAddress + " " + OutsideText.name(clientName)).strip(), user);
    }

    /** Stores the name of the table that the request is for. */
    public void setTable(String named) {
        table = named;
    }

    /** Stores the partition and the key that the request is for. The key is null if the request has several. */
    public void setKey(PartitionId of, byte @Nullable [] ofKey) {
        table = of.table();
        partition = of;
        key = ofKey;
    }

    /** Stores the smallest range with the slots of all declared keys of an atomic request. */
    public void setSlots(@Nullable SlotRange ofKeys) {
        slots = ofKeys;
    }

    public void setCommands(RedisRequest redis) {
        commands = redis;
        for (int i = 0; script == null && i < redis.getCommandsCount(); i++) {
            script = redis.getCommands(i).hasScript()
                    ? redis.getCommands(i).getScript().getSha()
                    : null;
        }
    }

    /**
     * Stores the partition that has responded. It is not the expected one after a split, or if a script has used
     * undeclared keys of another partition.
     */
    public void setResponder(PartitionId responder) {
        partition = responder;
        hasCrossed = responder.isCoordinator();
    }

    boolean hasCrossed() {
        return hasCrossed;
    }

    /** Stores what only the outcome tells about the route, such as the keys that scripts have used without declaring them. */
    public void setOutcome(Outcome outcome) {
        hasFoundNothing = outcome.hasCanceled() || outcome.hasRedis() && Blocking.isNil(outcome.getRedis());
        if (outcome.hasUndeclared() && slots != null) {
            undeclared = outcome.getUndeclared();
            slots = slots.span(SlotRanges.decode(undeclared.getSlots()));
        }
    }

    public void setRun(WriteRun sentWith) {
        run = sentWith;
    }

    /**
     * A cheap test of whether the request goes to the coordinator, now or after some split of its table. It may be true
     * for a request that never would, but is never false for one that would.
     */
    boolean mayCross() {
        return hasCrossed || run != null || slots != null && slots.firstBucket() != slots.lastBucket();
    }

    /** The operation, and the SHA-1 of its script if it has one. */
    String nameWithScript() {
        return script == null ? operation().name() : operation().name() + " " + script;
    }

    /** Whether this completed request is served without the coordinator even if its keys are in several partitions. */
    public boolean isReadByWatermark(CommandTable commandTable) {
        if (commands != null) {
            return commandTable.isDivisible(commands, hasFoundNothing);
        }
        return write == null
                || Operations.decode(write, commandTable)
                        .filter(Operations::onlyReads)
                        .isPresent();
    }

    RoutingSample routingSample(CommandTable commandTable) {
        var ofKeys = requireNonNullElse(slots, SlotRange.of(0));
        if (!hasCrossed && ofKeys.firstBucket() != ofKeys.lastBucket() && isReadByWatermark(commandTable)) {
            return new RoutingSample(nameWithScript(), SlotRange.of(ofKeys.first()), null, "");
        }
        var keys = new UsedKeys();
        if (commands != null) {
            commands.getCommandsList().forEach(one -> commandTable.keysOf(one).forEach(keys::add));
        } else if (write != null) {
            Operations.decode(write, commandTable)
                    .ifPresent(
                            decoded -> Operations.keysOf(decoded, commandTable).forEach(keys::add));
        }
        if (undeclared != null) {
            keys.add(undeclared);
        }
        // A request that crosses partitions now does so after any further split, so record all slots for it. The
        // exception is a run of pipelined writes, whose route depends on the table's pipeline order.
        var routedBy = hasCrossed && run == null ? SlotRange.ALL : ofKeys;
        return new RoutingSample(nameWithScript(), routedBy, run, keys.suggestedTag());
    }

    @Nullable
    String script() {
        return script;
    }

    /** @param described called only if the request is slow, on the thread that records it */
    public void setCommand(Supplier<SlowLog.Command> described) {
        command = described;
    }

    @Nullable
    Supplier<SlowLog.Command> command() {
        return command;
    }

    public void setWrite(PartitionId of, byte[] encoded) {
        table = of.table();
        partition = of;
        write = encoded;
    }

    /** Stores the duration of each stage of a write, as its primary has reported it. */
    public void setStages(WriteReply response) {
        if (response instanceof WriteReply.Done done) {
            stages = done.stages();
        }
    }

    RequestMetrics.Operation operation() {
        return requireNonNull(operation, "the request is not counted");
    }

    String table() {
        return table;
    }

    @Nullable
    PartitionId partition() {
        return partition;
    }

    @Nullable
    WriteStages stages() {
        return stages;
    }

    public void markAsRetriedChange() {
        isRetriedChange = true;
    }

    /** See {@link #isRetriedChange}. */
    public boolean isRetriedChange() {
        return isRetriedChange;
    }
}
