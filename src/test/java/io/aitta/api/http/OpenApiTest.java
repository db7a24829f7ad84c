package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import io.aitta.api.ApiException;
import io.aitta.proto.v1.ApiError;
import io.aitta.proto.v1.ErrorReason;
import java.net.http.HttpRequest;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Checks that the OpenAPI document matches the HTTP port that it describes. */
class OpenApiTest {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static OpenHttpServer server;
    private static List<ApiRoute> routes;
    private static JsonNode document;

    @BeforeAll
    static void open() throws Exception {
        ApiRoute.Calls calls = (method, request, call) ->
                CompletableFuture.failedFuture(ApiException.of(ErrorReason.NO_PRIMARY, method.getName()));
        routes = ApiRoute.all(calls);
        server = new OpenHttpServer(routes);
        document = JSON.readTree(server.get("/aitta/v1/openapi.json").body());
    }

    @AfterAll
    static void close() throws Exception {
        server.close();
    }

    @Test
    void theDocumentDescribesExactlyTheExistingRoutes() {
        Set<String> described = new HashSet<>();
        document.at("/paths")
                .fields()
                .forEachRemaining(path -> path.getValue()
                        .fieldNames()
                        .forEachRemaining(method -> described.add(method + " " + path.getKey())));
        var there = routes.stream()
                .map(route -> route.method().name().toLowerCase(Locale.ROOT) + " /aitta/v1" + route.path())
                .collect(Collectors.toSet());
        there.addAll(Set.of("get /aitta/v1/openapi.json", "get /startup", "get /ready", "get /alive"));
        assertThat(described).containsExactlyInAnyOrderElementsOf(there);
    }

    @Test
    void everyDescribedRouteIsServed() {
        document.at("/paths")
                .fields()
                .forEachRemaining(path -> path.getValue().fields().forEachRemaining(operation -> {
                    String filled = path.getKey().replaceAll("\\{[a-z_]+}", "7");
                    var response = server.send(server.request(filled)
                            .method(operation.getKey().toUpperCase(Locale.ROOT), HttpRequest.BodyPublishers.noBody()));
                    String name = operation.getValue().at("/operationId").textValue();
                    assertThat(response.statusCode()).as(filled).isNotIn(405, 415);
                    assertThat(response.body()).as(filled).doesNotContain("PATH_UNKNOWN");
                    if (response.body().contains("\"reason\":\"NO_PRIMARY\"")) {
                        assertThat(response.body()).as(filled).contains("\"message\":\"" + name + "\"");
                    }
                }));
    }

    @Test
    void parametersAndBodiesAreTheFieldsOfTheRequest() {
        for (ApiRoute route : jsonRoutes()) {
            var operation = document.at("/paths")
                    .path("/aitta/v1" + route.path())
                    .path(route.method().name().toLowerCase(Locale.ROOT));
            assertThat(operation.path("operationId").textValue()).isEqualTo(route.name());
            Set<String> said = new HashSet<>();
            operation
                    .path("parameters")
                    .forEach(parameter -> said.add(parameter.path("name").textValue()));
            assertThat(said.remove(ApiServer.TIMEOUT)).isTrue();
            operation
                    .at("/requestBody/content/application~1json/schema/properties")
                    .fieldNames()
                    .forEachRemaining(said::add);
            assertThat(said)
                    .as(route.name())
                    .containsExactlyInAnyOrderElementsOf(route.request().getFields().stream()
                            .map(FieldDescriptor::getName)
                            .toList());
        }
    }

    @Test
    void keysHaveRawBodiesAndConditionalHeaders() {
        var key = document.at("/paths").path("/aitta/v1/tables/{table}/keys/{key}");
        assertThat(key.at("/get/parameters").findValuesAsText("name"))
                .containsExactly(
                        "table",
                        "key",
                        "consistency",
                        "max_staleness_millis",
                        "snapshot",
                        "If-Match",
                        "If-None-Match",
                        "timeout_millis");
        assertThat(key.at("/put/parameters").findValuesAsText("name"))
                .containsExactly(
                        "table",
                        "key",
                        "ttl",
                        "lease",
                        "keep_lease",
                        "If-Match",
                        "If-None-Match",
                        "Idempotency-Key",
                        "timeout_millis");
        assertThat(names(key.at("/get/responses/200/content"))).containsExactly("application/octet-stream");
        assertThat(names(key.at("/put/requestBody/content"))).containsExactly("application/octet-stream");
        assertThat(names(key.at("/delete/responses"))).containsExactly("204", "404", "412", "504", "default");
    }

    /** The fields of a GET request are in the query string, which cannot hold lists or messages. */
    @Test
    void queriesHaveScalarFieldsOnly() {
        assertThat(jsonRoutes())
                .filteredOn(route -> route.method() == ApiRoute.Method.GET)
                .flatExtracting(route -> route.request().getFields())
                .noneMatch(field -> field.isRepeated() || field.getJavaType() == FieldDescriptor.JavaType.MESSAGE);
    }

    @Test
    void responseFieldsThatAreAlwaysPresentAreMarkedAsRequired() throws Exception {
        Set<Descriptor> seen = new HashSet<>();
        jsonRoutes().forEach(route -> collect(route.response(), seen));
        collect(ApiError.getDescriptor(), seen);
        for (Descriptor type : seen) {
            Message empty = DynamicMessage.getDefaultInstance(type);
            var printed = JSON.readTree(JsonFormat.printer()
                    .preservingProtoFieldNames()
                    .includingDefaultValueFields()
                    .print(empty));
            var schema = document.at("/components/schemas/" + type.getName());
            assertThat(names(printed))
                    .as(type.getName())
                    .containsExactlyInAnyOrderElementsOf(texts(schema.path("required")));
            assertThat(names(schema.path("properties")))
                    .as(type.getName())
                    .containsExactlyInAnyOrderElementsOf(type.getFields().stream()
                            .map(FieldDescriptor::getName)
                            .toList());
        }
    }

    @Test
    void everyReferenceResolves() {
        var references = document.findValuesAsText("$ref");
        assertThat(references).isNotEmpty();
        assertThat(new HashSet<>(references))
                .allMatch(reference -> !document.at(reference.substring(1)).isMissingNode());
    }

    private static List<ApiRoute> jsonRoutes() {
        return routes.stream().filter(route -> !route.isForKey()).toList();
    }

    private static void collect(Descriptor type, Set<Descriptor> seen) {
        if (seen.add(type)) {
            type.getFields().stream()
                    .filter(field -> field.getJavaType() == FieldDescriptor.JavaType.MESSAGE && !field.isMapField())
                    .forEach(field -> collect(field.getMessageType(), seen));
        }
    }

    private static List<String> names(JsonNode object) {
        var names = new ArrayList<String>();
        object.fieldNames().forEachRemaining(names::add);
        return names;
    }

    private static List<String> texts(JsonNode array) {
        var texts = new ArrayList<String>();
        array.forEach(text -> texts.add(text.textValue()));
        return texts;
    }
}
