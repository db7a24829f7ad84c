package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class DatabasesTest extends RedisNodeFixture {
    @Test
    void numberedDatabasesAreCreatedOnFirstUseAndFlushedTogether() {
        client.call("SET", "named", "1");
        var first = send(connect(), "SELECT 3", "MSETNX a 1 b 2");
        var second = send(connect(), "SELECT 3", "MULTI", "SELECT 4", "SET a 4", "EXEC");
        expect(first, "OK", "1");
        expect(second, "OK", "OK", "QUEUED", "QUEUED", "[OK, OK]");
        assertThat((String) first.call("INFO", "keyspace")).contains("db3:keys=2,", "db4:keys=1,");

        expect(send(first, "FLUSHALL", "GET a"), "OK", "null");
        expect(send(second, "GET a"), "null");
        expect(send(client, "GET named"), "1");
    }
}
