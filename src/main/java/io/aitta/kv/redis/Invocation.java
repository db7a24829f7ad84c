package io.aitta.kv.redis;

import com.google.protobuf.ByteString;
import io.aitta.common.Feature;
import io.aitta.kv.KeySpace;
import io.aitta.kv.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.Script;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;

/** A command's arguments, with the settings of its table and the time. Methods throw {@link RedisException}. */
public final class Invocation extends Arguments {
    /** How much a command reads for a sample or a page. */
    public static final int SAMPLE_BYTES = 4 << 20;

    /** The approximate memory of an open collection. */
    private static final int OPERAND_BYTES = 256;

    private final RedisCommand command;
    private final TableSettings table;
    private final long nowMillis;
    private final boolean isNested;
    private final ReplyPacker packer;
    private final LongConsumer memory;

    private long heldBytes;
    private long replyBytes;

    /**
     * @param packer null if the reply must not be packed
     * @param memory see {@link KeySpace#hold}
     */
    Invocation(
            String name,
            RedisCommand command,
            TableSettings table,
            long nowMillis,
            boolean isNested,
            ReplyPacker packer,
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
    boolean isNested() {
        return isNested;
    }

    public Script script() {
        return command.getScript();
    }

    public TableSettings table() {
        return table;
    }

    /** Whether a command that Redis counts as a write must abort transactions that watch the key, even if nothing changes. */
    public boolean isWatchStrict() {
        return Feature.STRICT_WATCH.isEnabledAt(table.getClusterVersion());
    }

    /** The time to live of a new key, unless the command specifies one; 0 if it never expires. */
    public long defaultTimeToLiveMillis() {
        return table.getDefaultTimeToLiveMillis();
    }

    /** Rejects an option of an older command until the cluster version has {@link Feature#REDIS_8}. */
    public void requireRedis8(String option) {
        RedisException.requireEnabled(Feature.REDIS_8, table.getClusterVersion(), option);
    }

    /** Opens the collection whose key is at a position. */
    public Elements open(KeySpace keys, int position, ValueType type) throws Rejected {
        return Elements.open(keys, bytes(position), type, defaultTimeToLiveMillis());
    }

    /** Begins the collection that will replace the key at a position. */
    public Elements replace(KeySpace keys, int position, ValueType type) {
        return Elements.replace(keys, bytes(position), type, defaultTimeToLiveMillis());
    }

    /** Accounts for an element that the command keeps in memory, and returns it. Call this before the first write. */
    public ByteString hold(ByteString element) {
        charge(Replies.ELEMENT_BYTES + element.size());
        return element;
    }

    /** Reports that the command no longer keeps what it has held so far. */
    public void releaseHeld() {
        heldBytes = 0;
    }

    /** Accounts for one of many collections that are open at the same time, whose key is at a position. */
    public void holdOperand(KeySpace keys, int position) {
        // An open collection refers to its header, and has a decoded copy of the rows that are packed there.
        var header = keys.get(bytes(position)).orElse(StoredValue.getDefaultInstance());
        charge(OPERAND_BYTES + 2 * header.getPackedRows().size());
    }

    private void charge(int bytes) {
        heldBytes += bytes;
        if (heldBytes > maxBytes()) {
            throw RedisException.tooLarge("working set of the command", maxBytes());
        }
        memory.accept(bytes);
    }

    /** See {@link KeySpace#maxBytes}. */
    public int maxBytes() {
        return KeySpace.maxBytes(table);
    }

    /** An entry of a stream must fit into a reply, and into the request that restores it. */
    public int maxEntryBytes() {
        return maxBytes() / 2;
    }

    /** Accounts for a part of a reply that is not packed, and returns it. */
    public RedisReply holdReply(RedisReply part) {
        long bytes = Replies.ELEMENT_BYTES + Replies.heapBytes(part);
        replyBytes += bytes;
        if (replyBytes > maxBytes()) {
            throw RedisException.replyTooLarge(maxBytes());
        }
        memory.accept(bytes);
        return part;
    }

    /** Whether {@link #holdReply} would accept a further part. */
    public boolean fitsReply(RedisReply part) {
        return replyBytes + Replies.ELEMENT_BYTES + Replies.heapBytes(part) <= maxBytes();
    }

    /** Null if the reply must not be packed. */
    ReplyPacker packer() {
        return packer;
    }

    /** The number of fields in a page of a hash; 0 if all are wanted. */
    public int pageSize() {
        return command.getMaxItems();
    }

    /** The name of the last field of the previous page; null for the first page. */
    public ByteString cursor() {
        return command.hasCursor() ? command.getCursor() : null;
    }

    /** Checks the length of a key. Unlike in Redis, it must have at least one byte. */
    void checkKey(int position) {
        if (bytes(position).isEmpty()) {
            throw RedisException.limit("a key has at least one byte");
        }
        limited(position, "key", table.getMaxKeyBytes());
    }

    /** Returns an argument that will be stored as a value. */
    public ByteString newValue(int position) {
        return limited(position, "string", table.getMaxValueBytes());
    }

    public List<ByteString> newValuesFrom(int position) {
        return IntStream.range(position, size()).mapToObj(this::newValue).toList();
    }

    /** Returns an argument that will be the name of a field. gRPC, which restores backups, has the same limit. */
    public ByteString fieldName(int position) {
        return limited(position, "field name", table.getMaxNameBytes());
    }

    /** A field with an expiry time has three rows with its name, and their removal must always fit into one operation. */
    public void checkExpiringName(ByteString name) {
        if (name.size() > table.getMaxKeyBytes()) {
            throw RedisException.tooLarge("name of a field with an expiry time", table.getMaxKeyBytes());
        }
    }

    private ByteString limited(int position, String what, int limit) {
        if (bytes(position).size() > limit) {
            throw RedisException.tooLarge(what, limit);
        }
        return bytes(position);
    }

    /** Reads an option such as EX and its number, as a time in Unix milliseconds. */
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
     * Reads a time, in Unix milliseconds. Numbers up to 0 become 1, because 0 means never.
     *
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
