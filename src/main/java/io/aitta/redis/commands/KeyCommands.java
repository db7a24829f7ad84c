package io.aitta.redis.commands;

import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;

import com.google.protobuf.ByteString;
import io.aitta.common.NumberedDatabases;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.PackedRows;
import io.aitta.kv.types.Strings;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.DataCommand.Split;
import java.util.LinkedHashSet;
import java.util.Optional;
import java.util.Set;

/** Commands on keys of any type. */
public final class KeyCommands {
    /** The length in bytes of the longest string for which Redis reports the encoding "embstr". */
    private static final int LONGEST_EMBEDDED = 44;

    /** MEMORY USAGE reads at most this many rows of a collection, unless it is called with SAMPLES 0. */
    private static final int SAMPLED_ROWS = 1024;

    private KeyCommands() {}

    public static void register(Registry registry) {
        registry.add("copy", -3, GROW, Keys.TWO, KeyCommands::copy);
        registry.add("del", -2, SHRINK, Keys.ALL, KeyCommands::delete);
        registry.add("exists", -2, READ, Keys.ALL, Split.BY_KEY, KeyCommands::exists);
        registry.add("expire", -3, SHRINK, Keys.ONE, call -> expire(call, 1000, true));
        registry.add("expireat", -3, SHRINK, Keys.ONE, call -> expire(call, 1000, false));
        registry.add("expiretime", 2, READ, Keys.ONE, call -> expiry(call, 1000, false));
        registry.add("flushall", -1, SHRINK, Keys.TABLE, KeyCommands::flush);
        registry.add("flushdb", -1, SHRINK, Keys.TABLE, KeyCommands::flush);
        registry.add("memory", -2, READ, Keys.AFTER_SUBCOMMAND, KeyCommands::memory);
        registry.add("object", -2, READ, Keys.AFTER_SUBCOMMAND, KeyCommands::object);
        registry.add("persist", 2, SHRINK, Keys.ONE, KeyCommands::persist);
        registry.add("pexpire", -3, SHRINK, Keys.ONE, call -> expire(call, 1, true));
        registry.add("pexpireat", -3, SHRINK, Keys.ONE, call -> expire(call, 1, false));
        registry.add("pexpiretime", 2, READ, Keys.ONE, call -> expiry(call, 1, false));
        registry.add("pttl", 2, READ, Keys.ONE, call -> expiry(call, 1, true));
        registry.add("rename", 3, GROW, Keys.TWO, call -> rename(call, false));
        registry.add("renamenx", 3, GROW, Keys.TWO, call -> rename(call, true));
        registry.add("touch", -2, READ, Keys.ALL, Split.BY_KEY, KeyCommands::exists);
        registry.add("ttl", 2, READ, Keys.ONE, call -> expiry(call, 1000, true));
        registry.add("type", 2, READ, Keys.ONE, KeyCommands::type);
        registry.add("unlink", -2, SHRINK, Keys.ALL, KeyCommands::delete);
        registry.add("watch", -2, READ, Keys.ALL, Split.BY_KEY, KeyCommands::versions);
    }

    static Action delete(Invocation call) {
        return keys -> {
            int existed = 0;
            for (var key : call.from(1)) {
                existed += keys.get(key).isPresent() ? 1 : 0;
                keys.delete(key);
            }
            return Replies.integer(existed);
        };
    }

    static Action exists(Invocation call) {
        return keys -> Replies.integer(
                call.from(1).stream().filter(key -> keys.get(key).isPresent()).count());
    }

    static Action type(Invocation call) {
        return keys -> Replies.status(keys.get(call.bytes(1))
                .map(value -> ValueTypes.name(ValueTypes.of(value)))
                .orElse("none"));
    }

    /**
     * The part of WATCH that reads keys. The reply has the version of each key, followed by the partition's revision.
     * The connection keeps these numbers until EXEC.
     */
    static Action versions(Invocation call) {
        return keys -> {
            var versions = Replies.array();
            call.from(1).forEach(key -> versions.addElements(Replies.integer(keys.versionOf(key))));
            return versions.addElements(Replies.integer(keys.revision())).build();
        };
    }

    /** Removes all keys of the table that the client has selected. Other tables are not affected. */
    static Action flush(Invocation call) {
        if (call.size() > 2 || call.size() == 2 && !Set.of("ASYNC", "SYNC").contains(call.word(1))) {
            throw RedisException.syntax();
        }
        return keys -> {
            keys.deleteRange(KeySpan.ALL);
            return Replies.OK;
        };
    }

    // ---- expiry -------------------------------------------------------------------------------------------------

    /** EXPIRE and its variants. A time in the past deletes the key. */
    static Action expire(Invocation call, long unitMillis, boolean isRelative) {
        long newMillis = call.expiry(2, unitMillis, isRelative);
        var options = expireOptions(call);
        return keys -> {
            var current = keys.get(call.bytes(1));
            if (current.isEmpty() || !allows(options, current.get().getExpiresAtMillis(), newMillis)) {
                return Replies.flag(false);
            }
            expireOrDelete(keys, call.bytes(1), newMillis, true);
            return Replies.flag(true);
        };
    }

