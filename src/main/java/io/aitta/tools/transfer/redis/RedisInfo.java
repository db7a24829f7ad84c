package io.aitta.tools.transfer.redis;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** One reply to INFO. All its fields are from the same point in time. */
record RedisInfo(Map<String, String> fields) {
    private static final Pattern DATABASE = Pattern.compile("db(\\d+)");
    private static final Pattern KEYS = Pattern.compile("keys=(\\d+).*");

    interface Queries {
        /**
         * Sends a command that only reads to Redis, and returns the text of the reply.
         *
         * @throws IOException also if the reply is an error
         */
        String query(RedisAddress server, String... command) throws IOException;
    }

    static RedisInfo of(Queries redis, RedisAddress server) throws IOException {
        return parse(redis.query(server, "INFO"));
    }

    static RedisInfo parse(String reply) {
        var fields = new HashMap<String, String>();
        reply.lines().forEach(line -> {
            int colon = line.indexOf(':');
            if (colon > 0) {
                fields.put(line.substring(0, colon), line.substring(colon + 1));
            }
        });
        return new RedisInfo(fields);
    }

    boolean has(String field) {
        return fields.containsKey(field);
    }

    /** Empty if the server does not report the field. */
    String text(String field) {
        return fields.getOrDefault(field, "");
    }

    long number(String field) throws IOException {
        if (!has(field)) {
            throw new IOException("INFO has no " + field + "; Redis 5 or later is needed");
        }
        return Long.parseLong(text(field));
    }

    String replicationId() {
        return text("master_replid");
    }

    /** The replication id before the last failover or restart. */
    String previousId() {
        return text("master_replid2");
    }

    /** The offset up to which the current history is that of {@link #previousId}. */
    long forkOffset() throws IOException {
        return number("second_repl_offset") - 1;
    }

    /** The primary of a replica, with the credentials of another address. */
    RedisAddress primary(RedisAddress like) throws IOException {
        return like.at(text("master_host"), (int) number("master_port"));
    }

    boolean isClusterNode() {
        return text("cluster_enabled").equals("1");
    }

    boolean isReplica() {
        return text("role").equals("slave");
    }

    /** The number of keys in each database that is not empty. */
    SortedMap<Integer, Long> databases() {
        var sizes = new TreeMap<Integer, Long>();
        fields.forEach((name, value) -> {
            var database = DATABASE.matcher(name);
            var keys = KEYS.matcher(value);
            if (database.matches() && keys.matches()) {
                sizes.put(Integer.valueOf(database.group(1)), Long.valueOf(keys.group(1)));
            }
        });
        return sizes;
    }
}
