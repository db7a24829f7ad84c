package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.CreateTableResponse;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListPartitionsResponse;
import io.aitta.proto.v1.Partition;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests how the HTTP API reads requests and writes responses, independent of what the routes do. */
class ApiServerTest {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static OpenHttpServer server;
    private static volatile HttpGuard.RequestedAction wanted;
    private static volatile long remainingMillis;

    @BeforeAll
    static void open() {
        server = new OpenHttpServer(
                (request, what) -> {
                    wanted = what;
                    return HttpGuard.Verdict.admitted("someone");
                },
                ApiRoute.of(AdminProto.getDescriptor().findServiceByName("Admin"), ApiServerTest::respond));
    }

    private static CompletionStage<? extends Message> respond(MethodDescriptor method, Message request, Call call) {
        return switch (method.getName()) {
            case "ListPartitions" -> {
                remainingMillis = TimeUnit.NANOSECONDS.toMillis(call.remainingNanos());
                var asked = ListPartitionsRequest.newBuilder().mergeFrom(request);
                yield CompletableFuture.completedFuture(ListPartitionsResponse.newBuilder()
                        .setEpoch(1L << 60)
                        .addPartitions(Partition.newBuilder()
                                .setTable(asked.getTable())
                                .setPartition(asked.getLive() ? 1 : 0))
                        .build());
            }
            case "DescribePartition" -> CompletableFuture.completedFuture(request);
            case "DrainNode" ->
                drained(DrainNodeRequest.newBuilder().mergeFrom(request).build());
            default -> CompletableFuture.completedFuture(CreateTableResponse.getDefaultInstance());
        };
    }

    @Test
    void anOverloadedNodeRejectsNewLeasesAndKeepsTheOldOnes() {
        var services = server.services(
                new LoopbackGuard("127.0.0.1"),
                ApiRoute.all((method, request, call) -> CompletableFuture.completedFuture(request)));
        for (int i = 0; i < services.admission().limits().inFlightRequests(); i++) {
            services.admission().enter(0);
        }
        var overloaded = server.open(0, services);
        var http = new KeyClient(overloaded.address(), "default");

        http.post("leases", "").assertError(429, "OVERLOADED");
        for (String path : List.of("leases/1/keep-alive", "leases/1/revoke", "leases/1/end", "locks/end")) {
            http.post(path, "").assertStatus(200);
        }
        assertThat(services.admission().requests())
                .isEqualTo(services.admission().limits().inFlightRequests());
        overloaded.close(Duration.ZERO).toCompletableFuture().join();
    }

    private static CompletableFuture<ChangeResponse> drained(DrainNodeRequest request) {
        return switch (request.getNode()) {
            case "busy" -> CompletableFuture.failedFuture(ApiException.of(ErrorReason.OVERLOADED, "not now"));
            case "broken" -> throw new IllegalStateException("a fault");
            default ->
                CompletableFuture.completedFuture(ChangeResponse.newBuilder()
                        .setEpoch(request.getNode().length())
                        .build());
        };
    }

    @AfterAll
    static void close() throws Exception {
        server.close();
    }

    @Test
    void responsesHaveAllFieldsUnderTheirProtoNames() {
        var reply = server.get("/aitta/v1/partitions?table=caf%C3%A9%20%26%20co&live=true");
        assertThat(reply.statusCode()).isEqualTo(200);
        assertThat(reply.headers().firstValue("Content-Type")).contains("application/json");
        assertThat(reply.headers().firstValue("Cache-Control")).contains("no-store");
        var json = json(reply);
        assertThat(json.at("/epoch").textValue()).isEqualTo("1152921504606846976");
        assertThat(json.at("/partitions/0/table").textValue()).isEqualTo("café & co");
        assertThat(json.at("/partitions/0/partition").intValue()).isEqualTo(1);
        assertThat(json.at("/partitions/0/replicas_wanted").intValue()).isZero();
        assertThat(json.at("/partitions/0/replicas")).isEmpty();
        assertThat(json.at("/partitions/0/state").textValue()).isEqualTo("PARTITION_STATE_UNSPECIFIED");
    }

    @Test
    void aPathNamesTheCoordinatorByWordOrNumber() {
        var byWord = json(server.get("/aitta/v1/partitions/coordinator/coordinator"));

        assertThat(byWord.at("/table").textValue()).isEqualTo("coordinator");
        assertThat(byWord).isEqualTo(json(server.get("/aitta/v1/partitions/coordinator/256")));
    }

