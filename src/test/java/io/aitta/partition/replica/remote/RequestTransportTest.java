package io.aitta.partition.replica.remote;

import static io.aitta.partition.replica.FakeStore.gets;
import static io.aitta.partition.replica.FakeStore.got;
import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.binlog.ChangeLog;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.transport.FakeTransport;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import org.junit.jupiter.api.Test;

class RequestTransportTest {
    private static final PartitionId P = new PartitionId("t", 3, 1);
    private static final byte[] A = {1, 2, 3};
    private static final byte[] B = {};
    private static final SessionStamp STAMP =
            SessionStamp.newBuilder().setSequence(2).build();
    private static final Replica.Response VALUES =
            new Replica.ReadValues(4, 12, true, List.of(got("a", 5), GetOutcome.getDefaultInstance()));
    private static final Replica.Response WRITTEN = new Replica.Written(5, 300, List.of(A, B), null);

    private final Map<NodeId, End> ends = new HashMap<>();
    private final End one = new End(N1, 1, 0);
    private final End two = new End(N2, 2, 0);

    private final class End {
        final FakeTransport network;
        final RequestTransport transport;
        final Queue<Replica.Request> requests = new ArrayDeque<>();
        final Queue<Replica.Response> responses = new ArrayDeque<>();

        End(NodeId id, long process, long nanos) {
            network = new FakeTransport(id, process);
            network.network = (to, message) -> ends.get(to).network.receive(id, message);
            transport = new RequestTransport(
                    network, new LocalReplicas(), new NodeClock(() -> 1, () -> nanos), (partition, request) -> {
                        assertThat(partition).isEqualTo(P);
                        requests.add((Replica.Request) request);
                    });
            transport.start(responses::add, node -> {});
            ends.put(id, this);
        }

        Replica.Request send(End to, Replica.Request request) {
            transport.of(P, to.network.self()).tell(request);
            return to.requests.poll();
        }
    }

    @Test
    void everyKindOfRequestArrivesUnchanged() {
        arrives(new Replica.Write(Long.MAX_VALUE, null, true, -5, 9, null, 3, List.of(A, B)));
        arrives(new Replica.Write(1, STAMP, false, -5, 9, null, 3, List.of(A)));
        arrives(new Replica.Write(1, STAMP, false, -5, 9, null, 3, List.of(A, B), List.of(-1, 6), List.of(7L, 90L)));
        for (var level : List.of(
                ReadLevel.STRONG,
                ReadLevel.LEASE,
                ReadLevel.EVENTUAL,
                new ReadLevel.Eventual(250),
                new ReadLevel.Session(0),
                new ReadLevel.Live(4))) {
            arrives(new Replica.Read(level, 0, -1, null, 9, 1, new Query.Keys(gets("a", ""))));
        }
        var span = new KeySpan(utf8("a"), ByteString.EMPTY);
        for (var query : List.of(
                ScanQuery.of(Selection.of(span).inKeyOrder(), ScanQuery.Content.EVERYTHING, 7, 8)
                        .withAfter(utf8("b"))
                        .withSnapshot("n1/9"),
                ScanQuery.of(new Selection(span, new SlotRange(64, 127), false), ScanQuery.Content.VALUES, 7, 8)
                        .withTag(utf8(""))
                        .withRelaxed(true),
                new Query.Changes(Query.Changes.INDEX_ONLY, span, 6, true),
                ScanQuery.of(Selection.fromRandomKeyOf(7), ScanQuery.Content.KEYS, 1, 1),
                ScanQuery.of(Selection.of(span), ScanQuery.Content.KEYS, 1, 1).withKeep(ScanQuery.Keep.NEVER),
                ScanQuery.of(Selection.of(span), ScanQuery.Content.KEYS, 1, 1).withKeep(ScanQuery.Keep.UNLESS_FULL),
                new Query.Count(Selection.of(span)),
                new Query.Count(Selection.of(span).sizingElements()),
                new Query.Count(new Selection(span, SlotRange.ALL, Selection.Mode.DESCENDING)),
                new Query.Count(new Selection(span, SlotRange.ALL, Selection.Mode.COUNTING)),
                new Query.Count(new Selection(span, SlotRange.ALL, Selection.Mode.LEASES)),
                new Query.Release("n1/3"))) {
            arrives(new Replica.Read(ReadLevel.STRONG, 0, 0, null, 1, 2, query));
        }
    }

