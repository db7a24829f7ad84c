package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.tools.cli.keys.EveryType;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Writes and verifies the data of an {@link UpgradeTrial}, over the Redis protocol. Every table gets the same keys. So
 * every table must have the content that the first one had in the previous release, whichever release wrote the table
 * and whichever reads it.
 */
final class UpgradeData {
    /**
     * A table, with a user who may use only that table, and a script that this user has stored.
     *
     * @param token the user's token
     */
    record Tenant(String table, String token, String scriptSha) {}

    /** In the year 2200. All expiry times are set to this one, so that they can be compared exactly. */
    private static final long EXPIRY_MILLIS = 7_258_118_400_000L;

    /** About 1.3 MB, in which no two chunks are the same. */
    private static final String HUGE_VALUE =
            IntStream.range(0, 200_000).mapToObj(Integer::toString).collect(Collectors.joining(","));

    /** Writes a key without changing its value, and returns the text that is put in for the placeholder. */
    private static final String SCRIPT = "redis.call('SET', KEYS[1], redis.call('GET', KEYS[1])) return '%s'";

    private final String forbiddenTable;

    /** The type, expiry time and value of each key. Empty until the first table has been filled. */
    private Map<String, Object> expected = Map.of();

    /** @param forbiddenTable an existing table for which no tenant has a role */
    UpgradeData(String forbiddenTable) {
        this.forbiddenTable = forbiddenTable;
    }

    static String userOf(String table) {
        return "user-of-" + table;
    }

    /**
     * Fills an empty table through a node, and stores a script.
     *
     * @param token the token of the table's user
     */
    Tenant fill(ClusterNode node, String table, String token) {
        try (var redis = new EveryType(node.redisAddress())) {
            logIn(redis, table, token);
            redis.fill();
            redis.run("SET huge-string " + HUGE_VALUE);
            redis.run("HSET expiring-fields a 1 b 2");
            redis.run("HPEXPIREAT expiring-fields " + EXPIRY_MILLIS + " FIELDS 1 a");
            for (String key : redis.jedis().keys("*")) {
                if ((long) redis.run("PEXPIRETIME " + key) > 0) {
                    redis.run("PEXPIREAT " + key + " " + EXPIRY_MILLIS);
                }
            }
            if (expected.isEmpty()) {
                expected = content(redis);
                assertThat(expected.keySet())
                        .contains("string", "huge-string", "large-hash", "list", "set", "zset", "stream");
                assertThat(expected.get("string")).isEqualTo(List.of("string", EXPIRY_MILLIS, "hello"));
            }
            return new Tenant(table, token, redis.jedis().scriptLoad(SCRIPT.formatted(table)));
        }
    }

    /** Verifies through a node the tenant's keys, its script, and that its user has its role and no other. */
    void verify(ClusterNode node, Tenant tenant) {
        verifyKeys(node, tenant.table(), tenant.token());
        try (var redis = new EveryType(node.redisAddress())) {
            logIn(redis, tenant.table(), tenant.token());
            assertThat(redis.run("ACL WHOAMI")).isEqualTo(userOf(tenant.table()));
            assertThat(redis.run("EVALSHA " + tenant.scriptSha() + " 1 number"))
                    .as("the script of table %s, through %s", tenant.table(), node)
                    .isEqualTo(tenant.table());
            assertThatThrownBy(() -> {
                        redis.run("SELECT " + forbiddenTable);
                        redis.run("GET string");
                    })
                    .hasMessageContaining("NOPERM");
        }
    }

    /** Verifies through a node that a table has exactly the keys that {@link #fill} writes. */
    void verifyKeys(ClusterNode node, String table, String token) {
        try (var redis = new EveryType(node.redisAddress())) {
            logIn(redis, table, token);
            var found = content(redis);
            assertThat(found.keySet())
                    .as("the keys of table %s, through %s", table, node)
                    .containsExactlyInAnyOrderElementsOf(expected.keySet());
            // The failure names only the keys, because the values have megabytes.
            List<String> different = expected.keySet().stream()
                    .filter(key -> !expected.get(key).equals(found.get(key)))
                    .toList();
            assertThat(different)
                    .as("the keys of table %s with another type, expiry time or value, through %s", table, node)
                    .isEmpty();
            assertThat(redis.run("HPEXPIRETIME expiring-fields FIELDS 2 a b"))
                    .as("the expiry times of hash fields in table %s, through %s", table, node)
                    .isEqualTo(List.of(EXPIRY_MILLIS, -1L));
        }
    }

    /** Writes a key and empties the table. Throws if the user may not. */
    static void flush(ClusterNode node, String table, String token) {
        try (var redis = new EveryType(node.redisAddress())) {
            logIn(redis, table, token);
            redis.run("SET flushed 1");
            redis.run("FLUSHDB");
            assertThat(redis.run("EXISTS flushed"))
                    .as("a key after FLUSHDB, through %s", node)
                    .isEqualTo(0L);
        }
    }

    /** Verifies through a node that a user may write the keys with a prefix, and no others. */
    static void verifyPrefix(ClusterNode node, String table, String prefix, String token) {
        try (var redis = new EveryType(node.redisAddress())) {
            logIn(redis, table, token);
            redis.run("SET " + prefix + "key " + node.id);
            assertThat(redis.run("GET " + prefix + "key")).isEqualTo(node.id);
            assertThatThrownBy(() -> redis.run("SET other-key 1")).hasMessageContaining("NOPERM");
        }
    }

    private static void logIn(EveryType redis, String table, String token) {
        redis.run("AUTH default@" + table + " " + token);
    }

    /** {@link EveryType#content}, with exact expiry times instead of the hours to live, which change during a run. */
    private static Map<String, Object> content(EveryType redis) {
        var content = new TreeMap<String, Object>();
        redis.content().forEach((key, description) -> {
            var parts = (List<?>) description;
            content.put(key, List.of(parts.get(0), redis.run("PEXPIRETIME " + key), parts.get(2)));
        });
        return content;
    }
}