    /**
     * Changes the expiry time of a key that exists. As in Redis, a time in the past deletes the key with the keyspace
     * event {@code del}, and not {@code expired}. Applications that use expiring keys as timers rely on this to cancel
     * a timer.
     *
     * @param millis in Unix milliseconds; 0 for never
     * @param writesSameTime whether to write even if the key has this expiry time already. Redis counts that as a write,
     *     which aborts the transactions that WATCH the key
     */
    public static void expireOrDelete(KeySpace keys, ByteString key, long millis, boolean writesSameTime) {
        if (millis != 0 && millis <= keys.nowMillis()) {
            keys.delete(key);
        } else {
            keys.expire(key, millis, writesSameTime);
        }
    }

    /** Whether the options NX, XX, GT and LT allow a change of an expiry time. */
    public static boolean allows(Set<String> options, long oldMillis, long newMillis) {
        // 0 means never, which is later than all other times. Subtracting 1 makes it the largest unsigned number.
        int order = Long.compareUnsigned(newMillis - 1, oldMillis - 1);
        return !(options.contains(oldMillis == 0 ? "XX" : "NX")
                || options.contains("GT") && order <= 0
                || options.contains("LT") && order >= 0);
    }

    private static Set<String> expireOptions(Invocation call) {
        var options = new LinkedHashSet<String>();
        for (int i = 3; i < call.size(); i++) {
            switch (call.word(i)) {
                case "NX", "XX", "GT", "LT" -> options.add(call.word(i));
                default -> throw new RedisException("ERR Unsupported option " + call.text(i));
            }
        }
        if (options.contains("NX") && options.size() > 1) {
            throw new RedisException("ERR NX and XX, GT or LT options at the same time are not compatible");
        }
        if (options.contains("GT") && options.contains("LT")) {
            throw new RedisException("ERR GT and LT options at the same time are not compatible");
        }
        return options;
    }

    static Action persist(Invocation call) {
        return keys -> Replies.flag(keys.expire(call.bytes(1), 0));
    }

    /**
     * TTL, EXPIRETIME and their variants.
     *
     * @param isRelative whether to reply with the time to live instead of the expiry time
     */
    static Action expiry(Invocation call, long unitMillis, boolean isRelative) {
        return keys -> {
            var current = keys.get(call.bytes(1));
            if (current.isEmpty()) {
                return Replies.integer(-2);
            }
            long expiresAt = current.get().getExpiresAtMillis();
            if (expiresAt == 0 || expiresAt == Long.MAX_VALUE) {
                return Replies.integer(-1);
            }
            long millis = isRelative ? expiresAt - keys.nowMillis() : expiresAt;
            return Replies.integer(millis / unitMillis + (2 * (millis % unitMillis) >= unitMillis ? 1 : 0));
        };
    }

    // ---- moving -------------------------------------------------------------------------------------------------

    /** @param onlyMissing whether the command is RENAMENX, whose reply says whether it has renamed the key */
    static Action rename(Invocation call, boolean onlyMissing) {
        var from = call.bytes(1);
        var to = call.bytes(2);
        return keys -> {
            var value = keys.get(from).orElseThrow(() -> new RedisException("ERR no such key"));
            if (onlyMissing && keys.get(to).isPresent()) {
                return Replies.flag(false);
            }
            if (!from.equals(to)) {
                move(keys, from, value, to);
            }
            return onlyMissing ? Replies.flag(true) : Replies.OK;
        };
    }

    private static void move(KeySpace keys, ByteString from, StoredValue value, ByteString to) throws Rejected {
        try {
            copy(keys, from, value, to, true);
        } catch (MeteredRows.LimitExceeded exceeded) {
            if (PackedRows.separateRows(value) == 0) {
                throw exceeded;
            }
            String setting = switch (exceeded.reason) {
                case REQUEST_TOO_LARGE -> "request-bytes";
                case REQUEST_TOO_SLOW -> "execution-time";
                default -> throw exceeded;
            };
            // Replace the usual message. It advises splitting the request, which is impossible for RENAME.
            throw new MeteredRows.LimitExceeded(
                    exceeded.reason,
                    "RENAME copies the value, which exceeds aitta.limits." + setting
                            + ". Let readers get the key's name from a pointer key, switch with 'SET pointer name GET',"
                            + " and DEL the key that it returns");
        }
    }

    static Action copy(Invocation call) {
        boolean replaces = copyReplaces(call);
        var from = call.bytes(1);
        var to = call.bytes(2);
        if (from.equals(to)) {
            throw new RedisException("ERR source and destination objects are the same");
        }
        return keys -> {
            var value = keys.get(from);
            if (value.isEmpty() || !replaces && keys.get(to).isPresent()) {
                return Replies.flag(false);
            }
            copy(keys, from, value.get(), to, false);
            return Replies.flag(true);
        };
    }

    private static boolean copyReplaces(Invocation call) {
        boolean replaces = false;
        for (int i = 3; i < call.size(); i++) {
            if (call.word(i).equals("REPLACE")) {
                replaces = true;
            } else if (!call.word(i).equals("DB") || !call.hasAfter(i)) {
                throw RedisException.syntax();
            } else {
                requireOwnDatabase(call, call.integer(++i));
            }
        }
        return replaces;
    }

