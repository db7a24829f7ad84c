package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ScanRequest;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(60)
class ScanClientTest extends SingleNodeFixture {
    private static final ScanOptions PAGES_OF_TEN =
            ScanOptions.DEFAULT.ordered().pageSize(10);

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("default");

    @AfterEach
    void close() {
        client.close();
    }

    @Test
    void pagesAreFetchedOnDemandAndContainAllEntries() {
        put("k", 35);
        try (var entries = table.scan(KeyRange.all(), PAGES_OF_TEN)) {
            assertThat(entries.next().value().utf8()).isEqualTo("v");
            assertThat(scans()).hasSize(1);
            int rest = 0;
            while (entries.hasNext()) {
                entries.next();
                rest++;
            }
            assertThat(rest).isEqualTo(34);
            assertThat(scans()).hasSize(4);
            assertThatThrownBy(entries::next).isInstanceOf(NoSuchElementException.class);
        }
    }

    @Test
    void eachLoopAndStreamScansFromTheBeginningAndOnlyAsFarAsItReads() {
        put("k", 35);
        var scan = table.scan(KeyRange.all(), PAGES_OF_TEN);
        var first = scan.next();

        assertThat(scan.stream().limit(3)).hasSize(3).first().isEqualTo(first);
        assertThat(scans()).hasSize(2);
        int entries = 0;
        for (ScanEntry _ : scan) {
            entries++;
        }
        assertThat(entries).isEqualTo(35);
    }

    @Test
    void anInterruptedReadIsNoUnknownOutcomeButAWriteIs() {
        var blocking = table.blocking();
        blocking.set("k", "v");
        assertThat(blocking.get("k").orElseThrow().utf8()).isEqualTo("v");
        proxy.hangOn(request -> true);

        try {
            Thread.currentThread().interrupt();
            assertThatThrownBy(() -> blocking.get("k"))
                    .isInstanceOfSatisfying(
                            AittaException.Unavailable.class,
                            error -> assertThat(error.reason()).isEqualTo(ErrorReason.INTERRUPTED));
            assertThatThrownBy(() -> blocking.delete("k")).isInstanceOf(AittaException.OutcomeUnknown.class);
        } finally {
            assertThat(Thread.interrupted()).isTrue();
        }
    }

    @Test
    void aLimitAndAPageSizeAreKept() {
        put("k", 35);
        assertThat(keys(KeyRange.all(), ScanOptions.DEFAULT.limit(17).pageSize(5)))
                .hasSize(17);
        assertThat(scans()).extracting(ScanRequest::getLimit).containsExactly(5L, 5L, 5L, 2L);
    }

    @Test
    void onlyTheLastPageEndsAtItsLimit() {
        put("k", 12);
        var options = ScanOptions.DEFAULT.limit(7).pageSize(5);
        keys(KeyRange.all(), options);
        assertThat(table.scanPage(KeyRange.all(), options.limit(5), ByteString.EMPTY)
                        .await()
                        .isLast())
                .isFalse();
        assertThat(scans()).extracting(ScanRequest::getEndsAtLimit).containsExactly(false, true, false);
    }

