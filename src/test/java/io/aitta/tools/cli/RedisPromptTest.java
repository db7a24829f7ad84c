package io.aitta.tools.cli;

import io.aitta.SingleNodeFixture;
import org.junit.jupiter.api.Test;

class RedisPromptTest extends SingleNodeFixture {
    @Test
    void redisCommandsWorkBesideAittaCommands() {
        new Shell(endpoints())
                .withInput("hset h f 'a b'\nkeys *\nMULTI\nhgetall h\nEXEC\nSET k v\nGET k\nget k\nGET missing\n")
                .prompt()
                .prints(1, """
                        (integer) 1
                        1) "h"
                        OK
                        QUEUED
                        1) 1) "f"
                           2) "a b"
                        OK
                        "v"
                        v
                        (nil)
                        """);
    }
}
