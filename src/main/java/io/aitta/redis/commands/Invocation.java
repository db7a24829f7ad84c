package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.Script;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * One call of a command: its arguments, the settings of its table, the current time, and the accounting of the memory
 * that it uses. Methods throw {@link RedisException}.
 */
public final class Invocation extends Arguments {
    /** The number of bytes that a command reads for a sample (MEMORY USAGE), or collects in one pass (SUNION). */
    public static final int SAMPLE_BYTES = 4 << 20;

    /** The approximate heap size of an open collection, in bytes. */
    private static final int OPERAND_BYTES = 256;

    private static final String VALUE_LIMIT = "aitta.limits.value-bytes, or the table's option max-value-bytes";
    private static final String NAME_LIMIT = "a quarter of aitta.limits.request-bytes, or aitta.limits.value-bytes";

    private final RedisCommand command;
    private final TableSettings table;
    private final long nowMillis;
    private final boolean isNested;
    private final @Nullable ReplyPacker packer;
    private final LongConsumer memory;

    private long heldBytes;
    private long replyBytes;

    /**
     * @param packer null if the reply must not be packed
     * @param memory is called with the bytes that the command keeps in memory: see {@link KeySpace#hold}
     */
    Invocation(
            String name,
            RedisCommand command,
            TableSettings table,
            long nowMillis,
            boolean isNested,
            @Nullable ReplyPacker packer,
            LongConsumer memory) {
        super(name, command.getArgumentsList());
        this.command = command;
        this.table = table;
        this.nowMillis = nowMillis;
        this.isNested = isNested;
        this.packer = packer;
        this.memory = memory;
    }

    /** Whether the command is part of a transaction or script. */
    public boolean isNested() {
        return isNested;
    }

    /** Whether the caller speaks RESP3. Known only to the commands of {@link DataCommand#inProtocol}. */
    public boolean isResp3() {
        return command.getResp3();
    }

    public Script script() {
        return command.getScript();
    }

    public TableSettings table() {
        return table;
    }

    /** The time to live of a new key if the command specifies none, in milliseconds; 0 if such keys never expire. */
    public long defaultTimeToLiveMillis() {
        return table.getDefaultTimeToLiveMillis();
    }

    /** Opens the collection whose key is the argument at {@code position}. */
    public Elements open(KeySpace keys, int position, ValueType type) throws Rejected {
        return Elements.open(keys, bytes(position), type, defaultTimeToLiveMillis());
    }

    /** Returns an empty collection that, when saved, replaces whatever the key at {@code position} holds. */
    public Elements replace(KeySpace keys, int position, ValueType type) {
        return Elements.replace(keys, bytes(position), type, defaultTimeToLiveMillis());
    }

    /**
     * Accounts for an element that the command keeps in memory, and returns the element. Throws if the total exceeds
     * {@link #maxBytes}, so call this before the command's first write.
     */
    public ByteString hold(ByteString element) {
        charge(Replies.ELEMENT_BYTES + element.size());
        return element;
    }

    /** Resets the total of {@link #hold} and {@link #holdOperand}, because the command has dropped what it held. */
    public void releaseHeld() {
        heldBytes = 0;
    }

    /**
     * Accounts for the memory of an open collection, whose key is the argument at {@code position}. For commands such
     * as SUNION, which keep any number of collections open at the same time.
     */
    public void holdOperand(KeySpace keys, int position) {
        // An open collection refers to its header, and has a decoded copy of the rows that are packed there.
        var header = keys.get(bytes(position)).orElse(StoredValue.getDefaultInstance());
        charge(OPERAND_BYTES + 2 * header.getPackedRows().size());
    }

    private void charge(int bytes) {
        heldBytes += bytes;
        if (heldBytes > maxBytes()) {
            throw RedisException.tooLarge("working set of the command", maxBytes(), "aitta.limits.request-bytes");
        }
        memory.accept(bytes);
    }

    /** See {@link KeySpace#maxBytes}. */
    public int maxBytes() {
        return KeySpace.maxBytes(table);
    }

    /**
     * The size limit for one entry of a stream, in bytes. It is half of {@link #maxBytes}, because an entry must fit
     * into a reply, and into the request that restores it.
     */
    public int maxEntryBytes() {
        return maxEntryBytes(table);
    }

    static int maxEntryBytes(TableSettings table) {
        return KeySpace.maxBytes(table) / 2;
    }

    /**
     * Accounts for a part of a reply that is not packed, and returns the part. Throws if the reply exceeds
     * {@link #maxBytes}.
     */
    public RedisReply holdReply(RedisReply part) {
        long bytes = Replies.ELEMENT_BYTES + Replies.heapBytes(part);
        replyBytes += bytes;
        if (replyBytes > maxBytes()) {
            throw RedisException.replyTooLarge(maxBytes());
        }
        memory.accept(bytes);
        return part;
    }

