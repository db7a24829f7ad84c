package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Measurement.Result;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import redis.clients.jedis.Jedis;

/**
 * The load of a web application that keeps each session in a hash. A request reads a random session. In a second round trip it
 * stores the time of the access and renews the time to live, with the commands that Spring Session uses for that.
 *
 * @param port a Redis port
 * @param count the number of sessions
 */
record WebSessions(int port, int count) {
    private static final int FIELDS = 10;
    private static final int VALUE_BYTES = 40;
    private static final String LAST_ACCESS = "lastAccessedTime";
    private static final Duration TIME_TO_LIVE = Duration.ofDays(1);
    private static final int SESSIONS_PER_PIPELINE = 500;

    void create() {
        var fields = new HashMap<>(Map.of(LAST_ACCESS, "0"));
        while (fields.size() < FIELDS) {
            fields.put("sessionAttr:" + fields.size(), "x".repeat(VALUE_BYTES));
        }
        try (var server = ClosedLoop.connect(port);
                var pipeline = server.pipelined()) {
            for (int i = 0; i < count; i++) {
                pipeline.hset(key(i), fields);
                pipeline.pexpire(key(i), TIME_TO_LIVE.toMillis());
                if (i % SESSIONS_PER_PIPELINE == 0) {
                    pipeline.sync();
                }
            }
        }
    }

    /** @throws IllegalStateException if a command fails, or a session is not complete */
    Result run(int connections, Duration duration) throws InterruptedException {
        return new ClosedLoop(port, connections)
                .run(
                        duration,
                        server -> readAndRenew(
                                server, key(ThreadLocalRandom.current().nextInt(count))));
    }

    private static void readAndRenew(Jedis server, String key) {
        int fields = server.hgetAll(key).size();
        long now = System.currentTimeMillis();
        var pipeline = server.pipelined();
        var added = pipeline.hset(key, LAST_ACCESS, Long.toString(now));
        var renewed = pipeline.pexpireAt(key, now + TIME_TO_LIVE.toMillis());
        pipeline.close();
        if (fields != FIELDS || added.get() != 0 || renewed.get() != 1) {
            throw new IllegalStateException(key + " is missing or not complete");
        }
    }

    private static String key(int session) {
        return "session:" + session;
    }
}
