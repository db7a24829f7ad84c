package io.aitta.kv.space;

import com.google.common.collect.Maps;
import io.aitta.proto.record.v1.ChangeOrBuilder;
import java.util.Arrays;
import java.util.Map;

/**
 * What a change has done to its key, as Redis names that in a keyspace notification. The rows of a change do not show
 * the command, so waiters, watches and exports branch on its event.
 *
 * <p>The binlog and the gRPC API carry an event as its {@link #text}, which must therefore never change. A newer release
 * may write a text that this release does not know. It reads as {@link #UNKNOWN}.
 */
public enum KeyspaceEvent {
    /** The event follows from the kind of the change, such as {@link #DEL} for a deletion. */
    IMPLIED(""),

    /** The change causes no notification. */
    SILENT("-"),

    /** An event of a newer release. Never written. */
    UNKNOWN("?"),

    // Keys of any type
    DEL("del"),
    EXPIRE("expire"),
    EXPIRED("expired"),
    PERSIST("persist"),
    RENAME_FROM("rename_from"),
    RENAME_TO("rename_to"),
    COPY_TO("copy_to"),
    RESTORE("restore"),

    // Strings
    SET("set"),
    APPEND("append"),
    SETRANGE("setrange"),
    SETBIT("setbit"),
    INCRBY("incrby"),
    INCRBYFLOAT("incrbyfloat"),
    PFADD("pfadd"),

    // Hashes
    HSET("hset"),
    HDEL("hdel"),
    HINCRBY("hincrby"),
    HINCRBYFLOAT("hincrbyfloat"),
    HEXPIRE("hexpire"),
    HEXPIRED("hexpired"),
    HPERSIST("hpersist"),

    // Lists
    LPUSH("lpush"),
    RPUSH("rpush"),
    LPOP("lpop"),
    RPOP("rpop"),
    LINSERT("linsert"),
    LREM("lrem"),
    LSET("lset"),
    LTRIM("ltrim"),
    SORTSTORE("sortstore"),

    // Sets
    SADD("sadd"),
    SREM("srem"),
    SPOP("spop"),
    SDIFFSTORE("sdiffstore"),
    SINTERSTORE("sinterstore"),
    SUNIONSTORE("sunionstore"),

    // Sorted sets
    ZADD("zadd"),
    ZINCR("zincr"),
    ZREM("zrem"),
    ZPOPMIN("zpopmin"),
    ZPOPMAX("zpopmax"),
    ZREMRANGEBYLEX("zremrangebylex"),
    ZREMRANGEBYRANK("zremrangebyrank"),
    ZREMRANGEBYSCORE("zremrangebyscore"),
    ZRANGESTORE("zrangestore"),
    ZDIFFSTORE("zdiffstore"),
    ZINTERSTORE("zinterstore"),
    ZUNIONSTORE("zunionstore"),
    GEORADIUSSTORE("georadiusstore"),
    GEOSEARCHSTORE("geosearchstore"),

    // Streams
    XADD("xadd"),
    XDEL("xdel"),
    XTRIM("xtrim"),
    XSETID("xsetid"),
    XGROUP_CREATE("xgroup-create"),
    XGROUP_CREATECONSUMER("xgroup-createconsumer"),
    XGROUP_DELCONSUMER("xgroup-delconsumer"),
    XGROUP_DESTROY("xgroup-destroy"),
    XGROUP_SETID("xgroup-setid"),

    // Arrays
    ARSET("arset"),
    ARMSET("armset"),
    ARDEL("ardel"),
    ARDELRANGE("ardelrange"),
    ARINSERT("arinsert"),
    ARRING("arring"),
    ARSEEK("arseek"),

    // JSON
    JSON_SET("json.set"),
    JSON_MSET("json.mset"),
    JSON_MERGE("json.merge"),
    JSON_DEL("json.del"),
    JSON_CLEAR("json.clear"),
    JSON_NUMINCRBY("json.numincrby"),
    JSON_NUMMULTBY("json.nummultby"),
    JSON_NUMPOWBY("json.numpowby"),
    JSON_TOGGLE("json.toggle"),
    JSON_STRAPPEND("json.strappend"),
    JSON_ARRAPPEND("json.arrappend"),
    JSON_ARRINSERT("json.arrinsert"),
    JSON_ARRPOP("json.arrpop"),
    JSON_ARRTRIM("json.arrtrim");

    private static final Map<String, KeyspaceEvent> BY_TEXT =
            Maps.uniqueIndex(Arrays.asList(values()), KeyspaceEvent::text);

    private final String text;

    KeyspaceEvent(String text) {
        this.text = text;
    }

    /** The event with this {@link #text}; {@link #UNKNOWN} if there is none. */
    public static KeyspaceEvent of(String text) {
        return BY_TEXT.getOrDefault(text, UNKNOWN);
    }

    public static KeyspaceEvent of(ChangeOrBuilder change) {
        return of(change.getEvent());
    }

    /** Whether the event changes a string in place, so that the key keeps its lease. */
    public boolean isInPlace() {
        return this == APPEND
                || this == SETRANGE
                || this == SETBIT
                || this == INCRBY
                || this == INCRBYFLOAT
                || this == PFADD;
    }

    /** The event in the binlog, in the gRPC API and in notifications. */
    public String text() {
        return text;
    }
}
