package io.aitta.api.http;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.EnumDescriptor;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import io.aitta.proto.v1.ApiError;
import java.util.List;
import java.util.Locale;
import java.util.TreeMap;

/**
 * Creates the OpenAPI 3.1 document of the HTTP port from the routes and the descriptors of their messages, so it always
 * matches the code.
 */
final class OpenApi {
    /** The path of the document, below {@link ApiServer#PREFIX}. */
    static final String PATH = "/openapi.json";

    private static final String SCHEMAS = "#/components/schemas/";
    private static final JsonNodeFactory JSON = JsonNodeFactory.instance;

    private final TreeMap<String, ObjectNode> schemas = new TreeMap<>();

    private OpenApi() {}

    static ObjectNode of(List<ApiRoute> routes) {
        return new OpenApi().document(routes);
    }

    private ObjectNode document(List<ApiRoute> routes) {
        var document = JSON.objectNode().put("openapi", "3.1.0");
        document.putObject("info")
                .put("title", "Aitta")
                .put("version", "1")
                .put(
                        "description",
                        "Reads and writes keys, and administers the cluster and this node. Values are raw bytes, and base64 in JSON. The JSON"
                                + " messages are those of the gRPC services aitta.v1.Kv, aitta.v1.Locking and aitta.v1.Admin. 64-bit numbers are strings.");
        var paths = document.putObject("paths");
        for (ApiRoute route : routes) {
            at(paths, ApiServer.PREFIX + route.path())
                    .set(route.method().name().toLowerCase(Locale.ROOT), operation(route));
        }
        at(paths, ApiServer.PREFIX + PATH)
                .set("get", plain("GetOpenApi", "Returns this OpenAPI document.", "application/json"));
        at(paths, "/startup").set("get", health("Startup", "Whether the node has started."));
        at(paths, "/ready").set("get", health("Ready", "Whether the node can serve requests."));
        at(paths, "/alive").set("get", health("Alive", "Whether the node works. If not, restart it."));
        var components = document.putObject("components").putObject("schemas");
        schemas.forEach(components::set);
        return document;
    }

    private static ObjectNode at(ObjectNode paths, String path) {
        return paths.withObjectProperty(path);
    }

    private static ObjectNode plain(String name, String summary, String type) {
        var operation = JSON.objectNode().put("operationId", name).put("summary", summary);
        operation
                .putObject("responses")
                .putObject("200")
                .put("description", summary)
                .putObject("content")
                .putObject(type);
        return operation;
    }

    private static ObjectNode health(String name, String summary) {
        var operation = plain(name, summary, "text/plain");
        operation.withObjectProperty("responses").putObject("500").put("description", "No. The body has the reason.");
        return operation.put("x-aitta-needs", HttpGuard.RequiredPermission.NOTHING.name());
    }

    private ObjectNode operation(ApiRoute route) {
        var operation = JSON.objectNode()
                .put("operationId", route.name())
                .put("summary", route.summary())
                .put("x-aitta-needs", route.need().name());
        var parameters = operation.putArray("parameters");
        var responses = operation.putObject("responses");
        if (route.isForKey()) {
            describeKey(route.method(), operation, parameters, responses);
        } else {
            describeJson(route, operation, parameters, responses);
        }
        parameters.add(parameter(
                "query",
                ApiServer.TIMEOUT,
                JSON.objectNode()
                        .put("type", "integer")
                        .put("minimum", 1)
                        .put("maximum", ApiServer.MAX_TIMEOUT.toMillis())));
        error(responses, "default", "The request was rejected or has failed.");
        return operation;
    }

    private void describeJson(ApiRoute route, ObjectNode operation, ArrayNode parameters, ObjectNode responses) {
        for (String variable : route.variables()) {
            parameters.add(parameter("path", variable, schema(route.request().findFieldByName(variable))));
        }
        if (route.method() == ApiRoute.Method.GET) {
            others(route).forEach(field -> parameters.add(parameter("query", field.getName(), schema(field))));
        } else if (!others(route).isEmpty()) {
            operation.putObject("requestBody").set("content", json(body(route)));
        }
        responses.putObject("200").put("description", "Done.").set("content", json(reference(route.response())));
    }