    private static void requireOwnDatabase(Invocation call, long database) {
        if (database == 0 && call.table().getIsDefault()) {
            return;
        }
        RedisException.require(database >= 0 && database < NumberedDatabases.TABLES.size(), "DB index is out of range");
        if (!NumberedDatabases.TABLES.get((int) database).equals(call.table().getName())) {
            throw RedisException.limit("COPY cannot write to another database, because each database is a separate"
                    + " table; use DUMP, SELECT and RESTORE");
        }
    }

    /**
     * Copies or renames a key. The key is part of the name of every stored row, so even renaming a collection or a large bitmap rewrites
     * all its rows.
     */
    private static void copy(KeySpace keys, ByteString from, StoredValue value, ByteString to, boolean moves)
            throws Rejected {
        var string = Chunks.isLargeBitmap(value) ? Optional.<ByteString>empty() : Strings.getIfString(keys, from);
        Elements copy = null;
        if (string.isEmpty()) {
            // A collection that is far too large fails at once, instead of delaying its partition for seconds.
            keys.rows().requireWritable(PackedRows.separateRows(value) * (to.size() + (long) MeteredRows.ROW_OVERHEAD));
            keys.delete(to, KeyspaceEvent.SILENT);
            copy = Elements.raw(keys, to, value.getType(), 0);
            copy.setMetadata(value.getValue());
            copy.expireAt(value.getExpiresAtMillis());
            Elements.raw(keys, from, value.getType(), 0).visit(copy::put);
        }
        if (moves) {
            keys.delete(from, KeyspaceEvent.RENAME_FROM);
        }
        KeyspaceEvent event = moves ? KeyspaceEvent.RENAME_TO : KeyspaceEvent.COPY_TO;
        if (copy == null) {
            keys.put(to, string.get(), value.getExpiresAtMillis(), event);
        } else {
            copy.save(event);
        }
    }

    // ---- inspecting ---------------------------------------------------------------------------------------------

    static Action object(Invocation call) {
        boolean wantsEncoding = call.word(1).equals("ENCODING");
        if (!wantsEncoding && !call.word(1).equals("REFCOUNT")) {
            throw call.unknownSubcommand();
        }
        if (call.size() != 3) {
            throw call.wrongSubcommandArity();
        }
        return keys -> keys.get(call.bytes(2))
                .map(value ->
                        wantsEncoding ? Replies.bulk(ByteString.copyFromUtf8(encoding(value))) : Replies.integer(1))
                .orElse(Replies.NIL);
    }

    /** The encoding that Redis would report. It says nothing about how Aitta stores the value. */
    private static String encoding(StoredValue value) {
        if (value.getFields() > 0) {
            return switch (value.getType()) {
                case VALUE_TYPE_STRING, VALUE_TYPE_JSON -> "raw";
                case VALUE_TYPE_LIST -> "quicklist";
                case VALUE_TYPE_SORTED_SET -> "skiplist";
                case VALUE_TYPE_STREAM -> "stream";
                case VALUE_TYPE_ARRAY -> "sliced-array";
                default -> "hashtable";
            };
        }
        if (Numbers.read(value.getValue()).isPresent()) {
            return "int";
        }
        return value.getValue().size() <= LONGEST_EMBEDDED ? "embstr" : "raw";
    }

    /** Returns the size of a key and its content in bytes, without the overhead or the compression of the store. */
    static Action memory(Invocation call) {
        if (!call.word(1).equals("USAGE")) {
            throw call.unknownSubcommand();
        }
        if (call.size() != 3 && !(call.size() == 5 && call.word(3).equals("SAMPLES"))) {
            throw RedisException.syntax();
        }
        var key = call.bytes(2);
        long maxRows = call.size() == 5 && call.integer(4) == 0 ? Long.MAX_VALUE : SAMPLED_ROWS;
        return keys -> {
            var current = keys.get(key);
            if (current.isEmpty()) {
                return Replies.NIL;
            }
            if (Chunks.isChunked(current.get())) {
                return Replies.integer(key.size() + Chunks.storedBytes(current.get()));
            }
            long ownBytes = (long) key.size() + current.get().getValue().size();
            long rows = current.get().getFields();
            return Replies.integer(ownBytes
                    + (rows == 0
                            ? 0
                            : estimateBytes(call.open(keys, 2, current.get().getType()), rows, maxRows)));
        };
    }

    /** As in Redis, the size of a large collection is estimated from its first rows. */
    private static long estimateBytes(Elements collection, long rows, long maxRows) {
        long[] bytes = {0};
        long[] visited = {0};
        boolean isSample = collection.visit((name, value) -> {
            bytes[0] += name.size() + value.size();
            return ++visited[0] < maxRows && bytes[0] + visited[0] * Aggregate.ITEM_BYTES < Invocation.SAMPLE_BYTES;
        });
        return isSample ? Math.round((double) bytes[0] / visited[0] * rows) : bytes[0];
    }
}