    @Test
    void aPathVariableMayBeAnyText() {
        assertThat(json(server.post("/aitta/v1/nodes/a%2Fb%25c/drain", "{}"))
                        .at("/epoch")
                        .textValue())
                .isEqualTo("5");
        assertThat(json(server.send(
                                server.request("/aitta/v1/nodes/n1/drain").POST(HttpRequest.BodyPublishers.noBody())))
                        .at("/epoch")
                        .textValue())
                .as("a command without a body")
                .isEqualTo("2");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "/partitions?tabel=x | tabel | there is no field 'tabel' here; the fields are: table, live",
                "/partitions?live=perhaps | live | live: Invalid bool value",
                "/partitions?table=a&table=b | table | table is given twice",
                "/partitions?timeout_millis=0 | timeout_millis | given once, as 1 to 60000 milliseconds",
                "/partitions?timeout_millis=99999 | timeout_millis | given once, as 1 to 60000 milliseconds",
                "/partitions?timeout_millis=1&timeout_millis=2 | timeout_millis | given once",
            })
    void anInvalidQueryGetsAnErrorThatNamesTheField(String path, String field, String message) {
        rejected(server.get("/aitta/v1" + path), 400, "INVALID_ARGUMENT", field, message);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "/nodes/n1/drain | {'replace':'n2'} | replace | the fields are: replacement",
                "/nodes/n1/drain | {'replacement':['n2']} | replacement | replacement: this is one value",
                "/tables | {'name':'t','options':{'max_value_bytes':{}}} | options | options:",
                "/tables | {'name':'t','options':7} | options | options:",
                "/nodes/n1/drain | {'node':'n2'} | node | the path already contains node",
                "/nodes/n1/drain?force=true | {} | force | takes its fields from a JSON body",
                "/tables | {'name':'t','partitions':'many'} | partitions | partitions: Not an uint32 value",
                "/tables | {'name':'t','partitions':-1} | partitions | partitions: Out of range uint32 value",
                "/tables | {'name':'t','options':{'ttl':1}} | options | options: Cannot find field: ttl",
                "/tables | {'name':'a','name':'b'} | '' | Duplicate field 'name'",
                "/tables | {'name':'a' | '' | not valid JSON for this request",
                "/tables | {} {} | '' | not valid JSON for this request",
                "/tables | [1] | '' | it must be an object",
            })
    void anInvalidAdminCommandGetsAnErrorThatNamesTheField(String path, String body, String field, String message) {
        rejected(
                server.post("/aitta/v1" + path, body.replace('\'', '"')),
                400,
                "INVALID_ARGUMENT",
                field.replace("'", ""),
                message);
    }

    @Test
    void anUnknownPathOrMethodGetsAnErrorWithTheValidOnes() {
        rejected(server.get("/aitta/v1/node"), 404, "NOT_FOUND", "", "/aitta/v1/openapi.json describes all");
        rejected(server.get("/aitta/v1"), 404, "NOT_FOUND", "", "nothing at this path");
        rejected(server.get("/aitta/v1/nodes/n1/drain"), 405, "UNIMPLEMENTED", "", "accepts POST, not GET");
        rejected(server.post("/aitta/v1/partitions", "{}"), 405, "UNIMPLEMENTED", "", "accepts GET, not POST");
    }

    @Test
    void aBodyMustBeJsonAndWithinTheSizeLimit() {
        var form = server.request("/aitta/v1/tables")
                .header("Content-Type", "application/x-www-form-urlencoded")
                .POST(HttpRequest.BodyPublishers.ofString("name=t"));
        rejected(server.send(form), 415, "INVALID_ARGUMENT", "", "Content-Type: application/json");
        String large = "{\"name\":\"" + "x".repeat(70_000) + "\"}";
        rejected(server.post("/aitta/v1/tables", large), 413, "INVALID_ARGUMENT", "", "larger than 65536 bytes");
        var chunked = server.request("/aitta/v1/tables")
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.fromPublisher(HttpRequest.BodyPublishers.ofString(large)));
        rejected(server.send(chunked), 413, "INVALID_ARGUMENT", "", "larger than 65536 bytes");
    }

    @Test
    void aServiceErrorKeepsItsMessageAndAnInternalOneHidesIt() {
        var busy = server.post("/aitta/v1/nodes/busy/drain", "{}");
        rejected(busy, 429, "RESOURCE_EXHAUSTED", "", "not now");
        assertThat(json(busy).at("/reason").textValue()).isEqualTo("OVERLOADED");
        assertThat(json(busy).at("/retry_millis").intValue()).isEqualTo(50);
        assertThat(busy.headers().firstValue("Retry-After")).contains("1");
        rejected(server.post("/aitta/v1/nodes/broken/drain", "{}"), 500, "INTERNAL", "", "its log tells why");
    }

    @Test
    void theCallerSetsTheTimeout() {
        server.get("/aitta/v1/partitions");
        assertThat(remainingMillis).isBetween(3_000L, 5_000L);
        server.get("/aitta/v1/partitions?timeout_millis=30000");
        assertThat(remainingMillis).isBetween(25_000L, 30_000L);
    }

    @Test
    void theGuardGetsTheActionAndItsKind() {
        server.get("/aitta/v1/partitions?table=orders");
        assertThat(wanted.need() + " " + wanted.action()).isEqualTo("READ ListPartitions");
        server.post("/aitta/v1/nodes/n1/drain", "{}");
        assertThat(wanted.need() + " " + wanted.action()).isEqualTo("CHANGE DrainNode");
    }

    @Test
    void adminCommandsFromPagesOfOtherSitesAreRejected() {
        var drain = server.request("/aitta/v1/nodes/n1/drain").POST(HttpRequest.BodyPublishers.noBody());
        rejected(
                server.send(drain.copy().header("Origin", "http://evil.example")),
                403,
                "PERMISSION_DENIED",
                "",
                "pages of other sites");
        assertThat(server.send(drain.copy().header("Origin", "http://127.0.0.1:" + server.port()))
                        .statusCode())
                .isEqualTo(200);
    }

    private static void rejected(HttpResponse<String> response, int status, String code, String field, String message) {
        assertThat(response.statusCode()).as(response.body()).isEqualTo(status);
        var error = json(response);
        assertThat(error.at("/code").textValue()).isEqualTo(code);
        assertThat(error.at("/field").textValue()).isEqualTo(field);
        assertThat(error.at("/message").textValue()).contains(message);
    }

    private static JsonNode json(HttpResponse<String> response) {
        try {
            return JSON.readTree(response.body());
        } catch (java.io.IOException e) {
            throw new AssertionError(response.body(), e);
        }
    }
}
