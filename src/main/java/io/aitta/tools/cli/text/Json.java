package io.aitta.tools.cli.text;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import java.util.List;
import java.util.function.Function;

/**
 * Writes JSON. A response of the admin API is printed by protobuf, exactly as the HTTP API returns it. Results that the
 * command line computes itself are records or trees, with names in snake case.
 */
public final class Json {
    /** Holds the mapper, which is thus initialized lazily. It is slow to create, and most commands print text. */
    private static final class Records {
        private static final ObjectMapper MAPPER =
                new ObjectMapper().setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE);
    }

    /** JavaScript and jq round larger numbers (RFC 7493, section 2.2). */
    private static final long MAX_EXACT = (1L << 53) - 1;

    private static final String VERSION = "version";

    private Json() {}

    /** Returns the tree as one line, without a newline. A key's version becomes a string if a parser might round the number. */
    public static String print(ObjectNode json) {
        if (json.findValues(VERSION).stream().noneMatch(Json::isInexact)) {
            return json.toString();
        }
        var exact = json.deepCopy();
        exact.findParents(VERSION).stream()
                .filter(parent -> isInexact(parent.get(VERSION)))
                .forEach(parent ->
                        ((ObjectNode) parent).put(VERSION, parent.get(VERSION).asText()));
        return exact.toString();
    }

    private static boolean isInexact(JsonNode number) {
        return number.isLong() && number.longValue() > MAX_EXACT;
    }

    /** Returns the message as one line, without a newline. */
    public static String print(Message message) {
        try {
            return JsonFormat.printer()
                    .preservingProtoFieldNames()
                    .includingDefaultValueFields()
                    .omittingInsignificantWhitespace()
                    .print(message);
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalStateException("only a field of type Any can fail to print, and no response has one", e);
        }
    }

    /** Returns what {@link #print} returns as a tree, for output that combines several responses. */
    public static ObjectNode of(Message message) {
        try {
            return (ObjectNode) Records.MAPPER.readTree(print(message));
        } catch (JsonProcessingException e) {
            throw new IllegalStateException("protobuf printed invalid JSON", e);
        }
    }

    public static ObjectNode of(Record result) {
        return Records.MAPPER.valueToTree(result);
    }

    public static ObjectNode object() {
        return JsonNodeFactory.instance.objectNode();
    }

    public static <T> ArrayNode array(List<T> items, Function<T, ObjectNode> json) {
        return object().arrayNode().addAll(items.stream().map(json).toList());
    }
}
