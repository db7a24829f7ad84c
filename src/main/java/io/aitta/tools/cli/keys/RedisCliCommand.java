package io.aitta.tools.cli.keys;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.google.common.collect.Comparators;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.RedisReply;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.Values;
import io.aitta.tools.cli.text.Json;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** Runs a Redis data command over gRPC. */
@Command(
        name = "redis",
        description = {
            "Runs a Redis command on hashes, lists, sets, streams or any other keys, exactly once.",
            "Each element of the reply is printed on a line, and nested ones are indented. The exit code is 1 "
                    + "for a nil reply. A blocking command makes one attempt, and does not wait. "
                    + "Options go before the command. "
                    + "The default --timeout is 15s, because a command or script may run for 5s."
        },
        footerHeading = """
            JSON: {"reply"}: null, a number, a string, an array, {"error"} or, for bytes that are not UTF-8,
                  {"value","encoding"}
            """,
        footer = {
            "  aitta redis rpush jobs a b c",
            "  aitta redis zrange scores -inf +inf byscore withscores",
            "  aitta -o json redis --consistency eventual hgetall user:1",
            "  aitta redis eval 'return redis.call(\"llen\", KEYS[1])' 1 jobs"
        })
final class RedisCliCommand extends CliCommand {
    @Parameters(arity = "1..*", paramLabel = "WORD", description = "The command and its arguments.")
    private List<String> words;

    @Mixin
    private ReadMixin reads;

    @Override
    public Integer call() {
        var timeout =
                timeoutOption().orElse(Comparators.max(settings().timeout(), AittaClient.DEFAULT_COMMAND_DEADLINE));
        var reply = reads.applyTo(table().withDeadline(timeout))
                .execute(words.toArray(String[]::new))
                .await();
        if (isJson()) {
            printJson(Json.object().set("reply", json(reply)));
        } else {
            print(reply, -1);
        }
        boolean isNil = reply.getKind() == RedisReply.Kind.NIL || reply.getKind() == RedisReply.Kind.NIL_ARRAY;
        return isNil ? ExitStatus.NOT_FOUND : ExitStatus.DONE;
    }

    private void print(RedisReply reply, int depth) {
        String indent = "  ".repeat(Math.max(0, depth));
        switch (reply.getKind()) {
            case NIL, NIL_ARRAY -> printLine(indent + "(nil)");
            case INTEGER, BOOLEAN -> printLine(indent + reply.getInteger());
            case ERROR -> printLine(indent + "(error) ", reply.getText());
            case ARRAY, MAP, SET, PAIRS, NESTED_MAP -> {
                if (depth >= 0 && reply.getElementsCount() == 0) {
                    printLine(indent + "(empty)");
                }
                reply.getElementsList().forEach(element -> print(element, depth + 1));
            }
            default -> printLine(indent, reply.getText());
        }
    }

    private static JsonNode json(RedisReply reply) {
        var nodes = JsonNodeFactory.instance;
        return switch (reply.getKind()) {
            case NIL, NIL_ARRAY -> nodes.nullNode();
            case INTEGER, BOOLEAN -> nodes.numberNode(reply.getInteger());
            case ERROR -> Json.object().put("error", reply.getText().toStringUtf8());
            case ARRAY, MAP, SET, PAIRS, NESTED_MAP ->
                nodes.arrayNode()
                        .addAll(reply.getElementsList().stream()
                                .map(RedisCliCommand::json)
                                .toList());
            default -> Values.json(reply.getText());
        };
    }
}
