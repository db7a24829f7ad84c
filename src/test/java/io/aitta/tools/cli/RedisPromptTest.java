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

    @Test
    void aReplyShowsTextAsTextAndEscapesTheRest() {
        var shell = new Shell(endpoints());
        shell.run("set", "k", "käse 👩\u200d💻\n\"\u001b").prints("OK\n");
        shell.withInput("GET k\nDEL k\n").prompt().prints("\"käse 👩\u200d💻\\n\\\"\\x1b\"\n(integer) 1\n");
    }
}
