package io.aitta.redis.commands;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_LIST;
import static io.aitta.proto.v1.ValueType.VALUE_TYPE_STRING;
import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Element;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.StringValue;
import io.aitta.kv.types.Strings;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.rdb.Rdb;
import io.aitta.redis.types.ListValue;
import io.aitta.redis.types.StringParts;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Commands that copy values of any type. DUMP and RESTORE use Redis's format, and work only for values that fit into
 * one operation. DUMPPART and RESTOREPART are Aitta's own, and copy a collection of any size in parts, as
 * {@link Element}s. Clients supply elements and never raw rows, so no input can make a collection inconsistent.
 */
public final class DumpCommands {

    /**
     * The bytes allowed for the two items that precede the fields in the element of a stream entry: "entry" and the id.
     */
    private static final int ENTRY_ID_BYTES = 64;

    private DumpCommands() {}

    public static void register(Registry registry) {
        registry.add("dump", 2, READ, Keys.ONE, call -> keys -> dump(keys, call.bytes(1), call.maxBytes()));
        registry.add("dumppart", -4, READ, Keys.ONE, DumpCommands::dumpPart);
        registry.add("restore", -4, GROW, Keys.ONE, DumpCommands::restore);
        registry.add("restorepart", -8, GROW, Keys.ONE, DumpCommands::restorePart);
    }

    private static RedisReply dump(KeySpace keys, ByteString key, int maxBytes) throws Rejected {
        var stored = keys.get(key).orElse(null);
        if (stored == null) {
            return Replies.NIL;
        }
        var type = ValueTypes.of(stored);
        var page = type == VALUE_TYPE_STRING
                ? new ElementCodec.Page(
                        List.of(Element.of(Strings.get(keys, key).orElseThrow())), ByteString.EMPTY)
                : ElementCodec.read(
                        keys, key, type, ByteString.EMPTY, maxBytes / Replies.ELEMENT_BYTES, maxBytes, false);
        var payload = page.next().isEmpty() ? new Rdb(type, page.elements()).encode() : null;
        if (payload == null || payload.size() > maxBytes) {
            throw RedisException.limit("the value is too large for DUMP; use 'aitta export'");
        }
        return Replies.bulk(payload);
    }

    private static Action restore(Invocation call) {
        var options = restoreOptions(call);
        long millis = nonNegative(call, 2, "TTL");
        var key = call.bytes(1);
        return keys -> {
            if (!options.contains("REPLACE") && keys.get(key).isPresent()) {
                throw new RedisException("BUSYKEY Target key name already exists.");
            }
            if (!Rdb.hasValidChecksum(call.bytes(3))) {
                throw new RedisException("ERR DUMP payload version or checksum are wrong");
            }
            long expiresAt = options.contains("ABSTTL") ? millis : keys.expiresAt(millis);
            var value = decode(call.bytes(3), call.maxBytes(), keys);
            if (expiresAt != 0 && expiresAt <= keys.nowMillis()) {
                keys.delete(key);
            } else if (value.type() == VALUE_TYPE_STRING) {
                checkSizes(call.table(), value.type(), value.elements().get(0));
                keys.put(key, value.elements().get(0).get(0), expiresAt, KeyspaceEvent.RESTORE);
            } else {
                var rows = Elements.replace(keys, key, value.type(), 0);
                rows.expireAt(expiresAt);
                load(call, rows, value.type(), value.elements());
            }
            return Replies.OK;
        };
    }

    /** IDLETIME and FREQ are checked, and have no effect because Aitta evicts no keys. */
    private static Set<String> restoreOptions(Invocation call) {
        var options = new HashSet<String>();
        for (int i = 4; i < call.size(); i++) {
            String option = call.word(i);
            if (option.equals("IDLETIME") && call.hasAfter(i) && !options.contains("FREQ")) {
                nonNegative(call, ++i, option);
            } else if (option.equals("FREQ") && call.hasAfter(i) && !options.contains("IDLETIME")) {
                if (call.integer(++i) >>> Byte.SIZE != 0) {
                    throw new RedisException("ERR Invalid FREQ value, must be >= 0 and <= 255");
                }
            } else if (!option.equals("REPLACE") && !option.equals("ABSTTL")) {
                throw RedisException.syntax();
            }
            options.add(option);
        }
        return options;
    }

    /**
     * {@code DUMPPART key type cursor [count [BYSCORE]]}. The reply has the next cursor, which is empty after the last
     * part, followed by the elements. BYSCORE orders a sorted set by score, for display. It must not be used to copy
     * the set, because the iteration misses a member whose score is lowered past the cursor between two calls.
     */
    private static Action dumpPart(Invocation call) {
        var type = collectionType(call, 2);
        long count = call.hasAfter(3) ? nonNegative(call, 4, "count") : Long.MAX_VALUE;
        boolean byScore = call.hasAfter(4) && call.choice(5, "BYSCORE") == 0;
        if (call.hasAfter(5)) {
            throw RedisException.syntax();
        }
        return keys -> {
            var page =
                    ElementCodec.read(keys, call.bytes(1), type, call.bytes(3), count, SizeLimits.FIELDS_READ, byScore);
            var reply = Replies.array().addElements(Replies.bulk(page.next()));
            page.elements().forEach(element -> reply.addElements(Replies.bulks(element.items())));
            return reply.build();
        };
    }

    /** The elements in a reply of DUMPPART. */
    public static List<Element> elementsOf(RedisReply part) {
        return part.getElementsList().stream()
                .skip(1)
                .map(element -> new Element(Lists.transform(element.getElementsList(), RedisReply::getText)))
                .toList();
    }

