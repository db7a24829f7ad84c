package io.aitta.api;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.metrics.RequestMetrics;
import io.aitta.metrics.SlowLog;
import io.aitta.metrics.WriteStages;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.RedisRequest;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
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

    /** The metrics of the request's method or command; null if the request is not counted. */
    private final RequestMetrics.@Nullable Operation operation;

    public final RequestIds origin;
    /** When the request was read, on {@link System#nanoTime()}'s clock. */
    final long begunNanos;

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

    public void setScriptOf(RedisRequest redis) {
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
    }

    @Nullable
    SlotRange slots() {
        return slots;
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

    /** The key of a single-key request; empty for other requests. */
    Optional<ByteString> key() {
        if (key != null) {
            return Optional.of(UnsafeByteOperations.unsafeWrap(key));
        }
        return write == null ? Optional.empty() : Operations.keyOf(write);
    }

    @Nullable
    WriteStages stages() {
        return stages;
    }
}
