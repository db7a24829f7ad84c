package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.client.transport.GrpcProxy.Received;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.FlushRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.KeyError;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.Session;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(30)
class AittaClientTest extends SingleNodeFixture {
    private static final Duration SHORT = Duration.ofMillis(800);
    private static final Duration LONG = Duration.ofSeconds(20);

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("default");

    @AfterEach
    void close() {
        client.close();
    }

    @Test
    void aValueThatWasSetIsReadUntilItIsDeleted() {
        long version = table.set(utf8("a"), utf8("1")).await();
        assertThat(table.get(utf8("a")).await()).contains(new VersionedValue(utf8("1"), version));
        assertThat(table.delete(utf8("a")).await()).isTrue();
        assertThat(table.delete(utf8("a")).await()).isFalse();
        assertThat(table.get(utf8("a")).await()).isEmpty();
    }

    @Test
    void aWriteWhoseResponseWasLostIsRetriedAndAppliedOnce() {
        restartVersions();
        proxy.loseNextResponse();
        long version = table.set(utf8("a"), utf8("1")).await();
        assertThat(sessions()).hasSize(2);
        assertThat(sessions().get(0).getSequence()).isEqualTo(sessions().get(1).getSequence());
        assertThat(sessions().get(0).getClientId()).isEqualTo(sessions().get(1).getClientId());
        assertThat(version).isEqualTo(version(1));
    }

    @Test
    void aNodeThatIsSilentDoesNotUseUpTheWholeDeadline() {
        restartVersions();
        proxy.hangNext();
        var withLongDeadline = client.table("default").withDeadline(Duration.ofSeconds(2));
        assertThat(withLongDeadline.set(utf8("a"), utf8("1")).await()).isEqualTo(version(1));
    }

    @Test
    void aDeadlineMayBeLongerThanALongOfNanoseconds() {
        var unlimited = table.withDeadline(ChronoUnit.FOREVER.getDuration());
        unlimited.set(utf8("a"), utf8("1")).await();
        assertThat(unlimited.get(utf8("a")).await().orElseThrow().utf8()).isEqualTo("1");
    }

