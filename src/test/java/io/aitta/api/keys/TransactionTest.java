package io.aitta.api.keys;

import static io.aitta.api.Rejections.rejected;
import static io.aitta.api.Requests.get;
import static io.aitta.api.Requests.hasValue;
import static io.aitta.api.Requests.set;
import static io.aitta.api.Requests.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.api.OpenServer;
import io.aitta.common.PartitionId;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.v1.Acknowledgement;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResult;
import io.grpc.Status.Code;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class TransactionTest {
    private final OpenServer open = new OpenServer();
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(open.channel);

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void everyKindOfOperationIsAppliedAndReturnsItsResultInOrder() {
        kv.set(set("{t}a", "1").build());
        var response = kv.transaction(transaction()
                .addCompares(compare("{t}a", hasValue("1")))
                .addThenOperations(ofGet("{t}a"))
                .addThenOperations(ofSet("{t}b", "v"))
                .addThenOperations(TransactionOperation.newBuilder()
                        .setAppend(TransactionOperation.Append.newBuilder()
                                .setKey(utf8("{t}b"))
                                .setValue(utf8("w"))))
                .addThenOperations(TransactionOperation.newBuilder()
                        .setIncrement(TransactionOperation.Increment.newBuilder()
                                .setKey(utf8("{t}a"))
                                .setAmount(41)))
                .addThenOperations(TransactionOperation.newBuilder()
                        .setExpire(TransactionOperation.Expire.newBuilder()
                                .setKey(utf8("{t}b"))
                                .setTimeToLiveMillis(60_000)))
                .addThenOperations(ofGet("{t}b"))
                .addThenOperations(TransactionOperation.newBuilder()
                        .setPersist(TransactionOperation.Persist.newBuilder().setKey(utf8("{t}b"))))
                .addThenOperations(TransactionOperation.newBuilder()
                        .setDelete(TransactionOperation.Delete.newBuilder().setKey(utf8("{t}a"))))
                .addElseOperations(ofSet("{t}else", "v"))
                .build());
        assertThat(response.getSucceeded()).isTrue();
        assertThat(response.getResultsList()).hasSize(8);
        assertThat(response.getResults(0).getValue().toStringUtf8()).isEqualTo("1");
        assertThat(response.getResults(2).getLength()).isEqualTo(2);
        assertThat(response.getResults(3).getNumber()).isEqualTo(42);
        assertThat(response.getResults(5).getRemainingMillis()).isBetween(1L, 60_000L);
        assertThat(response.getResults(7).getExisted()).isTrue();
        assertThat(response.getResults(7).getVersion()).isZero();
        var stored = kv.get(get("{t}b").build());
        assertThat(stored.getValue().toStringUtf8()).isEqualTo("vw");
        assertThat(stored.getVersion()).isEqualTo(response.getVersion());
        assertThat(stored.hasRemainingMillis()).isFalse();
        assertThat(response.getHeader().getPositions(0).getIndex()).isEqualTo(2);
    }

    @Test
    void transactionsAndScriptsThatCannotWriteAreNotLogged() {
        kv.set(set("{t}a", "1").build());
        var read = transaction().addCompares(compare("{t}a", hasValue("1"))).addThenOperations(ofGet("{t}a"));
        var script = ExecuteRequest.newBuilder().setTable(read.getTable());
        List.of("EVAL_RO", "return redis.call('GET', KEYS[1])", "1", "{t}a")
                .forEach(word -> script.addArguments(utf8(word)));

        assertThat(kv.transaction(read.build()).getResults(0).getValue()).isEqualTo(utf8("1"));
        assertThat(kv.execute(script.build()).getReply().getText()).isEqualTo(utf8("1"));
        assertThat(writesToTable()).isOne();

        // This could be the retry of a call that has written.
        kv.execute(script.setArguments(0, utf8("EVAL")).build());
        assertThat(writesToTable()).isEqualTo(2);
    }

    private long writesToTable() {
        return open.partitions.writes.stream()
                .filter(write -> !write.partition().equals(PartitionId.META))
                .count();
    }

    @Test
    void theElseOperationsRunIfACompareFails() {
        var response = kv.transaction(transaction()
                .addCompares(compare("{t}a", hasValue("1")))
                .addThenOperations(ofSet("{t}a", "then"))
                .addElseOperations(ofSet("{t}a", "else"))
                .build());
        assertThat(response.getSucceeded()).isFalse();
        assertThat(response.getResultsList()).hasSize(1);
        assertThat(kv.get(get("{t}a").build()).getValue().toStringUtf8()).isEqualTo("else");
    }

    @Test
    void aTransactionWithOnlyComparesReportsWhetherTheyHold() {
        var request = transaction()
                .addCompares(
                        compare("k", Condition.newBuilder().setExists(false).build()));
        var response = kv.transaction(request.build());
        assertThat(response.getSucceeded()).isTrue();
        assertThat(response.getVersion()).as("nothing was written").isZero();
    }

    @Test
    void aRejectedOperationRollsBackTheWholeTransaction() {
        kv.set(set("{t}a", "abc").build());
        rejected(() -> kv.transaction(transaction()
                        .addThenOperations(ofSet("{t}b", "v"))
                        .addThenOperations(TransactionOperation.newBuilder()
                                .setIncrement(TransactionOperation.Increment.newBuilder()
                                        .setKey(utf8("{t}a"))
                                        .setAmount(1)))
                        .build()))
                .with(Code.FAILED_PRECONDITION, "NOT_A_NUMBER");
        assertThat(kv.get(get("{t}b").build()).getFound()).isFalse();
    }

    @Test
    void aFastTransactionHasNoResults() {
        var fast = RequestHeader.newBuilder().setAcknowledgement(Acknowledgement.ACKNOWLEDGEMENT_FAST);
        var response = kv.transaction(transaction()
                .setHeader(fast)
                .addThenOperations(ofSet("{t}b", "v"))
                .build());
        assertThat(response.getSucceeded()).isTrue();
        assertThat(response.getResultsList()).isEmpty();
        assertThat(response.getVersion()).isZero();
        assertThat(kv.transaction(transaction()
                                .setHeader(fast)
                                .addCompares(compare("{t}b", hasValue("v")))
                                .addThenOperations(ofSet("{t}b", "w"))
                                .build())
                        .getSucceeded())
                .as("nobody knows yet")
                .isFalse();
    }

    @Test
    void keysOfDifferentPartitionsGoToTheCoordinator() {
        kv.transaction(transaction()
                .addCompares(compare("a", hasValue("1")))
                .addThenOperations(ofSet("b", "v"))
                .build());
        assertThat(open.partitions.writes)
                .singleElement()
                .matches(write -> write.partition().isCoordinator());
    }

    @Test
    void onlyARangeWithinAHashTagStaysInItsPartition() throws Exception {
        for (String range : List.of("prefix: '{t}d/'", "tag: 't'", "prefix: 'd/'")) {
            kv.transaction(parse("then_operations {delete_range {range {" + range + "}}}"));
        }
        kv.transaction(parse("then_operations {count {}}"));

        assertThat(open.partitions.writes)
                .extracting(write -> write.partition().isCoordinator())
                .containsExactly(false, false, true, true);
    }

    @Test
    void aReadOfARangeInOnePartitionIsNotLogged() throws Exception {
        kv.set(set("{t}a", "1").build());

        var response = kv.transaction(parse("then_operations {scan {range {tag: 't'}}}"));

        assertThat(response.getResults(0).getEntries(0).getValue()).isEqualTo(utf8("1"));
        assertThat(writesToTable()).isOne();
    }

    @Test
    void anInvalidRangeIsRejectedWithItsField() throws Exception {
        String[][] cases = {
            {"compares {range_condition {}}", "BAD_CONDITION", "compares[0].range_condition"},
            {"compares {range_condition {digest: 'short'}}", "BAD_CONDITION", "compares[0].range_condition.digest"},
            {"compares {key: 'a' range_condition {empty: true}}", "BAD_CONDITION", "compares[0]"},
            {"else_operations {count {range {tag: '}'}}}", "BAD_RANGE", "else_operations[0].count.range.tag"},
            {"then_operations {scan {range {prefix: '{b}' tag: 'a'}}}", "BAD_RANGE", "then_operations[0].scan.range.tag"
            },
            {"then_operations {delete_range {}}", "BAD_RANGE", "then_operations[0].delete_range.range"}
        };
        for (String[] invalid : cases) {
            rejected(() -> kv.transaction(parse(invalid[0])))
                    .with(Code.INVALID_ARGUMENT, invalid[1])
                    .blaming(invalid[2]);
        }
        String afterLongestKey = "k".repeat(OpenServer.LIMITS.maxKeyBytes()) + "\\0";
        assertThat(kv.transaction(parse("then_operations {count {range {end: '" + afterLongestKey + "'}}}"))
                        .getSucceeded())
                .isTrue();
    }

    @Test
    void aTransactionHasALimitedNumberOfRangesBeyondAHashTag() throws Exception {
        var limits = new LimitSettings(1024, 524_288, 1_000, 1 << 20, 8, 32 << 20, 2, 2, 6);
        try (var generous = new OpenServer(OpenServer.GRPC, limits)) {
            var stub = KvGrpc.newBlockingStub(generous.channel);
            String wide = "then_operations {count {}} ";

            assertThat(stub.transaction(parse(wide.repeat(512) + "then_operations {count {range {tag: 't'}}}"))
                            .getResultsCount())
                    .isEqualTo(513);
            rejected(() -> stub.transaction(parse(wide.repeat(513))))
                    .with(Code.INVALID_ARGUMENT, "BAD_TRANSACTION")
                    .saying("at most 512 ranges");
        }
    }

    private static TransactionRequest parse(String text) throws TextFormat.ParseException {
        return TextFormat.parse("table: 'default' " + text, TransactionRequest.class);
    }

    @Test
    void anEmptyTransactionIsRejected() {
        rejected(() -> kv.transaction(transaction().build())).with(Code.INVALID_ARGUMENT, "BAD_TRANSACTION");
        rejected(() -> kv.transaction(transaction()
                        .addThenOperations(ofGet("a"))
                        .addElseOperations(TransactionOperation.getDefaultInstance())
                        .build()))
                .with(Code.INVALID_ARGUMENT, "BAD_TRANSACTION")
                .blaming("else_operations[0]");
    }

    @Test
    void aTransactionIsSubjectToTheLimitOfKeysPerRequest() {
        var request = transaction();
        for (int i = 0; i < 101; i++) {
            request.addThenOperations(ofGet("a"));
        }
        rejected(() -> kv.transaction(request.build()))
                .with(Code.INVALID_ARGUMENT, "BAD_TRANSACTION")
                .saying("101", "aitta.limits.keys-per-request = 100");
    }

    @Test
    void aTransactionIsSubjectToTheRequestSizeLimit() {
        var half = ByteString.copyFrom(new byte[524_288]);
        var operation = TransactionOperation.newBuilder()
                .setSet(TransactionOperation.Set.newBuilder().setKey(utf8("a")).setValue(half));
        rejected(() -> kv.transaction(transaction()
                        .addThenOperations(operation)
                        .addThenOperations(operation)
                        .build()))
                .with(Code.INVALID_ARGUMENT, "REQUEST_TOO_LARGE")
                .saying("1,048,576");
        assertThat(open.partitions.writes).isEmpty();
        assertThat(kv.transaction(transaction().addThenOperations(operation).build())
                        .getResultsList())
                .extracting(TransactionResult::getExisted)
                .containsExactly(false);
    }

    @Test
    void eachOperationIsValidatedLikeASeparateRequest() {
        rejected(() -> kv.transaction(transaction().addThenOperations(ofGet("")).build()))
                .with(Code.INVALID_ARGUMENT, "EMPTY_KEY")
                .blaming("then_operations[0].get.key");
        rejected(() -> kv.transaction(transaction()
                        .addElseOperations(ofSet("a", "v".repeat(524_289)))
                        .build()))
                .with(Code.INVALID_ARGUMENT, "VALUE_TOO_LARGE")
                .blaming("else_operations[0].set.value");
        rejected(() -> kv.transaction(transaction()
                        .addThenOperations(TransactionOperation.newBuilder()
                                .setExpire(
                                        TransactionOperation.Expire.newBuilder().setKey(utf8("a"))))
                        .build()))
                .with(Code.INVALID_ARGUMENT, "BAD_TIME_TO_LIVE")
                .blaming("then_operations[0].expire.time_to_live_millis");
        rejected(() -> kv.transaction(transaction()
                        .addCompares(Compare.newBuilder().setKey(utf8("a")))
                        .build()))
                .with(Code.INVALID_ARGUMENT, "BAD_CONDITION")
                .blaming("compares[0].condition");
        rejected(() -> kv.transaction(
                        transaction().addCompares(compare("", hasValue("v"))).build()))
                .with(Code.INVALID_ARGUMENT, "EMPTY_KEY")
                .blaming("compares[0].key");
        rejected(() -> kv.transaction(transaction().setTable("_meta").build()))
                .with(Code.FAILED_PRECONDITION, "TABLE_PROTECTED");
    }

    private static TransactionRequest.Builder transaction() {
        return TransactionRequest.newBuilder().setTable("default");
    }

    private static Compare compare(String key, Condition condition) {
        return Compare.newBuilder().setKey(utf8(key)).setCondition(condition).build();
    }

    private static TransactionOperation ofGet(String key) {
        return TransactionOperation.newBuilder()
                .setGet(TransactionOperation.Get.newBuilder().setKey(utf8(key)))
                .build();
    }

    private static TransactionOperation ofSet(String key, String value) {
        return TransactionOperation.newBuilder()
                .setSet(TransactionOperation.Set.newBuilder().setKey(utf8(key)).setValue(utf8(value)))
                .build();
    }
}