    @Test
    void everyKindOfResponseArrivesUnchanged() {
        returns(WRITTEN);
        returns(new Replica.Written(9, 1, List.of(A), new WriteStages(1, 20, 300, 4)));
        var slow = new WriteStages.SlowWrite("script 1a", ByteString.copyFromUtf8("k"), 7, 8);
        returns(new Replica.Written(9, 1, List.of(A), new WriteStages(1, 0, 20, 300, 4, slow), Map.of(0, 7L)));
        returns(VALUES);
        returns(new Replica.Notice(new PartitionId("cold", 2, 3), Integer.MAX_VALUE));
        var rejection = new Rejection(RejectionCause.STORE_UNREADABLE, "why");
        for (var reply : List.of(rejection, new WriteReply.Unknown(""))) {
            returns(new Replica.Settled(4, reply));
        }
        var changed = new ChangeLog.Changed(
                4,
                StoredChanges.newBuilder()
                        .addChanges(Change.newBuilder().setKey(utf8("k")))
                        .build());
        var rows = List.of(
                new ReplicaStore.Row(utf8("k"), new Value(A, 1, 2)),
                new ReplicaStore.Row(
                        utf8("h"), ByteString.EMPTY, new Value(B, 3, Long.MAX_VALUE, 4, ValueType.VALUE_TYPE_HASH)));
        for (BulkReply reply : List.of(
                rejection,
                new ScanReply.Page(new ReplicaStore.Page(rows, utf8("")), "n2/7", 6, 7, 8, new SlotRange(64, 127), 9),
                new ScanReply.Page(new ReplicaStore.Page(List.of(), null, 4, 5), "", 6, 7, 8, SlotRange.ALL),
                new ChangesReply.Page(new ChangeLog.Changes(List.of(changed), 5), 6, 7, 8, new SlotRange(64, 127)),
                new ChangesReply.RetainedRange(0, 2, SlotRange.ALL),
                new CountReply.Counted(new ReplicaStore.Estimate(1, 2, 4, 5, true), 3))) {
            returns(new Replica.ReadResult(1, 2, reply));
        }
    }

    @Test
    void theEncodingIsStable() {
        var write = new Replica.Write(1, STAMP, true, 3, 9, null, 4, List.of(A));

        assertThat(hex(RequestCodec.encode(write, 5).build())).isEqualTo("2001280430083804420b0a02100210011a03010203");
        assertThat(hex(ResponseCodec.encode(WRITTEN).build())).isEqualTo("120c08ac02120301020312002005");
    }

    /** The clocks of two nodes may differ by years. */
    @Test
    void timesAreSentAsDifferences() {
        var arrived = one.send(new End(N3, 3, 1_000), new Replica.Write(1, null, false, -5, 70, null, 0, List.of(A)));

        assertThat(arrived.sinceNanos()).isEqualTo(995);
        assertThat(arrived.deadlineNanos()).isEqualTo(1_070);
    }

    @Test
    void theResponseToAForwardedRequestGoesToItsOrigin() {
        var forwarded = one.send(two, read());

        two.send(new End(N3, 3, 0), forwarded).replyTo().tell(VALUES);
        two.send(one, forwarded).replyTo().tell(VALUES);

        assertThat(one.responses).containsExactly(VALUES, VALUES);
        assertThat(two.responses).isEmpty();
    }

    @Test
    void aNodeThatHasRestartedIgnoresTheResponsesForItsPredecessor() {
        var request = one.send(two, read());
        var restarted = new End(N1, 99, 0);

        request.replyTo().tell(VALUES);

        assertThat(restarted.responses).isEmpty();
    }

    @Test
    void aFullQueueRejectsRequestsAndTheResultsOfReadsButNotOutcomes() {
        var requester = one.send(two, read()).replyTo();
        one.network.isFull = true;
        two.network.isFull = true;

        assertThat(one.send(two, read())).isNull();
        requester.tell(VALUES);
        requester.tell(WRITTEN);

        for (int i = 0; i < 2; i++) {
            var settled = (Replica.Settled) one.responses.remove();
            assertThat(settled.correlation()).isEqualTo(4);
            assertThat(((Rejection) settled.response()).reason()).isEqualTo(ErrorReason.OVERLOADED);
        }
        assertThat(one.responses).singleElement().isInstanceOf(Replica.Written.class);
    }

    private Replica.Read read() {
        return new Replica.Read(ReadLevel.STRONG, 0, 9, one.responses::add, 4, 0, new Query.Keys(gets("a")));
    }

    private void arrives(Replica.Request request) {
        assertSame(one.send(two, request), request);
    }

    private void returns(Replica.Response response) {
        one.send(two, read()).replyTo().tell(response);
        assertSame(one.responses.remove(), response);
    }

    private static void assertSame(Object actual, Object expected) {
        assertThat(actual)
                .hasSameClassAs(expected)
                .usingRecursiveComparison()
                .ignoringFields("replyTo")
                .withEqualsForType(Message::equals, Message.class)
                .withEqualsForType(ByteString::equals, ByteString.class)
                .isEqualTo(expected);
        if (expected instanceof Replica.Read read) {
            assertThat(((Replica.Read) actual).level()).isEqualTo(read.level());
        }
    }

    private static String hex(Message message) {
        return HexFormat.of().formatHex(message.toByteArray());
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
