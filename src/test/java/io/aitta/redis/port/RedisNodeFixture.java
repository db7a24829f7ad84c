package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.testkit.AittaExtension;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Gives each test connections to a table of its own, on a real node. */
public abstract class RedisNodeFixture {
    @RegisterExtension
    public static final AittaExtension aitta = AittaExtension.inProcess().shared();

    private final List<RespClient> opened = new ArrayList<>();
    protected String table;
    protected RespClient client;

    @BeforeEach
    void createTable() {
        table = aitta.createTable(1).name();
        client = connect();
    }

    @AfterEach
    void disconnect() {
        opened.forEach(RespClient::close);
    }

    protected RespClient connect() {
        var connection = new RespClient(aitta.redisAddress());
        opened.add(connection);
        assertThat(connection.call("SELECT", table)).isEqualTo("OK");
        return connection;
    }

    /** Sends inline commands in one packet. */
    public static RespClient send(RespClient to, String... commands) {
        to.write(String.join("\r\n", commands) + "\r\n");
        return to;
    }

    public static void expect(RespClient from, String... replies) {
        for (String reply : replies) {
            assertThat(String.valueOf(from.reply())).isEqualTo(reply);
        }
    }
}
