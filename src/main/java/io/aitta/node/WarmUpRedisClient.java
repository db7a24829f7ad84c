package io.aitta.node;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.Objects.requireNonNull;

import com.google.common.hash.Hashing;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Sends the common Redis commands, alone and in pipelines. It reconnects often, because all clients connect anew after a
 * failover. Not thread-safe.
 */
final class WarmUpRedisClient implements WarmUp.Client {
    /** More keys than the scratch node's row cache holds, so that some reads reach RocksDB. */
    static final int KEYS = 10_000;

    static final int TIMEOUT_MILLIS = 20_000;

    private static final int COLLECTIONS = 50;
    private static final int ELEMENTS = 100;
    private static final int SENDS_PER_CONNECTION = 50;
    private static final String READING_SCRIPT = "return {redis.call('get', KEYS[1]), ARGV[1]}";
    private static final String WRITING_SCRIPT =
            "local n = redis.call('hincrby', KEYS[1], 'n', 1) redis.call('hset', KEYS[1], ARGV[1], n) return n";

    /**
     * Each line is equally likely. A semicolon separates the commands of a pipeline. The placeholders are {@code #} for the
     * number of a key, {@code %} for that of a collection, {@code @} for that of an element, and {@code $} for a value.
     */
    private static final List<List<String>> OTHER_REQUESTS = """
            SET key:# $ EX 100
            SET key:# $ NX PX 100000
            DEL key:#
            EXISTS key:#; PEXPIRE key:# 100000; TTL key:#
            INCR counter:%
            MGET key:# key:# key:#
            MSET key:# $ key:# $
            GET key:#; GET key:#; SET key:# $; SET key:# $; SET key:# $; GET key:#
            HSET hash:% field:@ $
            HGET hash:% field:@; HMGET hash:% field:@ field:@
            HSET small:# a 1 b 2; HGETALL small:#
            LPUSH list:% $; LRANGE list:% 0 3; RPOP list:%
            SADD set:% member:@; SISMEMBER set:% member:@; SREM set:% member:@
            ZADD sorted:% @ member:@; ZRANGE sorted:% 0 3 WITHSCORES; ZREM sorted:% member:@
            MULTI; GET key:#; HGET hash:% field:@; EXEC
            WATCH key:#; MULTI; SET key:# $; INCR counter:%; EXEC
            EVALSHA READING 1 key:# @
            EVALSHA WRITING 1 hash:% field:@
            """.replace("READING", sha(READING_SCRIPT))
            .replace("WRITING", sha(WRITING_SCRIPT))
            .lines()
            .map(line -> List.of(line.split("; ", -1)))
            .toList();

    private record Connection(Socket socket, InputStream in) {}

    private final InetSocketAddress address;
    private final Optional<String> token;
    private final StringBuilder unsent = new StringBuilder();

    /** Null before the first request. */
    private @Nullable Connection connection;

    private int sends;
    private int awaitedReplies;

    WarmUpRedisClient(InetSocketAddress address, Optional<String> token) {
        this.address = address;
        this.token = token;
    }

    @SuppressWarnings("deprecation") // Redis names scripts by their SHA-1.
    private static String sha(String script) {
        return Hashing.sha1().hashString(script, US_ASCII).toString();
    }

    @Override
    public void send() throws IOException {
        var open = connection;
        if (open == null || sends % SENDS_PER_CONNECTION == 0) {
            open = reconnect();
        }
        sends++;
        var random = ThreadLocalRandom.current();
        List<String> commands = switch (random.nextInt(3)) {
            case 0 -> List.of("GET key:#");
            case 1 -> List.of("SET key:# $");
            default -> OTHER_REQUESTS.get(random.nextInt(OTHER_REQUESTS.size()));
        };
        for (String command : commands) {
            String[] words = command.split(" ", -1);
            for (int i = 0; i < words.length; i++) {
                words[i] = fill(words[i], random);
            }
            add(words);
        }
        open.socket().getOutputStream().write(unsent.toString().getBytes(US_ASCII));
        unsent.setLength(0);
    }

    private static String fill(String word, ThreadLocalRandom random) {
        String stem = word.substring(0, word.length() - 1);
        return switch (word.charAt(stem.length())) {
            case '#' -> stem + random.nextInt(KEYS);
            case '%' -> stem + random.nextInt(COLLECTIONS);
            case '@' -> stem + random.nextInt(ELEMENTS);
            case '$' -> "v".repeat(random.nextInt(1, 200));
            default -> word;
        };
    }

    private Connection reconnect() throws IOException {
        close();
        var socket = new Socket(address.getAddress(), address.getPort());
        var open = new Connection(socket, new BufferedInputStream(socket.getInputStream()));
        connection = open;
        socket.setTcpNoDelay(true);
        socket.setSoTimeout(TIMEOUT_MILLIS);
        token.ifPresent(secret -> add("AUTH", secret));
        add("HELLO", "2");
        add("CLIENT", "SETINFO", "LIB-NAME", "warm-up");
        add("SELECT", ScratchCluster.TABLE);
        add("PING");
        if (sends == 0) {
            add("INFO", "server");
            add("SCRIPT", "LOAD", READING_SCRIPT);
            add("SCRIPT", "LOAD", WRITING_SCRIPT);
        }
        return open;
    }

    private void add(String... words) {
        unsent.append('*').append(words.length).append("\r\n");
        for (String word : words) {
            unsent.append('$').append(word.length()).append("\r\n").append(word).append("\r\n");
        }
        awaitedReplies++;
    }

    @Override
    public void receive() throws IOException {
        var in = requireNonNull(connection).in();
        for (; awaitedReplies > 0; awaitedReplies--) {
            String line = readLine(in);
            switch (line.charAt(0)) {
                case '-' -> throw new IOException("a Redis command has failed: " + line);
                case '*' -> awaitedReplies += Math.max(0, Integer.parseInt(line.substring(1)));
                case '$' -> in.skipNBytes(line.equals("$-1") ? 0 : Long.parseLong(line.substring(1)) + 2);
                default -> {
                    // A status or a number ends with its line.
                }
            }
        }
    }

    private static String readLine(InputStream in) throws IOException {
        var line = new StringBuilder();
        for (int next = in.read(); next != '\r'; next = in.read()) {
            if (next < 0) {
                throw new EOFException("the Redis port has closed the connection");
            }
            line.append((char) next);
        }
        in.skipNBytes(1);
        return line.toString();
    }

    @Override
    public void close() throws IOException {
        if (connection != null) {
            connection.socket().close();
        }
    }
}