    /** Whether {@link #holdReply} would accept this part in addition to the earlier parts. */
    public boolean fitsReply(RedisReply part) {
        return replyBytes + Replies.ELEMENT_BYTES + Replies.heapBytes(part) <= maxBytes();
    }

    /** The packer for a large reply; null if the reply must not be packed. */
    @Nullable
    ReplyPacker packer() {
        return packer;
    }

    /** The maximum number of fields to return when a hash is read in pages, for HSCAN; 0 to return all fields. */
    public int pageSize() {
        return command.getMaxItems();
    }

    /** The name of the last field of the previous page; null for the first page. */
    public @Nullable ByteString cursor() {
        return command.hasCursor() ? command.getCursor() : null;
    }

    /** Checks the key at a position. The empty key is always missing: only its creation fails. */
    void checkKey(int position) {
        if (LeaseKeys.contains(limited(position, "key", table.getMaxKeyBytes(), "aitta.limits.key-bytes"))) {
            throw RedisException.limit(LeaseKeys.RESERVED);
        }
    }

    /** Returns an argument that will be stored as a value, after checking it against the table's size limit. */
    public ByteString newValue(int position) {
        return limited(position, "string", table.getMaxValueBytes(), VALUE_LIMIT);
    }

    public List<ByteString> newValuesFrom(int position) {
        for (int i = position; i < size(); i++) {
            newValue(i);
        }
        return from(position);
    }

    /** Returns an argument that will be a member of a set or sorted set, after checking its size. */
    public ByteString newMember(int position) {
        newValue(position);
        return limited(position, "member", table.getMaxNameBytes(), NAME_LIMIT);
    }

    public List<ByteString> newMembersFrom(int position) {
        for (int i = position; i < size(); i++) {
            newMember(i);
        }
        return from(position);
    }

    /**
     * Returns an argument that will be the name of a hash field, after checking its size. The gRPC API has the same
     * limit, so a backup, which is restored through gRPC, never has a name that is too long.
     */
    public ByteString fieldName(int position) {
        return limited(position, "field name", table.getMaxNameBytes(), NAME_LIMIT);
    }

    /**
     * Checks the name of a hash field that gets an expiry time. Such a name has the lower size limit of a key, because
     * it is part of three rows, and the removal of the expired field must always fit into one operation.
     */
    public void checkExpiringName(ByteString name) {
        checkExpiringName(table, name);
    }

    static void checkExpiringName(TableSettings table, ByteString name) {
        if (name.size() > table.getMaxKeyBytes()) {
            throw RedisException.tooLarge("name of a field with an expiry time", table.getMaxKeyBytes());
        }
    }

    private ByteString limited(int position, String what, int limit, String setting) {
        if (bytes(position).size() > limit) {
            throw RedisException.tooLarge(what, limit, setting);
        }
        return bytes(position);
    }

    /** Reads EX, PX, EXAT or PXAT and the number after it, and returns the expiry time in Unix milliseconds. */
    public long expiryOption(int position) {
        if (!hasAfter(position)) {
            throw RedisException.syntax();
        }
        return switch (word(position)) {
            case "EX" -> positiveExpiry(position + 1, 1000, true);
            case "PX" -> positiveExpiry(position + 1, 1, true);
            case "EXAT" -> positiveExpiry(position + 1, 1000, false);
            case "PXAT" -> positiveExpiry(position + 1, 1, false);
            default -> throw RedisException.syntax();
        };
    }

    /** As {@link #expiry}, for a number that must be above 0. */
    public long positiveExpiry(int position, long unitMillis, boolean isRelative) {
        if (integer(position) <= 0) {
            throw invalidExpiry();
        }
        return expiry(position, unitMillis, isRelative);
    }

    /**
     * Reads an expiry time, and returns it in Unix milliseconds. A number of 0 or less yields 1, a time in the past,
     * because 0 would mean that the key never expires.
     *
     * @param unitMillis the argument's unit: 1000 for seconds, 1 for milliseconds
     * @param isRelative whether the number counts from now
     */
    public long expiry(int position, long unitMillis, boolean isRelative) {
        long number = integer(position);
        long from = isRelative ? nowMillis : 0;
        if (number > (Long.MAX_VALUE - from) / unitMillis || number < Long.MIN_VALUE / unitMillis) {
            throw invalidExpiry();
        }
        return number <= 0 ? 1 : from + number * unitMillis;
    }
}