    @Test
    void aTransactionChecksReadsAndDeletesRanges() {
        put("k", 3);
        var range = KeyRange.ofPrefix("k");
        var page = table.scanPage(range, ScanOptions.DEFAULT.withCondition(), ByteString.EMPTY)
                .await();
        var transaction = Transaction.builder()
                .when(page.unchanged().orElseThrow())
                .whenNotEmpty(range)
                .whenEmpty(KeyRange.ofPrefix("other"))
                .then(Operation.scan(range, ScanOptions.DEFAULT.reverse().limit(2)), Operation.deleteRange(range))
                .otherwise(Operation.count(range))
                .build();
        var scanned = table.transaction(transaction).await().scanned(0);
        assertThat(scanned.entries()).isEqualTo(page.entries().reversed().subList(0, 2));
        assertThat(scanned.hasMore()).isTrue();
        put("k", 1);
        assertThat(table.transaction(transaction).await().counted(0)).isOne();
        assertThatThrownBy(() -> Operation.scan(range, PAGES_OF_TEN)).isInstanceOf(IllegalArgumentException.class);
        assertThatThrownBy(() -> Operation.set("a", "1", SetOptions.DEFAULT.onlyIf(Condition.absent())))
                .isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void theRangeAndTheOptionsAreSentInTheRequest() {
        put("a{t}", 3);
        put("b{t}", 3);
        var range = KeyRange.ofTag(utf8("t")).withPrefix(utf8("a")).withBounds(utf8("a0"), utf8("b"));
        assertThat(keys(range, ScanOptions.DEFAULT.keysOnly().relaxed())).hasSize(3);
        var asked = scans().get(0);
        assertThat(asked.getRange().getTag()).isEqualTo(utf8("t"));
        assertThat(asked.getRange().getPrefix()).isEqualTo(utf8("a"));
        assertThat(asked.getRange().getStart()).isEqualTo(utf8("a0"));
        assertThat(asked.getRange().getEnd()).isEqualTo(utf8("b"));
        assertThat(asked.getKeysOnly()).isTrue();
        assertThat(asked.getRelaxed()).isTrue();
    }

    @Test
    void aPageWhoseResponseWasLostIsRequestedAgain() {
        put("k", 25);
        try (var entries = table.scan(KeyRange.all(), PAGES_OF_TEN)) {
            entries.next();
            proxy.loseNextResponse();
            int rest = 0;
            while (entries.hasNext()) {
                entries.next();
                rest++;
            }
            assertThat(rest).isEqualTo(24);
        }
    }

    @Test
    void anExpiredScanFailsButCanContinueIfItIsRelaxed() {
        put("k", 25);
        var first =
                table.scanPage(KeyRange.all(), PAGES_OF_TEN, ByteString.EMPTY).await();
        proxy.rejectNext(Status.Code.FAILED_PRECONDITION, "SCAN_EXPIRED", "the snapshot has expired");
        var expired = catchThrowableOfType(
                AittaException.Rejected.class,
                () -> table.scanPage(KeyRange.all(), PAGES_OF_TEN, first.cursor())
                        .await());
        assertThat(expired.reason()).isEqualTo(ErrorReason.SCAN_EXPIRED);
        assertThat(first.isLast()).isFalse();
        var second = table.scanPage(KeyRange.all(), PAGES_OF_TEN.relaxed(), first.cursor())
                .await();
        assertThat(second.entries().get(0).key()).isEqualTo(utf8("k10"));
    }

    @Test
    void aFailedScanContinuesOnTheNextCall() {
        put("k", 15);
        try (var scan = table.scan(KeyRange.all(), PAGES_OF_TEN)) {
            for (int i = 0; i < 10; i++) {
                scan.next();
            }
            proxy.rejectNext(Status.Code.FAILED_PRECONDITION, "SCAN_EXPIRED", "the snapshot has expired");
            assertThatThrownBy(scan::hasNext).isInstanceOf(AittaException.Rejected.class);
            assertThat(scan.next().key()).isEqualTo(utf8("k10"));
        }
    }

    @Test
    void aClosedScanHasNoFurtherEntries() {
        put("k", 15);
        var scan = table.scan(KeyRange.all(), PAGES_OF_TEN);
        scan.next();
        scan.close();
        assertThat(scan.hasNext()).isFalse();
    }

    @Test
    void aRemovalWhoseReplyWasLostIsSentAgainUnderTheSameSequence() {
        put("a", 3);
        put("b", 3);
        proxy.loseNextResponse();
        table.deleteRange(KeyRange.ofPrefix(utf8("a"))).await();
        assertThat(keys(KeyRange.all(), ScanOptions.DEFAULT)).containsExactlyInAnyOrder("b00", "b01", "b02");
        var sent = proxy.received(DeleteRangeRequest.class);
        assertThat(sent).hasSize(2);
        assertThat(sent.get(0).session().getSequence())
                .isEqualTo(sent.get(1).session().getSequence());
    }

    @Test
    void keysOfATagAreCountedAndAPartialRemovalOfThemIsRetried() {
        restartVersions();
        put("a{t}", 3);
        put("b{t}", 2);
        put("c{u}", 4);
        var tagged = KeyRange.ofTag(utf8("t"));
        assertThat(table.count(tagged).await().keys()).isEqualTo(5);
        assertThat(table.count(tagged.withPrefix(utf8("a"))).await().keys()).isEqualTo(3);
        proxy.rejectNext(Status.Code.UNKNOWN, "OUTCOME_UNKNOWN", "ended after 3 of them were removed");
        table.deleteRange(tagged).await();
        assertThat(proxy.received(DeleteRangeRequest.class)).hasSize(2);
        assertThat(table.count(tagged).await().keys()).isZero();
        assertThat(table.count(KeyRange.all()).await().keys()).isEqualTo(4);
    }

    @Test
    void aTableIsCountedAndFlushed() {
        restartVersions();
        put("a", 7);
        put("b", 4);
        assertThat(table.count(KeyRange.all()).await().keys()).isEqualTo(11);
        assertThat(table.count(KeyRange.ofPrefix(utf8("a"))).await())
                .isEqualTo(new KeyCount(7, 7 * "a00v".length(), true));
        table.flush().await();
        assertThat(table.count(KeyRange.all()).await().keys()).isZero();
    }

    @Test
    void invalidOptionsAreRejectedBeforeTheyAreSent() {
        assertThatThrownBy(() -> ScanOptions.DEFAULT.limit(0)).hasMessage("a limit must be at least 1, not 0");
        assertThatThrownBy(() -> ScanOptions.DEFAULT.pageSize(-1)).isInstanceOf(IllegalArgumentException.class);
    }

    private List<ScanRequest> scans() {
        return proxy.requests(ScanRequest.class);
    }

    private List<String> keys(KeyRange range, ScanOptions options) {
        var keys = new ArrayList<String>();
        try (var entries = table.scan(range, options)) {
            entries.forEachRemaining(entry -> keys.add(entry.key().toStringUtf8()));
        }
        return keys;
    }

    private void put(String prefix, int count) {
        var entries = IntStream.range(0, count)
                .mapToObj(i -> Map.entry(utf8(prefix + (i < 10 ? "0" : "") + i), utf8("v")))
                .toList();
        assertThat(table.multiSet(entries).await()).allMatch(WriteOutcome.Written.class::isInstance);
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
