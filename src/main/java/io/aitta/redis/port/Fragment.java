package io.aitta.redis.port;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.RequestContext;
import io.aitta.api.Routing;
import io.aitta.api.TableRoutes;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.DividedRead;
import io.aitta.kv.Operations;
import io.aitta.kv.ReadAttempts;
import io.aitta.kv.Seals;
import io.aitta.kv.Verdict;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import io.aitta.redis.DividedCommands;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.port.push.LogPosition;
import io.aitta.redis.port.resp.Errors;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The part of a command in one partition, or a whole command at the table's coordinator. It completes with either an
 * outcome or an error.
 */
public final class Fragment {
    /** How a fragment is sent, which also decides with which other fragments it may share a group. */
    enum Kind {
        /** A read that is served together with the reads of its own partition. */
        READ,
        /** A read that may also be served together with the reads of other partitions, by watermark. */
        STRONG_READ,
        /** A request that goes through its lane, and whose reply is logged. */
        WRITE,
        /**
         * A read-only script of a split table. It goes through its lane, because an undeclared key may lead it to the
         * coordinator, but it is {@linkplain Fragment#isRepeatable repeatable}.
         */
        SCRIPT,
        /** A {@linkplain ReadAttempts read attempt}, which becomes a {@link #WRITE} if the replica declines it. */
        WRITE_ATTEMPT,
        /** A read attempt that becomes a {@link #SCRIPT} if the replica declines it. */
        SCRIPT_ATTEMPT
    }

    private static final int SMALL_OUTCOME_BYTES = 256;

    private static final Outcome DROPPED = Outcome.newBuilder()
            .setRedis(RedisReply.newBuilder()
                    .setKind(RedisReply.Kind.ERROR)
                    .setReason(ErrorReason.OUTCOME_UNKNOWN.name())
                    .setText(ByteString.copyFromUtf8(
                            "ERR the command has run, but its reply was dropped for lack of memory")))
            .build();

    private static final Outcome ABORTED = Outcome.newBuilder()
            .setRedis(RedisReply.newBuilder().setKind(RedisReply.Kind.NIL_ARRAY))
            .build();

    /** The routes by which the fragment was planned. */
    final TableRoutes table;

    /** The partition that owns the {@link #slots}, or else the table's coordinator. */
    final PartitionId partition;
    /** See {@link io.aitta.kv.KeySlots#of}. */
    final SlotRange slots;

    final RedisRequest request;

    /** The read operation; null if the fragment is a write. */
    final @Nullable GetOperation read;

    /** READ, WRITE or SCRIPT as planned. Only {@link #start} and {@link #endAttempt} change the kind. */
    private Kind kind;

    /** The command that this fragment belongs to; set when the command starts. */
    @SuppressWarnings("NullAway.Init")
    PendingCommand run;

    /** The fragment's result; null while the fragment is pending, or if it has failed with {@link #error} instead. */
    @Nullable
    Outcome outcome;

    @Nullable
    ApiException error;

    /** How long this fragment has run as a read or as a read attempt; 0 if the replica has not reported that. */
    long readNanos;

    /**
     * The log position at which this write was applied; empty for a read. After a split, it may be in another
     * partition than the planned {@link #partition}.
     */
    List<LogPosition> written = List.of();

    public Fragment(TableRoutes table, SlotRange slots, RedisRequest request, @Nullable GetOperation read) {
        this.table = table;
        this.slots = slots;
        this.partition = table.idOf(slots);
        this.request = request;
        this.read = read;
        if (read != null) {
            kind = Kind.READ;
        } else {
            kind = table.partitions() > 1 && DataCommands.readsByScript(request) ? Kind.SCRIPT : Kind.WRITE;
        }
    }

    /**
     * Settles the kind when the fragment's command starts in a pipeline.
     *
     * @param level the consistency with which the client reads keys
     */
    void start(ReadLevel level, WritingScripts writingScripts) {
        if (isRead()) {
            kind = level == ReadLevel.STRONG ? Kind.STRONG_READ : Kind.READ;
        } else if (!isForCoordinator() && DataCommands.mayBeRead(request) && !writingScripts.skipsAttempt(request)) {
            kind = isRepeatable() ? Kind.SCRIPT_ATTEMPT : Kind.WRITE_ATTEMPT;
        }
    }

