package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The table of commands that a partition runs besides the writes of the gRPC API. The store routes, orders and replicates
 * commands without knowing any of them: the package {@code redis} implements this interface, and the node hands it to the
 * store. An implementation is pure and thread-safe.
 *
 * <p>Except in {@link #isComplete} and {@link #readsOnlyValues}, all commands must exist.
 */
public interface CommandTable {

    /** Whether all commands of a request exist, and the request is either a transaction or has exactly one command. */
    boolean isComplete(RedisRequest request);

    /** The keys among a command's arguments. */
    List<ByteString> keysOf(RedisCommand command);

    /** See {@link io.aitta.kv.types.CollectionCodec#length}. */
    long lengthOf(Value header);

    /** Whether a command never writes. */
    boolean isRead(RedisCommand command);

    /** Whether a command exists, and reads nothing but the string values of its keys, as GET does. */
    boolean readsOnlyValues(RedisCommand command);

    /** Whether a request can make the data larger. */
    boolean adds(RedisRequest request);

    /**
     * Whether a request is served as a {@link DividedRead}, without the coordinator, wherever its table is split.
     *
     * @param hasFoundNothing whether the reply to the request was nil
     */
    boolean isDivisible(RedisRequest request, boolean hasFoundNothing);

    /**
     * Runs the request of an operation, and fills in the outcome. The error of a command becomes the command's reply.
     *
     * @throws Rejected if the request exceeds a limit. The caller must then undo the request's writes
     */
    void run(Operation operation, KeySpace keys, Outcome.Builder outcome) throws Rejected;

    /**
     * Runs the request of a read, and fills in the outcome.
     *
     * @param memory claims the bytes of a large reply, which is then packed; null to leave every reply unpacked
     * @throws Rejected if the request exceeds a limit
     */
    void read(GetOperation get, KeySpace keys, @Nullable LongConsumer memory, GetOutcome.Builder outcome)
            throws Rejected;

    /** The reply to a request that the store has rejected. */
    RedisReply error(ErrorReason reason, String message);

    /** What a command with valid arguments waits for; empty if the command does not block. */
    Optional<Blocking> blocking(RedisCommand command);

    /**
     * The command that waits for only one key of a blocking command: see {@link StandIns}.
     *
     * @param position of the key in {@link Blocking#keys}
     */
    RedisCommand standIn(RedisCommand command, Blocking blocking, int position);

    /** The command that puts back what a blocking pop has taken; empty for other commands, and if nothing was taken. */
    Optional<RedisCommand> undo(RedisCommand command, RedisReply reply);
}
