package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.api.ApiException;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.stream.IntStream;

/** One command with its arguments, of which the first is the command's name. Methods throw {@link RedisException}. */
final class Request {
    /** The maximum size of an atomic operation in bytes. It leaves space for its session stamp. */
    private static final int MAX_AT_ONCE = SizeLimits.OPERATION - 1024;

    final Command command;
    final Client client;
    final Services services;
    /** The approximate size of the request in memory. */
    final int byteCount;

    private final List<byte[]> arguments;
    /** Null: not looked up yet. */
    private TableRoutes table;

    Request(Command command, Client client, Services services, List<byte[]> arguments) {
        this.command = command;
        this.client = client;
        this.services = services;
        this.arguments = arguments;
        int count = 0;
        for (byte[] argument : arguments) {
            count += argument.length + RequestReader.ARGUMENT_OVERHEAD;
        }
        this.byteCount = count;
    }

    int size() {
        return arguments.size();
    }

    byte[] raw(int position) {
        return arguments.get(position);
    }

    ByteString bytes(int position) {
        return UnsafeByteOperations.unsafeWrap(arguments.get(position));
    }

    String text(int position) {
        return new String(arguments.get(position), StandardCharsets.UTF_8);
    }

    /** Returns an argument in capital letters, to compare it with the name of an option. */
    String word(int position) {
        return new String(arguments.get(position), StandardCharsets.ISO_8859_1).toUpperCase(Locale.ROOT);
    }

    /** Returns whether the option at {@code position} is followed by an argument. */
    boolean hasAfter(int position) {
        return position + 1 < arguments.size();
    }

    long integer(int position) {
        return Numbers.read(raw(position)).orElseThrow(RedisException::notAnInteger);
    }

    /** All arguments from one on. */
    List<ByteString> from(int position) {
        return arguments.subList(position, arguments.size()).stream()
                .map(UnsafeByteOperations::unsafeWrap)
                .toList();
    }

    /**
     * The table that was selected when the command was planned. Later steps of the command use the same one: the client
     * may have selected another table since then, and only the first one was checked for permission.
     */
    TableRoutes table() {
        if (table == null) {
            table = services.table(client.table);
        }
        return table;
    }

    int maxValueBytes() {
        return table().maxValueBytes(services.limits().valueBytes());
    }

    /** Returns an argument that will be stored as a value. Throws if it is too large for that. */
    ByteString newValue(int position) {
        if (raw(position).length > maxValueBytes()) {
            throw tooLarge();
        }
        return bytes(position);
    }

    /**
     * Returns an argument that will be the name of a field. Over gRPC, by which backups are restored, it has the same
     * limit.
     */
    ByteString fieldName(int position) {
        int limit = services.limits().valueBytes();
        if (raw(position).length > limit) {
            throw RedisException.tooLarge("field name", limit);
        }
        return bytes(position);
    }

    RedisException tooLarge() {
        return RedisException.tooLarge("string", maxValueBytes());
    }

    /** Checks the length of a key. Unlike in Redis, it must have at least one byte. */
    void checkKey(int position) {
        int length = raw(position).length;
        if (length == 0) {
            throw new RedisException("ERR a key has at least one byte");
        }
        if (length > services.limits().keyBytes()) {
            throw RedisException.tooLarge("key", services.limits().keyBytes());
        }
    }

    /** Makes a step with an operation on a key, or on several of one partition. */
    Step step(int keyPosition, Operation.Builder operation) {
        checkKey(keyPosition);
        return new Step(table().idOf(raw(keyPosition)), operation);
    }

    /** Plans a write of the first key. */
    Plan write(Operation.Builder operation, Function<Outcome, Reply> toReply) {
        // Most requests are small, and an operation is hardly larger than its request, so few are measured.
        if (byteCount > MAX_AT_ONCE) {
            requireFitting(operation);
        }
        return new Plan.Keyed(List.of(step(1, operation)), outcomes -> toReply.apply(outcomes.get(0)));
    }

    Step read(int keyPosition, GetOperation.Builder get) {
        return step(keyPosition, Operation.newBuilder().setGet(get));
    }

    /** Makes a step for each argument. All of them are keys. */
    List<Step> steps(IntFunction<Step> step) {
        return IntStream.range(1, size()).mapToObj(step).toList();
    }

    /** Reads what a key holds, without the fields if it is a hash. */
    Step readKey(int keyPosition) {
        return read(keyPosition, GetOperation.newBuilder().setKey(bytes(keyPosition)));
    }

    /** Reads the properties of a key: the length of a string, or the number of fields of a hash. */
    Step readAbout(int keyPosition) {
        return read(
                keyPosition,
                GetOperation.newBuilder().setKey(bytes(keyPosition)).setWithoutValue(true));
    }

    /** @throws RedisException unless the keys at these positions share a partition */
    void requireTogether(List<Integer> positions) {
        var routes = table();
        var first = routes.idOf(raw(positions.get(0)));
        for (int position : positions) {
            if (!routes.idOf(raw(position)).equals(first)) {
                throw crossSlot();
            }
        }
    }

    static RedisException crossSlot() {
        return new RedisException("CROSSSLOT Keys in request don't hash to the same slot");
    }

    /**
     * Checks the size of a reply while it is collected. The limit is {@code aitta.limits.response-bytes}.
     *
     * @param bytes total size of the keys, fields and values so far
     * @param instead what the client can do
     */
    void requireReplyFits(long bytes, String instead) {
        int limit = services.limits().responseBytes();
        if (bytes > limit) {
            throw RedisException.of(replyTooLarge(limit, instead));
        }
    }

    static ApiException replyTooLarge(int limit, String instead) {
        return ApiException.of(
                ErrorReason.RESPONSE_TOO_LARGE,
                String.format(
                        Locale.ROOT,
                        "the reply exceeds maximum allowed size (%,d bytes, aitta.limits.response-bytes); %s",
                        limit,
                        instead));
    }

    /** Returns whether an atomic operation fits into one log entry. */
    static boolean fits(MessageLite.Builder part) {
        return part.buildPartial().getSerializedSize() <= MAX_AT_ONCE;
    }

    static void requireFitting(MessageLite.Builder part) {
        if (!fits(part)) {
            throw RedisException.tooLarge("atomic request", MAX_AT_ONCE);
        }
    }

    /** Checks that this request fits into one log entry, for a command that becomes one operation. */
    void requireFitting() {
        if (byteCount > MAX_AT_ONCE) {
            throw RedisException.tooLarge("atomic request", MAX_AT_ONCE);
        }
    }
}