    /** Makes a read attempt go through its lane instead. Does nothing to other kinds. */
    void endAttempt() {
        if (isAttempt()) {
            kind = isRepeatable() ? Kind.SCRIPT : Kind.WRITE;
        }
    }

    Kind kind() {
        return kind;
    }

    boolean isAttempt() {
        return kind == Kind.WRITE_ATTEMPT || kind == Kind.SCRIPT_ATTEMPT;
    }

    boolean usesLane() {
        return kind == Kind.WRITE || kind == Kind.SCRIPT;
    }

    /** Whether the fragment is repeated if it {@link #hasLostReply}, so that the coordinator need not log its reply. */
    boolean isRepeatable() {
        return kind != Kind.WRITE && kind != Kind.WRITE_ATTEMPT;
    }

    /** Whether the fragment's declared keys belong to several partitions. */
    public boolean isForCoordinator() {
        return partition.isCoordinator();
    }

    /** Whether the fragment is about its partition itself, as TIME is, so that the coordinator cannot run it instead. */
    boolean needsItsPartition() {
        if (isForCoordinator() || request.getTransaction()) {
            return false;
        }
        var command = request.getCommands(0);
        var definition = DataCommands.definitionOf(command);
        return definition.access() == DataCommand.Access.ADMIN
                || !command.hasScript() && definition.keyPositions(command).isEmpty();
    }

    /** The partitions that this fragment may have changed through the coordinator. */
    Stream<PartitionId> lockedForWriting() {
        return outcome == null || !mayWrite()
                ? Stream.empty()
                : outcome.getLockedAtList().stream()
                        .map(lock -> (written.isEmpty()
                                        ? partition
                                        : written.get(0).partition())
                                .sibling(lock.getPartition()));
    }

    public List<LogPosition> written() {
        return written;
    }

    /** Stores what the metrics and the slow log need to know of a command that consists of this fragment. */
    void describeIn(RequestContext context) {
        context.setKey(partition, null);
        context.setSlots(slots);
        context.setCommands(request);
    }

    /**
     * @param routes those of {@link #table}, or of the generation that has replaced it
     * @param isRepeatable whether the caller repeats the fragment if it {@link #hasLostReply}
     */
    Write write(TableRoutes routes, boolean isRepeatable) {
        return Write.toKeys(
                        routes.idOf(slots), slots, Operations.encode(operation().setIsRepeatable(isRepeatable), null))
                .withScriptsOf(request);
    }

    Operation.Builder operation() {
        var operation =
                Operation.newBuilder().setRedis(request).setPacksReply(read != null && read.getMaxReplyBytes() > 0);
        if (slots.equals(SlotRange.ALL) && isForWholeTable()) {
            // A partition that has split meanwhile must reject the fragment, instead of running it over its own keys
            // only.
            operation.setSlots(SlotRanges.encode(slots));
        }
        return operation;
    }

    private boolean isForWholeTable() {
        return request.getCommandsList().stream()
                .anyMatch(command -> DataCommands.definitionOf(command).keys() == Keys.TABLE);
    }

    /** The same read, with newer routes. */
    Fragment in(TableRoutes newer) {
        var moved = new Fragment(newer, slots, request, read);
        moved.run = run;
        return moved;
    }

    void onReadOutcome(GetOutcome found) {
        outcome = DividedRead.outcomeOf(found);
        readNanos = found.getExecutionNanos();
    }

    /** This read in parts of one partition each; null if it cannot be divided. */
    @Nullable
    DividedRead divided() {
        return DividedCommands.of(requireNonNull(read), table.slots());
    }

    /** See {@link Verdict.Answered#unlogged}. */
    boolean hasLostReply() {
        return outcome != null && outcome.getRejected().getReason() == Verdict.Answered.RESPONSE_NOT_KEPT;
    }

