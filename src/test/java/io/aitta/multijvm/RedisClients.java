package io.aitta.multijvm;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SetArgs;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.IntegerOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.ProtocolKeyword;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisClientConfig;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.commands.ProtocolCommand;
import redis.clients.jedis.params.SetParams;

/** One interface for the Redis clients in these tests: Jedis and Lettuce, each for one node and for a cluster, and ioredis. */
final class RedisClients {
    /** Longer than a node itself retries a command. */
    private static final Duration TIMEOUT = Duration.ofSeconds(8);

    private static final Duration TOPOLOGY_REFRESH = Duration.ofSeconds(1);
    /** Any password is accepted where there are no tokens. */
    private static final String PASSWORD = "none";

    private static final String DELETE_IF_EQUAL = "DELIFEQ";

    private RedisClients() {}

    /** If a command gets no reply or an error, its method throws the exception of the client. */
    interface Commands extends AutoCloseable {
        void set(String key, String value);

        String get(String key);

        void increment(String key);

        /** {@code SET key value NX PX}: whether it was done. */
        boolean setIfMissing(String key, String value, Duration timeToLive);

        void deleteIfEqual(String key, String value);

        @Override
        void close();
    }

    private static String user(String table) {
        return "default@" + table;
    }

    // ---- Jedis ----------------------------------------------------------------------------------------------------

    static Commands jedis(ClusterNode node, String table) {
        return of(redis.clients.jedis.RedisClient.builder()
                .hostAndPort(node.host(), node.ports().redis())
                .clientConfig(jedisConfig(table))
                .build());
    }

    static Commands jedisCluster(List<ClusterNode> nodes, String table) {
        return of(redis.clients.jedis.RedisClusterClient.builder()
                .nodes(nodes.stream()
                        .map(node -> new HostAndPort(node.host(), node.ports().redis()))
                        .collect(Collectors.toSet()))
                .clientConfig(jedisConfig(table))
                .topologyRefreshPeriod(TOPOLOGY_REFRESH)
                // By default it may wait for most of a minute before it asks where a lost node's slots are.
                .maxTotalRetriesDuration(Duration.ofSeconds(5))
                .build());
    }

    /** Learns of a new master only from +switch-master. */
    static Commands jedisSentinel(List<ClusterNode> nodes, String table) {
        return of(redis.clients.jedis.RedisSentinelClient.builder()
                .masterName(table)
                .sentinels(nodes.stream()
                        .map(node -> new HostAndPort(node.host(), node.ports().sentinel()))
                        .collect(Collectors.toSet()))
                .clientConfig(jedisConfig(table))
                .build());
    }

    private static JedisClientConfig jedisConfig(String table) {
        return jedisConfig(table, TIMEOUT, Optional.empty());
    }

    /**
     * @param timeout of each command and of connecting
     * @param token empty for a cluster without authentication
     */
    static JedisClientConfig jedisConfig(String table, Duration timeout, Optional<String> token) {
        return DefaultJedisClientConfig.builder()
                .user(user(table))
                .password(token.orElse(PASSWORD))
                .timeoutMillis((int) timeout.toMillis())
                .build();
    }

    private static Commands of(UnifiedJedis jedis) {
        ProtocolCommand deleteIfEqual = () -> DELETE_IF_EQUAL.getBytes(StandardCharsets.US_ASCII);
        return new Commands() {
            @Override
            public void set(String key, String value) {
                jedis.set(key, value);
            }

            @Override
            public String get(String key) {
                return jedis.get(key);
            }

            @Override
            public void increment(String key) {
                jedis.incr(key);
            }

            @Override
            public boolean setIfMissing(String key, String value, Duration timeToLive) {
                return jedis.set(key, value, SetParams.setParams().nx().px(timeToLive.toMillis())) != null;
            }

            @Override
            public void deleteIfEqual(String key, String value) {
                jedis.sendCommand(key, deleteIfEqual, key, value);
            }

            @Override
            public void close() {
                jedis.close();
            }
        };
    }