    @Test
    void anInterruptThatArrivesWithTheResponseOfAnAdminCallCausesAnAittaException() {
        var interrupting = new ClientInterceptor() {
            @Override
            public <Q, R> ClientCall<Q, R> interceptCall(
                    MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
                return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
                    @Override
                    public void start(Listener<R> listener, Metadata headers) {
                        super.start(
                                new SimpleForwardingClientCallListener<>(listener) {
                                    @Override
                                    public void onMessage(R response) {
                                        Thread.currentThread().interrupt();
                                        super.onMessage(response);
                                    }
                                },
                                headers);
                    }
                };
            }
        };
        var admin = client.admin().withInterceptors(interrupting);
        var thrown = catchThrowable(() -> admin.listTables(ListTablesRequest.getDefaultInstance()));
        assertThat(Thread.interrupted()).as("the thread is still interrupted").isTrue();
        assertThat(thrown).isInstanceOf(AittaException.OutcomeUnknown.class);
    }

    @Test
    void everyWriteHasItsOwnSequenceNumberAndAcknowledgesEarlierOnes() {
        table.set(utf8("a"), utf8("1")).await();
        table.set(utf8("b"), utf8("2")).await();
        table.delete(utf8("a")).await();
        var sessions = proxy.received().stream().map(Received::session).toList();
        assertThat(sessions).extracting(Session::getSequence).containsExactly(1L, 2L, 3L);
        assertThat(sessions).extracting(Session::getAcknowledgedBelow).containsExactly(1L, 2L, 3L);
        assertThat(sessions).allMatch(session -> session.getClientId().size() == 16);
    }

    @Test
    void aWriteInFlightIsNotCountedAsAcknowledged() {
        hangOnSetsOf("a");
        var hanging = table.withDeadline(LONG).set(utf8("a"), utf8("1"));
        Eventually.holds(() -> assertThat(proxy.received()).isNotEmpty());
        table.set(utf8("b"), utf8("2")).await();
        assertThat(proxy.received(SetRequest.class))
                .filteredOn(
                        received -> ((SetRequest) received.request()).getKey().equals(utf8("b")))
                .isNotEmpty()
                .allMatch(received -> received.session().getAcknowledgedBelow() == 1);
        assertThat(hanging.toCompletableFuture()).isNotDone();
    }

    @Test
    void aSessionThatTheStoreHasForgottenIsReplacedWithoutTheCallerNoticing() {
        restartVersions();
        table.set(utf8("a"), utf8("1")).await();
        proxy.rejectNext(Status.Code.FAILED_PRECONDITION, "SESSION_EXPIRED", "the session is forgotten");
        assertThat(table.set(utf8("a"), utf8("2")).await()).isEqualTo(version(2));
        table.set(utf8("a"), utf8("3")).await();
        assertThat(sessions().stream().map(Session::getClientId).distinct()).hasSize(2);
        assertThat(sessions().get(2).getClientId()).isEqualTo(sessions().get(3).getClientId());
        assertThat(sessions()).allMatch(session -> session.getStartedMillis() > 0);
    }

    @Test
    void aWriteWithAnUnknownOutcomeIsNotMovedToANewSession() {
        proxy.loseNextResponse();
        proxy.rejectNext(Status.Code.FAILED_PRECONDITION, "SESSION_EXPIRED", "the session is forgotten");
        assertThatThrownBy(() -> table.set(utf8("a"), utf8("1")).await()).isInstanceOf(OutcomeUnknown.class);
        assertThat(sessions()).hasSize(2);
    }

    @Test
    void endpointsThatAreDownAreSkipped() throws Exception {
        String down = "127.0.0.1:" + freePort() + ",127.0.0.1:" + freePort();
        try (var other =
                AittaClient.builder().endpoints(down + "," + aitta.endpoint()).build()) {
            other.table("default").set(utf8("a"), utf8("1")).await();
            assertThat(other.table("default").get(utf8("a")).await()).isPresent();
        }
    }

    @Test
    void aRejectionHasItsReasonAndIsNotRetried() {
        var missing = client.table("nosuch");
        var rejection = catchThrowableOfType(
                Rejected.class, () -> missing.get(utf8("a")).await());
        assertThat(rejection.reason()).isEqualTo(ErrorReason.TABLE_NOT_FOUND);
        assertThat(rejection.kind()).isEqualTo(Rejected.Kind.NOT_FOUND);
        assertThat(rejection).hasMessageContaining("no table 'nosuch'");
        assertThat(proxy.received()).hasSize(1);
    }

    @Test
    void everyStatusOfARejectionHasItsKind() {
        var kinds = Map.of(
                Status.Code.INVALID_ARGUMENT, Rejected.Kind.BAD_INPUT,
                Status.Code.NOT_FOUND, Rejected.Kind.NOT_FOUND,
                Status.Code.FAILED_PRECONDITION, Rejected.Kind.PRECONDITION,
                Status.Code.RESOURCE_EXHAUSTED, Rejected.Kind.EXHAUSTED);
        kinds.forEach((code, kind) -> {
            proxy.rejectNext(code, "SOME_REASON", "no");
            assertThatThrownBy(() -> table.set(utf8("a"), utf8("1")).await())
                    .isInstanceOfSatisfying(
                            Rejected.class, e -> assertThat(e.kind()).isEqualTo(kind));
        });
    }

    @Test
    void transientUnavailabilityIsRetried() {
        restartVersions();
        proxy.rejectNext(Status.Code.UNAVAILABLE, "NO_QUORUM", "too few voters");
        proxy.rejectNext(Status.Code.RESOURCE_EXHAUSTED, "OVERLOADED", "the queue is full");
        assertThat(table.set(utf8("a"), utf8("1")).await()).isEqualTo(version(1));
        assertThat(sessions().stream().map(Session::getSequence).distinct()).containsExactly(1L);
    }

    @Test
    void aCallFailsAsUnavailableWhenNoTimeIsLeftForARetry() {
        rejectFromNowOn();
        assertThatThrownBy(
                        () -> table.withDeadline(LONG).set(utf8("a"), utf8("1")).await())
                .isInstanceOf(Unavailable.class)
                .hasMessageContaining("too few voters")
                .extracting("reason")
                .isEqualTo(ErrorReason.NO_QUORUM);
        assertThat(proxy.received(SetRequest.class)).hasSize(4);
    }

    /** After the fourth rejection, the client must wait until its deadline has passed, so the call fails. */
    private void rejectFromNowOn() {
        for (int i = 0; i < 100; i++) {
            var retryAfter = Duration.ofSeconds(i < 3 ? 0 : 60);
            proxy.rejectNext(Status.Code.UNAVAILABLE, "NO_QUORUM", "too few voters", retryAfter, Map.of());
        }
    }

    @Test
    void aWriteThatGetsNoResponseHasAnUnknownOutcome() {
        var hasty = client.table("default").withDeadline(SHORT);
        proxy.hangOn(request -> true);
        assertThatThrownBy(() -> hasty.set(utf8("a"), utf8("1")).await()).isInstanceOf(OutcomeUnknown.class);
        assertThatThrownBy(() -> hasty.get(utf8("a")).await()).as("a read").isInstanceOf(Unavailable.class);
    }

    @Test
    void aRejectionAfterALostResponseIsNotReportedAsNotApplied() {
        proxy.loseNextResponse();
        rejectFromNowOn();
        var withLongDeadline = client.table("default").withDeadline(LONG);
        assertThatThrownBy(() -> withLongDeadline.set(utf8("a"), utf8("1")).await())
                .isInstanceOf(OutcomeUnknown.class)
                .hasMessageContaining("too few voters");
    }

    @Test
    void aWriteFailsAsUnavailableIfNoNodeIsListening() throws Exception {
        try (var lonely = AittaClient.builder()
                .endpoints("127.0.0.1:" + freePort())
                .deadline(SHORT)
                .build()) {
            assertThatThrownBy(() ->
                            lonely.table("default").set(utf8("a"), utf8("1")).await())
                    .isInstanceOf(Unavailable.class)
                    .hasMessageContaining("Connection refused");
        }
    }

    @Test
    void creatingATableIsNotRetriedWhenItsOutcomeIsUnknown() {
        proxy.loseNextResponse();
        assertThatThrownBy(() -> client.admin()
                        .createTable(
                                CreateTableRequest.newBuilder().setName("t").build()))
                .isInstanceOf(OutcomeUnknown.class);
        assertThat(proxy.received(CreateTableRequest.class)).hasSize(1);
    }

    @Test
    void noCallIsRetriedWithoutARetryBudget() {
        proxy.rejectNext(Status.Code.UNAVAILABLE, "NO_QUORUM", "too few voters");
        try (var frugal = AittaClient.builder()
                .endpoints(proxy.endpoints())
                .retriesPerSecond(0)
                .build()) {
            assertThatThrownBy(() -> frugal.table("default").get(utf8("a")).await())
                    .isInstanceOf(Unavailable.class);
        }
        assertThat(proxy.received(GetRequest.class)).hasSize(1);
    }

    @Test
    void manyKeysComeBackInTheOrderAsked() {
        restartVersions();
        table.multiSet(List.of(Map.entry(utf8("a"), utf8("1")), Map.entry(utf8("b"), utf8("2"))))
                .await();
        var reads = table.multiGet(List.of(utf8("b"), utf8("x"), utf8("a"))).await();
        assertThat(reads)
                .containsExactly(
                        new ReadOutcome.Found(new VersionedValue(utf8("2"), version(2))),
                        new ReadOutcome.Missing(),
                        new ReadOutcome.Found(new VersionedValue(utf8("1"), version(1))));
        assertThat(table.multiGet(List.of()).await()).isEmpty();
        assertThat(table.multiSet(List.of()).await()).isEmpty();
    }

    @Test
    void onlyKeysThatCouldNotBeReadAreRequestedAgain() {
        restartVersions();
        table.set(utf8("b"), utf8("2")).await();
        proxy.failEntriesOfNext(KeyError.Kind.KIND_UNAVAILABLE, "NO_PRIMARY", 1);
        var reads = table.multiGet(List.of(utf8("a"), utf8("b"))).await();
        assertThat(reads.get(1)).isEqualTo(new ReadOutcome.Found(new VersionedValue(utf8("2"), version(1))));
        var requests = proxy.received(MultiGetRequest.class);
        assertThat(((MultiGetRequest) requests.get(1).request()).getKeysList()).containsExactly(utf8("b"));
    }

    @Test
    void anEntryThatIsRejectedDoesNotKeepTheOthersFromBeingWritten() {
        restartVersions();
        proxy.failEntriesOfNext(KeyError.Kind.KIND_REJECTED, "VALUE_TOO_LARGE", 0);
        var writes = table.multiSet(List.of(Map.entry(utf8("a"), utf8("1")), Map.entry(utf8("b"), utf8("2"))))
                .await();
        assertThat(writes.get(0))
                .isInstanceOfSatisfying(
                        WriteOutcome.Failed.class,
                        failed -> assertThat(failed.error())
                                .isInstanceOfSatisfying(
                                        Rejected.class,
                                        e -> assertThat(e.kind()).isEqualTo(Rejected.Kind.BAD_INPUT)));
        assertThat(writes.get(1)).isEqualTo(new WriteOutcome.Written(version(2)));
        assertThat(proxy.received(MultiSetRequest.class)).hasSize(1);
    }

    @Test
    void aRetryOfManyWritesKeepsItsSequenceAndAppliesEachWriteOnce() {
        restartVersions();
        proxy.failEntriesOfNext(KeyError.Kind.KIND_OUTCOME_UNKNOWN, "OUTCOME_UNKNOWN", 0);
        var writes = table.multiSet(List.of(Map.entry(utf8("a"), utf8("1")), Map.entry(utf8("b"), utf8("2"))))
                .await();
        assertThat(writes)
                .as("each written once")
                .containsExactly(new WriteOutcome.Written(version(1)), new WriteOutcome.Written(version(2)));
        var requests = proxy.received(MultiSetRequest.class);
        assertThat(requests).hasSize(2);
        assertThat(((MultiSetRequest) requests.get(0).request()).getEntriesList())
                .isEqualTo(((MultiSetRequest) requests.get(1).request()).getEntriesList());
        assertThat(requests.get(0).session().getSequence())
                .isEqualTo(requests.get(1).session().getSequence());
    }

    @Test
    void entriesWhoseSessionIsForgottenAreSentAloneInANewOne() {
        restartVersions();
        proxy.failEntriesOfNext(KeyError.Kind.KIND_REJECTED, "SESSION_EXPIRED", 0, 2);
        var entries = Stream.of("a", "b", "c")
                .map(key -> Map.entry(utf8(key), utf8("1")))
                .toList();
        assertThat(table.multiSet(entries).await())
                .containsExactly(
                        new WriteOutcome.Written(version(4)),
                        new WriteOutcome.Written(version(2)),
                        new WriteOutcome.Written(version(5)));
        var requests = proxy.received(MultiSetRequest.class);
        assertThat(((MultiSetRequest) requests.get(1).request()).getEntriesList())
                .extracting(KeyValue::getKey)
                .containsExactly(utf8("a"), utf8("c"));
        assertThat(requests.get(1).session().getClientId())
                .isNotEqualTo(requests.get(0).session().getClientId());
    }

    @Test
    void anEntryWithAnUnknownOutcomeIsNotMovedToANewSession() {
        proxy.failEntriesOfNext(KeyError.Kind.KIND_OUTCOME_UNKNOWN, "OUTCOME_UNKNOWN", 0);
        proxy.failEntriesOfNext(KeyError.Kind.KIND_REJECTED, "SESSION_EXPIRED", 0);
        var writes = table.multiSet(List.of(Map.entry(utf8("a"), utf8("1")))).await();
        assertThat(((WriteOutcome.Failed) writes.get(0)).error()).isInstanceOf(OutcomeUnknown.class);
        assertThat(proxy.received(MultiSetRequest.class)).hasSize(2);
    }

    /** The node of this test remembers three outcomes of a session. */
    @Test
    void aWriteWithoutAResponseDoesNotBlockLaterOnes() {
        hangOnSetsOf("a");
        proxy.stub(SetRequest.class, request -> {
            var session = request.getHeader().getSession();
            if (session.getSequence() - session.getAcknowledgedBelow() >= 3) {
                throw GrpcProxy.error(
                        Status.Code.RESOURCE_EXHAUSTED,
                        "SESSION_FULL",
                        "raise acknowledged_below",
                        Duration.ZERO,
                        Map.of());
            }
            return SetResponse.newBuilder().setApplied(true).setVersion(1).build();
        });
        var hanging = table.withDeadline(LONG).set(utf8("a"), utf8("1"));
        for (int i = 0; i < 10; i++) {
            assertThat(table.set(utf8("b"), utf8("1")).await()).isEqualTo(1);
        }
        assertThat(hanging).isNotDone();
        assertThat(sessions().stream().map(Session::getClientId).distinct()).hasSize(2);
    }

    /** One partition has forgotten the session and the others have not. The same request would fail for ever. */
    @Test
    void aSessionThatOnePartitionHasForgottenIsReplacedForLaterWrites() {
        long later = System.currentTimeMillis() + 30_000;
        proxy.rejectNext(
                Status.Code.UNKNOWN,
                "OUTCOME_UNKNOWN",
                "15 of 16 partitions are done",
                Duration.ZERO,
                Map.of("sessions_from_millis", Long.toString(later)));
        assertThatThrownBy(() -> table.flush().await()).isInstanceOf(OutcomeUnknown.class);
        assertThat(proxy.received(FlushRequest.class)).hasSize(1);
        table.flush().await();
        assertThat(proxy.received(FlushRequest.class).get(1).session().getStartedMillis())
                .isGreaterThanOrEqualTo(later);
    }

    @Test
    void anEntrysOutcomeStaysUnknownWhenLaterAttemptsAreRejected() {
        proxy.failEntriesOfNext(KeyError.Kind.KIND_OUTCOME_UNKNOWN, "OUTCOME_UNKNOWN", 0);
        for (int i = 0; i < 50; i++) {
            proxy.failEntriesOfNext(KeyError.Kind.KIND_UNAVAILABLE, "NO_QUORUM", 0);
        }
        var hasty = client.table("default").withDeadline(SHORT);
        var writes = hasty.multiSet(List.of(Map.entry(utf8("a"), utf8("1")))).await();
        assertThat(((WriteOutcome.Failed) writes.get(0)).error()).isInstanceOf(OutcomeUnknown.class);
    }

    @Test
    void tablesAreCreatedListedDescribedAndDropped() {
        var admin = aitta.client().admin();
        var made = admin.createTable(
                CreateTableRequest.newBuilder().setName("t").setPartitions(8).build());

        assertThat(made.getTable().getPartitions()).isEqualTo(8);
        assertThat(admin.listTables(ListTablesRequest.getDefaultInstance()).getTablesList())
                .extracting("name")
                .containsExactly("_meta", "default", "t");
        assertThat(admin.describeTable(
                                DescribeTableRequest.newBuilder().setName("t").build())
                        .getPartitionsList())
                .hasSize(8);
        assertThat(admin.listPartitions(ListPartitionsRequest.getDefaultInstance())
                        .getPartitionsList())
                .hasSize(1 + 1 + 8);
        assertThat(admin.listNodes(ListNodesRequest.getDefaultInstance()).getNodesList())
                .hasSize(1);
        admin.dropTable(DropTableRequest.newBuilder().setName("t").build());
        assertThat(admin.getTopology(GetTopologyRequest.getDefaultInstance()).getTablesList())
                .extracting("name")
                .containsExactly("_meta", "default");
    }

    @Test
    void closingFailsCallsInFlight() {
        hangOnSetsOf("a");
        var write = table.withDeadline(LONG).set(utf8("a"), utf8("1")).toCompletableFuture();
        Eventually.holds(() -> assertThat(proxy.received()).isNotEmpty());
        client.close();
        assertThatThrownBy(write::join)
                .isInstanceOf(CompletionException.class)
                .hasCauseInstanceOf(OutcomeUnknown.class);
        assertThatThrownBy(() -> table.get(utf8("a")).await())
                .isInstanceOf(Unavailable.class)
                .hasMessage("the client is closed");
    }

    @Test
    void aRejectionCarriesItsMetadata() {
        var metadata = Map.of("key_0", "a", "slot_0", "15495");
        proxy.rejectNext(
                Status.Code.INVALID_ARGUMENT,
                "CROSS_SLOT",
                "as before an upgrade is finalized",
                Duration.ZERO,
                metadata);
        var rejected =
                catchThrowableOfType(Rejected.class, () -> table.set("a", "1").await());
        assertThat(rejected.reason()).isEqualTo(ErrorReason.CROSS_SLOT);
        assertThat(rejected.metadata()).containsAllEntriesOf(metadata);
    }

    @Test
    void aNewSessionBeginsNoEarlierThanTheStoreRequires() {
        long later = System.currentTimeMillis() + 30_000;
        proxy.rejectNext(
                Status.Code.FAILED_PRECONDITION,
                "SESSION_EXPIRED",
                "the session is forgotten",
                Duration.ZERO,
                Map.of("sessions_from_millis", Long.toString(later)));
        table.set(utf8("a"), utf8("1")).await();
        assertThat(sessions().get(1).getStartedMillis()).isGreaterThanOrEqualTo(later);
    }

    @Test
    void anEndpointIsHostAndPort() {
        assertThat(Endpoint.parseList("a:1, [::1]:7400"))
                .containsExactly(new Endpoint("a", 1), new Endpoint("::1", 7400));
        assertThat(Endpoint.parse("shop_aitta_1:7400").host()).isEqualTo("shop_aitta_1");
        assertThat(new Endpoint("::1", 7400)).hasToString("[::1]:7400");
        for (String wrong : List.of("", "a", "a:", ":1", "a:0", "a:65536", "a:x", "::1:7400")) {
            assertThatThrownBy(() -> Endpoint.parse(wrong))
                    .as(wrong)
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("expected HOST:PORT");
        }
    }

    private void hangOnSetsOf(String key) {
        proxy.hangOn(
                request -> request instanceof SetRequest set && set.getKey().equals(utf8(key)));
    }

    private List<Session> sessions() {
        return proxy.received(SetRequest.class).stream().map(Received::session).toList();
    }

    private static int freePort() throws Exception {
        try (var socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