    private void describeKey(ApiRoute.Method method, ObjectNode operation, ArrayNode parameters, ObjectNode responses) {
        parameters.add(parameter("path", "table", type("string")));
        parameters.add(parameter("path", "key", type("string"))
                .put("description", "Any bytes, percent-encoded. Slashes may be left as they are."));
        for (KeyCodec.Parameter known : KeyCodec.parameters(method)) {
            parameters.add(parameter(known.in(), known.name(), type("string")).put("description", known.description()));
        }
        if (method == ApiRoute.Method.GET) {
            var found = versioned(responses, "200", "The value.");
            found.putObject("content").putObject("application/octet-stream");
            header(found, KeyCodec.TTL_HEADER, "The remaining time to live. Absent if the key has none.");
            header(found, KeyCodec.LEASE_HEADER, "The lease with which the key will vanish. Absent if it has none.");
            versioned(responses, "304", "The key matches If-None-Match.");
        } else if (method == ApiRoute.Method.PUT) {
            operation.putObject("requestBody").putObject("content").putObject("application/octet-stream");
            versioned(responses, "204", "The value is stored.");
        } else {
            responses.putObject("204").put("description", "The key is deleted.");
        }
        error(responses, "404", method == ApiRoute.Method.PUT ? "No such table." : "No such key or table.");
        header(error(responses, "412", "The condition does not hold."), "ETag", "The version, if the key exists.");
        if (method != ApiRoute.Method.GET) {
            error(responses, "504", "The write may or may not have been applied.");
        }
    }

    private static ObjectNode versioned(ObjectNode responses, String status, String description) {
        var response = responses.putObject(status).put("description", description);
        header(response, "ETag", "The version of the key, in quotes.");
        return response;
    }

    private static void header(ObjectNode response, String name, String description) {
        response.withObjectProperty("headers")
                .putObject(name)
                .put("description", description)
                .set("schema", type("string"));
    }

    private ObjectNode error(ObjectNode responses, String status, String description) {
        var response = responses.putObject(status).put("description", description);
        response.set("content", json(reference(ApiError.getDescriptor())));
        return response;
    }

    private static List<FieldDescriptor> others(ApiRoute route) {
        return route.request().getFields().stream()
                .filter(field -> !route.variables().contains(field.getName()))
                .toList();
    }

    private static ObjectNode parameter(String in, String name, JsonNode schema) {
        var parameter = JSON.objectNode().put("name", name).put("in", in).put("required", in.equals("path"));
        parameter.set("schema", schema);
        return parameter;
    }

    private static ObjectNode json(JsonNode schema) {
        var content = JSON.objectNode();
        content.putObject("application/json").set("schema", schema);
        return content;
    }

    /** The request body. It has the fields that are not in the path. */
    private ObjectNode body(ApiRoute route) {
        var body = JSON.objectNode().put("type", "object").put("additionalProperties", false);
        var properties = body.putObject("properties");
        others(route).forEach(field -> properties.set(field.getName(), schema(field)));
        return body;
    }

    private JsonNode reference(Descriptor type) {
        if (!schemas.containsKey(type.getName())) {
            var schema = JSON.objectNode().put("type", "object");
            // Added before its fields, because a message can contain its own type.
            schemas.put(type.getName(), schema);
            var properties = schema.putObject("properties");
            var always = JSON.arrayNode();
            for (FieldDescriptor field : type.getFields()) {
                properties.set(field.getName(), schema(field));
                if (!field.hasPresence()) {
                    always.add(field.getName());
                }
            }
            if (!always.isEmpty()) {
                schema.set("required", always);
            }
        }
        return JSON.objectNode().put("$ref", SCHEMAS + type.getName());
    }

    private JsonNode reference(EnumDescriptor type) {
        if (!schemas.containsKey(type.getName())) {
            ArrayNode names = JSON.arrayNode();
            type.getValues().stream().map(EnumValueDescriptor::getName).forEach(names::add);
            var schema = JSON.objectNode().put("type", "string");
            schema.set("enum", names);
            schemas.put(type.getName(), schema);
        }
        return JSON.objectNode().put("$ref", SCHEMAS + type.getName());
    }

    private JsonNode schema(FieldDescriptor field) {
        if (field.isMapField()) {
            var map = JSON.objectNode().put("type", "object");
            map.set("additionalProperties", single(field.getMessageType().findFieldByName("value")));
            return map;
        }
        if (field.isRepeated()) {
            var array = JSON.objectNode().put("type", "array");
            array.set("items", single(field));
            return array;
        }
        return single(field);
    }

    private JsonNode single(FieldDescriptor field) {
        return switch (field.getType()) {
            case MESSAGE, GROUP -> reference(field.getMessageType());
            case ENUM -> reference(field.getEnumType());
            case BOOL -> type("boolean");
            case STRING -> type("string");
            case BYTES -> type("string").put("contentEncoding", "base64");
            case DOUBLE, FLOAT -> type("number");
            case UINT32, FIXED32 -> type("integer").put("minimum", 0).put("maximum", 0xffff_ffffL);
            case INT32, SINT32, SFIXED32 -> type("integer").put("format", "int32");
            case UINT64, FIXED64 -> type("string").put("format", "uint64").put("pattern", "^[0-9]+$");
            case INT64, SINT64, SFIXED64 ->
                type("string").put("format", "int64").put("pattern", "^-?[0-9]+$");
        };
    }

    private static ObjectNode type(String name) {
        return JSON.objectNode().put("type", name);
    }
}
