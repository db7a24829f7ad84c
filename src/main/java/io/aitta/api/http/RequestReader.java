package io.aitta.api.http;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.StreamReadFeature;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import io.aitta.api.ApiException;
import io.aitta.common.Exceptions;
import io.aitta.common.OutsideText;
import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ErrorReason;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.pekko.japi.Pair;

/**
 * Builds the request message of a route from the path, the query and the body. It sets one field at a time, so that an
 * error can name the field. Unknown fields are rejected, because the client expects them to have an effect.
 */
final class RequestReader {
    private static final ObjectMapper JSON = JsonMapper.builder()
            .enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION)
            .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
            .build();

    /**
     * Matches a number with an exponent of four or more digits, or with 100 or more characters. It matches all Unicode
     * digits, because protobuf's parser accepts them.
     */
    private static final Pattern LONG_NUMBER = Pattern.compile("[eE][-+]?\\p{Nd}{4}|^.{100}", Pattern.DOTALL);

    private final ApiRoute route;
    private final Map<String, JsonNode> fields = new HashMap<>();

    private RequestReader(ApiRoute route) {
        this.route = route;
    }

    /**
     * Builds the request message.
     *
     * @param variables the values of the path's variables, in order
     * @param query the decoded query parameters
     * @param body JSON, or empty
     * @throws ApiException with the name of the invalid field
     */
    static Message read(ApiRoute route, List<String> variables, List<Pair<String, String>> query, String body) {
        var reader = new RequestReader(route);
        for (int i = 0; i < variables.size(); i++) {
            String name = route.variables().get(i);
            boolean isCoordinator = name.equals("partition") && variables.get(i).equals(PartitionId.COORDINATOR_LABEL);
            String value = isCoordinator ? Integer.toString(PartitionId.COORDINATOR) : variables.get(i);
            reader.add(name, JSON.getNodeFactory().textNode(value));
        }
        if (route.method() == ApiRoute.Method.GET) {
            query.forEach(parameter ->
                    reader.add(parameter.first(), JSON.getNodeFactory().textNode(parameter.second())));
        } else if (!query.isEmpty()) {
            throw bad(
                    query.get(0).first(),
                    "this method takes its fields from a JSON body, not from the query; only " + ApiServer.TIMEOUT
                            + " is allowed in the query");
        }
        if (!body.isBlank()) {
            reader.addAll(parsed(body));
        }
        return reader.message();
    }

    private static ObjectNode parsed(String body) {
        try {
            if (JSON.readTree(body) instanceof ObjectNode object) {
                return object;
            }
            throw malformed("it must be an object, such as {\"name\": \"value\"}");
        } catch (JsonProcessingException e) {
            throw malformed(e.getOriginalMessage() + where(e));
        }
    }

    private static String where(JsonProcessingException e) {
        return e.getLocation() == null
                ? ""
                : " (line " + e.getLocation().getLineNr() + ", column "
                        + e.getLocation().getColumnNr() + ")";
    }

    private static ApiException malformed(String why) {
        return ApiException.of(ErrorReason.MALFORMED_REQUEST, "the body is not valid JSON for this request: " + why);
    }

    private void addAll(ObjectNode body) {
        body.fields().forEachRemaining(member -> {
            if (route.method() == ApiRoute.Method.GET) {
                throw bad(member.getKey(), "a GET request takes its fields from the query, not from a body");
            }
            add(member.getKey(), member.getValue());
        });
    }

    private void add(String name, JsonNode value) {
        FieldDescriptor field = route.request().findFieldByName(name);
        if (field == null) {
            throw bad(OutsideText.name(name), "there is no field '" + OutsideText.name(name) + "' here; " + known());
        }
        if (fields.put(name, value) != null) {
            throw bad(
                    name,
                    route.variables().contains(name)
                            ? "the path already contains " + name + "; do not give it again"
                            : name + " is given twice");
        }
    }

    private String known() {
        Descriptor type = route.request();
        var names = type.getFields().stream()
                .map(FieldDescriptor::getName)
                .filter(name -> !route.variables().contains(name))
                .collect(Collectors.joining(", "));
        return names.isEmpty() ? route.path() + " takes no fields" : "the fields are: " + names;
    }

    private Message message() {
        Message.Builder message = DynamicMessage.newBuilder(route.request());
        fields.forEach((name, value) -> {
            FieldDescriptor field = route.request().findFieldByName(name);
            boolean isOne = !field.isRepeated() && field.getJavaType() != FieldDescriptor.JavaType.MESSAGE;
            if (isOne && value.isContainerNode()) {
                throw bad(name, name + ": this is one value, not a list or an object");
            }
            requireShortNumbers(name, field, value);
            try {
                JsonFormat.parser()
                        .merge(JSON.createObjectNode().set(name, value).toString(), message);
            } catch (InvalidProtocolBufferException | IllegalStateException | UnsupportedOperationException e) {
                // The parser throws the last two exception types for some type mismatches in nested fields.
                throw bad(name, name + ": " + OutsideText.line(Exceptions.messageOf(e), 200));
            }
        });
        return message.build();
    }

    /** Protobuf's parser expands a number such as "1e999999999" to all its digits, which would block the thread. */
    private static void requireShortNumbers(String name, FieldDescriptor field, JsonNode value) {
        if (value.isArray()) {
            value.forEach(element -> requireShortNumbers(name, field, element));
        } else if (field.isMapField()) {
            var ofValues = field.getMessageType().findFieldByName("value");
            value.forEach(entry -> requireShortNumbers(name, ofValues, entry));
        } else if (value.isObject() && field.getJavaType() == FieldDescriptor.JavaType.MESSAGE) {
            for (FieldDescriptor inner : field.getMessageType().getFields()) {
                requireShortNumbers(name, inner, value.path(inner.getName()));
                if (!inner.getJsonName().equals(inner.getName())) {
                    requireShortNumbers(name, inner, value.path(inner.getJsonName()));
                }
            }
        } else if (value.isTextual()
                && field.getType() != FieldDescriptor.Type.STRING
                && field.getType() != FieldDescriptor.Type.BYTES
                && LONG_NUMBER.matcher(value.textValue()).find()) {
            throw bad(name, name + ": the number '" + OutsideText.name(value.textValue()) + "' is out of range");
        }
    }

    private static ApiException bad(String field, String message) {
        return ApiException.inField(ErrorReason.BAD_FIELD, field, message);
    }
}
