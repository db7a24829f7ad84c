package io.aitta.integrations.compare;

import com.google.common.base.Strings;
import java.util.List;
import java.util.Map;
import java.util.function.IntFunction;
import redis.clients.jedis.util.SafeEncoder;

/**
 * A row of {@link CollectionsCompare}. The command, its reply and its undo are templates: {@link #filled} replaces their
 * words in angle brackets.
 *
 * @param reply the {@linkplain #summary summary} of a correct reply
 * @param undo restores the collection, and is not measured; empty if the command leaves it fit for the next one
 */
record CollectionCommand(String label, String command, String reply, String undo) {
    /** Must be the last command, and can run only once. */
    static final CollectionCommand DELETE = new CollectionCommand("`DEL` of a sorted set", "DEL zset", "1", "");

    static final List<CollectionCommand> ALL = List.of(
            new CollectionCommand("`HGET`", "HGET hash <member>", "<number>", ""),
            new CollectionCommand("`HSET` of a new field", "HSET hash <member>+ new", "1", "HDEL hash <member>+"),
            new CollectionCommand("`HRANDFIELD`", "HRANDFIELD hash", "<reply>", ""),
            new CollectionCommand("`RENAME` of a hash", "RENAME hash renamed", "OK", "RENAME renamed hash"),
            new CollectionCommand("`LPUSH`", "LPUSH list new", "<size+1>", "LPOP list"),
            new CollectionCommand("`LINDEX`", "LINDEX list <number>", "<member>", ""),
            new CollectionCommand(
                    "`LINSERT` in the middle", "LINSERT list BEFORE <middle> new", "<size+1>", "LREM list 1 new"),
            new CollectionCommand("`LPOS` of a missing item", "LPOS list missing", "nil", ""),
            new CollectionCommand("`SISMEMBER`", "SISMEMBER set <member>", "1", ""),
            new CollectionCommand("`SMEMBERS`", "SMEMBERS set", "<size>", ""),
            new CollectionCommand("`SINTERCARD` of two sets", "SINTERCARD 2 set other", "<size/2>", ""),
            new CollectionCommand("`SPOP`", "SPOP set", "<reply>", "SADD set <reply>"),
            new CollectionCommand("`ZRANK`", "ZRANK zset <member>", "<number>", ""),
            new CollectionCommand("`ZRANGE` of one rank", "ZRANGE zset <number> <number>", "1", ""),
            new CollectionCommand("`ZADD` of a new member", "ZADD zset <number> <member>+", "1", "ZREM zset <member>+"),
            new CollectionCommand("`ZPOPMIN`", "ZPOPMIN zset", "2", "ZADD zset 0 <first>"),
            DELETE);

    /** By the start of a command, the words that add the element with a number. The two sets share half of their members. */
    static Map<String, IntFunction<String>> loads(int size) {
        return Map.of(
                "HSET hash", number -> member(number) + " " + number,
                "RPUSH list", CollectionCommand::member,
                "SADD set", CollectionCommand::member,
                "SADD other", number -> member(number % 2 == 1 ? number : size + number),
                "ZADD zset", number -> number + " " + member(number));
    }

    /** Has 20 bytes. */
    private static String member(int number) {
        return "member:" + Strings.padStart(Integer.toString(number), 13, '0');
    }

    /**
     * @param number of the element that the command is about
     * @param reply the summary of the command's reply; empty before it is sent
     */
    static String filled(String template, int size, int number, String reply) {
        return template.replace("<member>", member(number))
                .replace("<first>", member(0))
                .replace("<middle>", member(size / 2))
                .replace("<number>", Integer.toString(number))
                .replace("<size>", Integer.toString(size))
                .replace("<size+1>", Integer.toString(size + 1))
                .replace("<size/2>", Integer.toString(size / 2))
                .replace("<reply>", reply);
    }

    /** A string or a number itself, the length of an array, or {@code nil}. */
    static String summary(Object reply) {
        if (reply instanceof List<?> items) {
            return Integer.toString(items.size());
        }
        return reply == null ? "nil" : SafeEncoder.encodeObject(reply).toString();
    }
}