    /** Makes a fragment that has had no effect pending again, so that it is repeated. */
    void forgetResult() {
        written = List.of();
        outcome = null;
        error = null;
    }

    synchronized void onWriteResponse(Response response) {
        if (response.reply() instanceof WriteReply.Done done) {
            run.context().setResponder(response.partition());
            written = List.of(new LogPosition(response.partition(), done.index()));
        }
        onWriteReply(response.reply());
    }

    synchronized void onWriteReply(WriteReply reply) {
        run.context().setStages(reply);
        if (!isRepeatable()) {
            run.context().countAsWrite();
        }
        switch (reply) {
            case WriteReply.Done done -> outcome = done.decode();
            case Rejection rejection -> error = ApiException.of(rejection);
            case WriteReply.Unknown unknown -> error = ApiException.outcomeUnknown(unknown.message(), false);
            case WriteReply.Ordered _ -> {}
        }
    }

    /** Why a fragment that has completed has no reply; null if it has one, which may be the command's own error. */
    @Nullable
    ApiException failure() {
        return error == null && outcome().hasRejected()
                ? ApiException.rejectedByReplica(outcome().getRejected())
                : error;
    }

    /**
     * Whether a fragment that has completed was stopped by the switch of a load, and may run again.
     *
     * @param routes those with which it was sent
     * @param onlyReads whether it may also run again after an unknown outcome
     */
    boolean isPausedBySwitch(Routing routing, TableRoutes routes, boolean onlyReads) {
        var failure = failure();
        return failure != null
                && (failure.isOutcomeUnknown()
                        ? onlyReads && routing.now().successorOf(routes).isPresent()
                        : routing.isPausedBySwitch(routes, failure));
    }

    /**
     * Completes a write that must not run in the generation that has replaced its table, and returns whether it is one. As
     * for a dropped table, watched keys count as changed. A command that has begun to write does not continue in other data.
     */
    boolean endsAtSwitch() {
        if (run.hasWritten) {
            error = ApiException.of(ErrorReason.TABLE_PAUSED, Seals.replaced(table.name()));
        } else if (request.getWatchedCount() > 0) {
            outcome = ABORTED;
        }
        return !isPending();
    }

    /** The heap size of the decoded outcome. With small elements, it can be twenty times the serialized size. */
    long outcomeHeapBytes() {
        return outcome == null ? 0 : outcome.getSerializedSize() + Replies.elementBytes(outcome.getRedis());
    }

    /**
     * Charges a large outcome to the memory budget while it waits for the other fragments of its group. If the connection
     * closes meanwhile, the outcome is dropped to free the memory.
     */
    void holdOutcome() {
        if (outcome != null && outcome.getSerializedSize() > SMALL_OUTCOME_BYTES) {
            run.earlyOutcomes.add(outcomeHeapBytes());
            run.earlyOutcomes.onRelease(() -> outcome = DROPPED);
        }
    }

    Outcome outcome() {
        return requireNonNull(outcome, "the fragment is pending or has failed");
    }

    boolean isPending() {
        return outcome == null && error == null;
    }

    boolean isRead() {
        return read != null;
    }

    boolean mayWrite() {
        return read == null;
    }

    boolean mayHaveWritten() {
        if (!mayWrite()) {
            return false;
        }
        var failure = failure();
        return failure == null ? outcome().hasRedis() && !isError(outcome().getRedis()) : failure.isOutcomeUnknown();
    }

    /** The reply of a fragment that has completed. Throws its error. */
    RedisReply reply() {
        var failure = failure();
        if (failure != null) {
            throw Errors.of(failure);
        }
        return requireNoError(outcome().getRedis());
    }

    public static RedisReply requireNoError(RedisReply reply) {
        if (isError(reply)) {
            throw new RedisException(
                    ErrorReason.valueOf(reply.getReason()), reply.getText().toStringUtf8());
        }
        return reply;
    }

    private static boolean isError(RedisReply reply) {
        return reply.getKind() == RedisReply.Kind.ERROR;
    }
}