    /**
     * {@code RESTOREPART key ttl type offset NX|REPLACE [ABSTTL] (count item ...) ...}. The command is idempotent. The
     * part with offset 0 creates the key. The elements of a string are {@link StringParts}. With ABSTTL, ttl is a Unix time in milliseconds.
     *
     * <p>The reply is 1 if the part is stored. It is 0 if NX has kept an existing key, if a later part finds the key
     * missing, or if the expiry time has passed, in which case the key is deleted. A later part of a hash creates a
     * missing key again, because the fields of the earlier parts may all have expired.
     */
    private static Action restorePart(Invocation call) {
        var key = call.bytes(1);
        long millis = nonNegative(call, 2, "TTL");
        var type = ValueTypes.named(call.text(3)).orElseThrow(RedisException::syntax);
        long offset = nonNegative(call, 4, "offset");
        boolean ifAbsent = call.choice(5, "NX", "REPLACE") == 0;
        boolean isAbsolute = call.word(6).equals("ABSTTL");
        var elements = countedElements(call, isAbsolute ? 7 : 6);
        return keys -> {
            boolean exists = keys.get(key).isPresent();
            if (exists ? offset == 0 && ifAbsent : offset > 0 && type != ValueType.VALUE_TYPE_HASH) {
                return Replies.flag(false);
            }
            long expiresAt = isAbsolute ? millis : keys.expiresAt(millis);
            if (expiresAt != 0 && expiresAt <= keys.nowMillis()) {
                keys.delete(key);
                return Replies.flag(false);
            }
            boolean isNew = offset == 0 || !exists;
            if (type == VALUE_TYPE_STRING) {
                checkParts(call.table(), elements);
                var string = isNew ? StringValue.replace(keys, key, expiresAt) : StringValue.open(keys, key, 0);
                string.writeParts(elements, call.table().getMaxValueBytes());
                string.save(KeyspaceEvent.RESTORE);
                return Replies.flag(true);
            }
            var rows = isNew ? Elements.replace(keys, key, type, 0) : call.open(keys, 1, type);
            if (isNew) {
                rows.expireAt(expiresAt);
            }
            long length = type == VALUE_TYPE_LIST ? new ListValue(rows).size() : offset;
            if (length == offset) {
                load(call, rows, type, elements);
            } else if (length - elements.size() < offset) {
                throw new RedisException(
                        "ERR the list has " + length + " elements, but this part continues at " + offset);
            }
            return Replies.flag(true);
        };
    }

    private static List<Element> countedElements(Invocation call, int from) {
        var elements = new ArrayList<Element>();
        for (int at = from; at < call.size(); ) {
            long count = call.integer(at++);
            if (count < 1 || count > call.size() - at) {
                throw RedisException.syntax();
            }
            elements.add(new Element(call.from(at).subList(0, (int) count)));
            at += (int) count;
        }
        return elements;
    }

    private static Rdb decode(ByteString payload, int maxBytes, KeySpace keys) {
        try {
            return Rdb.decode(payload, maxBytes, keys::hold);
        } catch (Rdb.TooLarge tooLarge) {
            throw RedisException.limit("the value is too large for RESTORE; use 'aitta import'");
        } catch (IllegalArgumentException malformed) {
            throw badData(malformed);
        }
    }

    private static void load(Invocation call, Elements rows, ValueType type, List<Element> elements) {
        elements.forEach(element -> checkSizes(call.table(), type, element));
        try {
            ElementCodec.load(rows, type, elements, KeyspaceEvent.RESTORE);
        } catch (IllegalArgumentException malformed) {
            throw badData(malformed);
        }
    }

    /** @throws RedisException if an element exceeds a limit of the table */
    public static void checkSizes(TableSettings table, ValueType type, Element element) {
        int maxEntryBytes = Invocation.maxEntryBytes(table);
        if (type == ValueType.VALUE_TYPE_STREAM
                && Replies.bulks(element.items()).getSerializedSize() > maxEntryBytes + ENTRY_ID_BYTES) {
            throw RedisException.tooLarge("stream entry", maxEntryBytes);
        }
        int strings = element.items().size();
        if (type == ValueType.VALUE_TYPE_HASH && strings == 3) {
            Invocation.checkExpiringName(table, element.get(0));
            strings--;
        }
        for (int i = 0; i < strings; i++) {
            boolean isName = type == ValueType.VALUE_TYPE_HASH && i == 0;
            int limit = isName ? table.getMaxNameBytes() : table.getMaxValueBytes();
            if (type == ValueType.VALUE_TYPE_SET || type == ValueType.VALUE_TYPE_SORTED_SET) {
                limit = Math.min(limit, table.getMaxNameBytes());
            }
            if (element.get(i).size() > limit) {
                throw RedisException.tooLarge("string", limit);
            }
        }
    }

    /** @throws RedisException unless the elements are {@link StringParts} within the limit of the table */
    public static void checkParts(TableSettings table, List<Element> elements) {
        for (var element : elements) {
            RedisException.require(StringParts.isPart(element), "Bad data format: a part is an offset and some bytes");
            Bitmaps.checkLength(table, StringParts.endOf(element));
        }
    }

    private static RedisException badData(IllegalArgumentException cause) {
        return new RedisException("ERR Bad data format: "
                + (cause instanceof NumberFormatException ? "a number is invalid" : cause.getMessage()));
    }

    private static ValueType collectionType(Invocation call, int position) {
        return ValueTypes.named(call.text(position))
                .filter(type -> type != VALUE_TYPE_STRING)
                .orElseThrow(RedisException::syntax);
    }

    private static long nonNegative(Invocation call, int position, String what) {
        if (call.integer(position) < 0) {
            throw new RedisException("ERR Invalid " + what + " value, must be >= 0");
        }
        return call.integer(position);
    }
}
