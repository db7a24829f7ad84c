package io.aitta.api.keys;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.client.AittaTable;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.Acknowledgement;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.FlushRequest;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.KeyDelete;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.LoadMode;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Session;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.testkit.AittaExtension;
import io.aitta.tools.transfer.load.LoadTarget;
import io.aitta.tools.transfer.load.TableLoader;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Plain stubs repeat writes with their request ids at a real node. */
class IdempotencyKeyTest {
    private static final String ANN = Tokens.create();
    private static final String BOB = Tokens.create();
    private static final Path TOKENS = tokenFile();

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess()
            .set("aitta.security.token-file", TOKENS)
            .clientSettings(client -> client.token(ANN));

    private static ManagedChannel channel;

    private static Path tokenFile() {
        try {
            return Files.write(
                    Files.createTempFile("aitta-ids", null),
                    List.of(
                            TokenFile.line("ann", ANN, Grant.parse("admin")),
                            TokenFile.line("bob", BOB, Grant.parse("admin"))));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @BeforeAll
    static void connect() {
        channel = Grpc.newChannelBuilderForAddress(
                        aitta.endpoint().host(), aitta.endpoint().port(), InsecureChannelCredentials.create())
                .build();
    }

    @AfterAll
    static void close() throws IOException, InterruptedException {
        channel.shutdownNow().awaitTermination(20, TimeUnit.SECONDS);
        Files.delete(TOKENS);
    }

    @Test
    void aRetryGetsTheFirstOutcomeAlsoIfItAsksForFast() {
        var table = table(1);
        var request = increment(table, "id", "n", 5).toBuilder();
        request.getHeaderBuilder().setAcknowledgement(Acknowledgement.ACKNOWLEDGEMENT_FAST);
        var first = kv(ANN).increment(request.build());
        table.increment("n", 1).await();
        var retry = kv(ANN).increment(request.build());

        assertThat(List.of(first.getValue(), retry.getValue())).containsOnly(5L);
        assertThat(retry.getVersion()).isEqualTo(first.getVersion());
        assertThat(valueOf(table, "n")).isEqualTo("6");
    }

    @Test
    void anIdIsRejectedForAnotherRequestAndIfItIsTooLong() {
        var table = table(1);
        kv(ANN).increment(increment(table, "id", "n", 5));

        assertThatThrownBy(() -> kv(ANN).increment(increment(table, "id", "n", 6)))
                .hasMessageContaining("FAILED_PRECONDITION: the request id was used for another request");
        assertThatThrownBy(() -> kv(ANN).increment(increment(table, "x".repeat(129), "n", 6)))
                .hasMessageContaining("INVALID_ARGUMENT: a request id has at most 128 bytes");
        assertThat(valueOf(table, "n")).isEqualTo("5");
    }

    @Test
    void aRejectionIsFinalInOnePartitionAndAtTheCoordinator() {
        var table = table(4);
        var session = Session.newBuilder()
                .setClientId(copyFromUtf8("0123456789abcdef"))
                .setStartedMillis(aitta.client().clusterTime().await().toEpochMilli());
        var requests = new ArrayList<TransactionRequest>();
        for (var keys : List.of(List.of("n"), List.of("a", "b", "c", "n"))) {
            var request = incrementAll(table, "id", keys);
            var inSession = RequestHeader.newBuilder().setSession(session.setSequence(keys.size()));
            requests.addAll(
                    List.of(request, request.toBuilder().setHeader(inSession).build()));
        }
        for (String value : List.of("no number", "100")) {
            table.set("n", value).await();
            for (var request : requests) {
                assertThatThrownBy(() -> retried(() -> retrying(ANN).transaction(request)))
                        .hasMessageContainingAll("FAILED_PRECONDITION", "no number");
            }
        }
        assertThat(valueOf(table, "n")).isEqualTo("100");
        assertThat(table.exists("a").await()).isFalse();
    }

    @Test
    void aRetryByGrpcIsNotRejectedIfAnEarlierAttemptMayHaveBeenApplied() {
        var table = table(1);
        var request = increment(table, "id", "n", 1);
        kv(ANN).increment(request);

        assertThatThrownBy(() -> retrying("revoked").increment(request))
                .hasMessageContainingAll("UNKNOWN: an earlier", "UNKNOWN_TOKEN");
        assertThatThrownBy(() -> kv("revoked").increment(request)).hasMessageStartingWith("UNAUTHENTICATED");
        assertThatThrownBy(() -> retrying(ANN).increment(increment(table, "", "n", 1)))
                .hasMessageContainingAll("UNKNOWN", "without a request id");
        assertThat(retrying(ANN)
                        .execute(command(table, "", "STRLEN", "n"))
                        .getReply()
                        .getInteger())
                .isEqualTo(1);
        assertThat(retrying(ANN).increment(request).getValue()).isEqualTo(1);
        assertThat(valueOf(table, "n")).isEqualTo("1");
    }

    @Test
    void aRetriedRemovalByHashTagLeavesNewerKeysAlone() {
        var table = table(4);
        var session = Session.newBuilder()
                .setClientId(copyFromUtf8("0123456789abcdef"))
                .setSequence(1)
                .setStartedMillis(aitta.client().clusterTime().await().toEpochMilli());
        for (var header : List.of(
                header("id"), RequestHeader.newBuilder().setSession(session).build())) {
            var request = DeleteRangeRequest.newBuilder()
                    .setHeader(header)
                    .setTable(table.name())
                    .setRange(KeyRange.newBuilder().setTag(copyFromUtf8("t")))
                    .build();
            table.execute("MSET", "a", "0", "b", "0", "c", "0", "old{t}", "0", "again{t}", "0")
                    .await();
            kv(ANN).deleteRange(request);
            assertThat(table.execute("EXISTS", "old{t}", "again{t}", "new{t}")
                            .await()
                            .getInteger())
                    .isZero();
            table.execute("MSET", "again{t}", "1", "new{t}", "1").await();
            kv(ANN).deleteRange(request);

            assertThat(table.execute("EXISTS", "again{t}", "new{t}").await().getInteger())
                    .isEqualTo(2);
        }
    }

    @Test
    void eachUserHasIdsOfItsOwn() {
        var table = table(1);
        kv(ANN).increment(increment(table, "id", "n", 5));

        assertThat(kv(BOB).increment(increment(table, "id", "n", 5)).getValue()).isEqualTo(10);
    }

    @Test
    void aRetriedBatchLeavesNewerWritesAlone() {
        var table = table(4);
        var set = MultiSetRequest.newBuilder().setHeader(header("set")).setTable(table.name());
        var delete = MultiDeleteRequest.newBuilder().setHeader(header("delete")).setTable(table.name());
        for (String key : List.of("a", "b", "c", "a")) {
            set.addEntries(KeyValue.newBuilder().setKey(copyFromUtf8(key)).setValue(copyFromUtf8("old")));
            delete.addKeys(copyFromUtf8(key));
        }
        var written = kv(ANN).multiSet(set.build()).getWritesList();
        var deleted = kv(ANN).multiDelete(delete.build()).getDeletesList();
        table.set("a", "new").await();

        assertThat(deleted).extracting(KeyDelete::getExisted).containsExactly(true, true, true, false);
        assertThat(kv(ANN).multiSet(set.build()).getWritesList()).isEqualTo(written);
        assertThat(kv(ANN).multiDelete(delete.build()).getDeletesList()).isEqualTo(deleted);
        assertThat(valueOf(table, "a")).isEqualTo("new");
        assertThat(table.exists("b").await()).isFalse();
    }

    @Test
    void aFlushRemovesAllKeysButNoIds() {
        var table = table(1);
        var keys = IntStream.range(0, 600).mapToObj(i -> "k" + i).toList();
        keys.stream().map(key -> table.set(key, "v")).toList().forEach(write -> write.await());
        table.execute("HSET", "hash", "field", "x".repeat(5_000)).await();
        kv(ANN).increment(increment(table, "id", "n", 5));
        table.flush().await();

        assertThat(kv(ANN).increment(increment(table, "id", "n", 5)).getValue()).isEqualTo(5);
        assertThat(table.count(io.aitta.client.KeyRange.all()).await().keys()).isZero();
        table.execute("HSET", "hash", "other", "x".repeat(5_000)).await();
        assertThat(table.execute("HKEYS", "hash").await().getElementsCount()).isEqualTo(1);
    }

    @Test
    void idsOfAllKindsOfWritesSurviveASplitAndAMerge() {
        var table = table(1);
        var flush = FlushRequest.newBuilder().setHeader(header("flush")).setTable(table.name());
        var range = DeleteRangeRequest.newBuilder()
                .setHeader(header("range"))
                .setTable(table.name())
                .setRange(KeyRange.newBuilder().setPrefix(copyFromUtf8("k")));
        var keys = IntStream.range(0, 20).mapToObj(i -> "k" + i).toList();
        Runnable writeAll = () -> {
            retried(() -> kv(ANN).flush(flush.build()));
            retried(() -> kv(ANN).deleteRange(range.build()));
            keys.forEach(key -> retried(() -> kv(ANN).increment(increment(table, "id", key, 1))));
            retried(() -> kv(ANN).transaction(incrementAll(table, "across", keys)));
            retried(() -> kv(ANN).execute(command(table, "push", "RPUSH", "list", "item")));
            retried(() ->
                    kv(ANN).execute(command(table, "script", "EVAL", "return redis.call('incr', 'undeclared')", "0")));
        };
        writeAll.run();
        table.set("kept", "v").await();

        aitta.client()
                .admin()
                .splitTable(SplitTableRequest.newBuilder()
                        .setName(table.name())
                        .setPartitions(4)
                        .build());
        Await.until("the table has split", () -> describe(table).getPartitions() == 4);
        writeAll.run();
        retried(() -> kv(ANN).transaction(incrementAll(table, "by the coordinator", keys)));
        retried(() -> kv(ANN).transaction(incrementAll(table, "by the coordinator", keys)));
        merge(table);
        writeAll.run();
        retried(() -> kv(ANN).transaction(incrementAll(table, "by the coordinator", keys)));

        assertThat(keys).allMatch(key -> valueOf(table, key).equals("3"));
        assertThat(table.execute("LLEN", "list").await().getInteger()).isEqualTo(1);
        assertThat(valueOf(table, "undeclared")).isEqualTo("1");
        assertThat(valueOf(table, "kept")).isEqualTo("v");
    }

    @Test
    void anIdempotencyKeyIsARequestId() throws Exception {
        var table = table(1);
        kv(ANN).transaction(incrementAll(table, "same", List.of("n")));
        String body = "{\"then_operations\":[{\"increment\":{\"key\":\"bg==\",\"amount\":1}}]}";

        assertThat(http(table, "POST", "transaction", "\"same\"", body)).isEqualTo(200);
        assertThat(valueOf(table, "n")).isEqualTo("1");
        assertThat(http(table, "PUT", "keys/k", "put", "old")).isEqualTo(204);
        table.set("k", "new").await();
        assertThat(http(table, "PUT", "keys/k", "put", "old")).isEqualTo(204);
        assertThat(http(table, "PUT", "keys/k", "put", "other")).isEqualTo(409);
        assertThat(http(table, "PUT", "keys/k", "\"\"", "other")).isEqualTo(400);
        assertThat(valueOf(table, "k")).isEqualTo("new");

        table.set("n", "no number").await();
        assertThat(http(table, "POST", "transaction", "rejected", body)).isEqualTo(409);
        table.set("n", "5").await();
        assertThat(http(table, "POST", "transaction", "rejected", body)).isEqualTo(409);
        assertThat(http(table, "POST", "split", "admin", "{\"partitions\":2}")).isEqualTo(400);
    }

    private static int http(AittaTable table, String method, String path, String id, String body) throws Exception {
        var uri = URI.create(
                "http://127.0.0.1:" + aitta.httpAddress().getPort() + "/aitta/v1/tables/" + table.name() + "/" + path);
        var request = HttpRequest.newBuilder(uri)
                .version(HttpClient.Version.HTTP_1_1)
                .header("Authorization", "Bearer " + ANN)
                .header("Content-Type", "application/json")
                .header("Idempotency-Key", id)
                .method(method, HttpRequest.BodyPublishers.ofString(body));
        return HttpClient.newHttpClient()
                .send(request.build(), HttpResponse.BodyHandlers.discarding())
                .statusCode();
    }

    /** As the service config does. */
    private static void retried(Supplier<?> write) {
        Await.until("the write succeeds", () -> {
            try {
                return write.get() != null;
            } catch (StatusRuntimeException error) {
                assertThat(error.getStatus().getCode()).as(error.getMessage()).isEqualTo(Status.Code.UNAVAILABLE);
                return false;
            }
        });
    }

    private static void merge(AittaTable table) {
        var request = BeginLoadRequest.newBuilder()
                .setTable(table.name())
                .setMode(LoadMode.LOAD_MODE_MERGE)
                .setReplacesEpoch(describe(table).getCreatedEpoch())
                .setDescription("merge")
                .setSource(TableLoader.MERGE_SOURCE)
                .build();
        var loader =
                TableLoader.begin(LoadTarget.of(aitta.client()), request, new TableLoader.Listener() {}, () -> false);
        loader.merge();
        loader.finish(List.of());
    }

    private static Table describe(AittaTable table) {
        var request = DescribeTableRequest.newBuilder().setName(table.name()).build();
        return aitta.client().admin().describeTable(request).getTable();
    }

    /** A table whose partitions all have a primary. */
    private static AittaTable table(int partitions) {
        var table = aitta.createTable(partitions);
        table.flush().await();
        return table;
    }

    private static KvGrpc.KvBlockingStub kv(String token) {
        var headers = new Metadata();
        headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + token);
        return KvGrpc.newBlockingStub(channel)
                .withDeadlineAfter(60, TimeUnit.SECONDS)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    /** Sends each call as gRPC sends its own retries. */
    private static KvGrpc.KvBlockingStub retrying(String token) {
        var headers = new Metadata();
        headers.put(Metadata.Key.of("grpc-previous-rpc-attempts", Metadata.ASCII_STRING_MARSHALLER), "1");
        return kv(token).withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    private static RequestHeader header(String id) {
        return RequestHeader.newBuilder().setRequestId(id).build();
    }

    private static IncrementRequest increment(AittaTable table, String id, String key, long amount) {
        return IncrementRequest.newBuilder()
                .setHeader(header(id))
                .setTable(table.name())
                .setKey(copyFromUtf8(key))
                .setAmount(amount)
                .build();
    }

    private static TransactionRequest incrementAll(AittaTable table, String id, List<String> keys) {
        var request = TransactionRequest.newBuilder().setHeader(header(id)).setTable(table.name());
        keys.forEach(key -> request.addThenOperations(TransactionOperation.newBuilder()
                .setIncrement(TransactionOperation.Increment.newBuilder()
                        .setKey(copyFromUtf8(key))
                        .setAmount(1))));
        return request.build();
    }

    private static ExecuteRequest command(AittaTable table, String id, String... arguments) {
        var request = ExecuteRequest.newBuilder().setHeader(header(id)).setTable(table.name());
        List.of(arguments).forEach(argument -> request.addArguments(copyFromUtf8(argument)));
        return request.build();
    }

    private static String valueOf(AittaTable table, String key) {
        return table.get(key).await().orElseThrow().utf8();
    }
}