    // ---- Lettuce --------------------------------------------------------------------------------------------------

    static Commands lettuce(ClusterNode node, String table) {
        var client = RedisClient.create(uri(node, table));
        return of(client.connect().sync(), client);
    }

    /** A client that does not resend commands after a connection broke, because that could increment twice. */
    static Commands lettuceCluster(List<ClusterNode> nodes, String table) {
        var client = RedisClusterClient.create(
                nodes.stream().map(node -> uri(node, table)).toList());
        client.setOptions(ClusterClientOptions.builder(
                        ClientOptions.builder().replayFilter(command -> true).build())
                .topologyRefreshOptions(ClusterTopologyRefreshOptions.builder()
                        .enableAllAdaptiveRefreshTriggers()
                        .enablePeriodicRefresh(TOPOLOGY_REFRESH)
                        .build())
                .build());
        return of(client.connect().sync(), client);
    }

    private static RedisURI uri(ClusterNode node, String table) {
        return RedisURI.Builder.redis(node.host(), node.ports().redis())
                .withAuthentication(user(table), PASSWORD.toCharArray())
                .withTimeout(TIMEOUT)
                .build();
    }

    private static Commands of(RedisClusterCommands<String, String> lettuce, AbstractRedisClient client) {
        ProtocolKeyword deleteIfEqual = new ProtocolKeyword() {
            @Override
            public byte[] getBytes() {
                return DELETE_IF_EQUAL.getBytes(StandardCharsets.US_ASCII);
            }

            @Override
            public String toString() {
                return DELETE_IF_EQUAL;
            }
        };
        return new Commands() {
            @Override
            public void set(String key, String value) {
                lettuce.set(key, value);
            }

            @Override
            public String get(String key) {
                return lettuce.get(key);
            }

            @Override
            public void increment(String key) {
                lettuce.incr(key);
            }

            @Override
            public boolean setIfMissing(String key, String value, Duration timeToLive) {
                return lettuce.set(key, value, SetArgs.Builder.nx().px(timeToLive.toMillis())) != null;
            }

            @Override
            public void deleteIfEqual(String key, String value) {
                lettuce.dispatch(
                        deleteIfEqual,
                        new IntegerOutput<>(StringCodec.UTF8),
                        new CommandArgs<>(StringCodec.UTF8).addKey(key).addValue(value));
            }

            @Override
            public void close() {
                // It would wait for ever for nodes that are gone.
                client.shutdownAsync(0, 1, TimeUnit.SECONDS).orTimeout(5, TimeUnit.SECONDS);
            }
        };
    }

    // ---- another language -------------------------------------------------------------------------------------------

    /** @param program {@code client.js}, with its packages installed beside it */
    static Commands javascript(Path program, ClusterNode node, String table) throws IOException {
        var process = new ProcessBuilder(
                        "node",
                        program.toString(),
                        node.host(),
                        "" + node.ports().redis(),
                        user(table),
                        PASSWORD)
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        var commands = process.outputWriter(StandardCharsets.UTF_8);
        var replies = process.inputReader(StandardCharsets.UTF_8);
        return new Commands() {
            private String reply(String... words) {
                try {
                    commands.write(String.join(" ", words) + "\n");
                    commands.flush();
                    String reply = replies.readLine();
                    if (reply == null || reply.startsWith("!")) {
                        throw new IllegalStateException("node.js: " + reply);
                    }
                    return reply.substring(1);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            }

            @Override
            public void set(String key, String value) {
                reply("SET", key, value);
            }

            @Override
            public String get(String key) {
                return reply("GET", key);
            }

            @Override
            public void increment(String key) {
                reply("INCR", key);
            }

            @Override
            public boolean setIfMissing(String key, String value, Duration timeToLive) {
                return reply("SET", key, value, "NX", "PX", "" + timeToLive.toMillis())
                        .equals("OK");
            }

            @Override
            public void deleteIfEqual(String key, String value) {
                reply(DELETE_IF_EQUAL, key, value);
            }

            @Override
            public void close() {
                process.destroy();
            }
        };
    }
}
