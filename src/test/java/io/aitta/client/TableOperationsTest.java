package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.client.AittaException.OutcomeUnknown;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.TransactionResult.Step;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.AppendRequest;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.IncrementRequest;
import io.aitta.proto.v1.KeyError;
import io.aitta.proto.v1.MultiDeleteRequest;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TransactionRequest;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Checks the request that each operation sends, and the result that the caller gets. */
@Timeout(30)
class TableOperationsTest extends SingleNodeFixture {
    private static final ByteString KEY = utf8("a");
    private static final Duration HOUR = Duration.ofHours(1);

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("default");

    @AfterEach
    void close() {
        client.close();
    }

    @Test
    void aKeyExistsFromWhenItIsSetUntilItIsDeleted() {
        assertThat(table.exists(KEY).await()).isFalse();
        table.set(KEY, utf8("1")).await();
        assertThat(table.exists(KEY).await()).isTrue();
        table.delete(KEY).await();
        assertThat(table.exists(KEY).await()).isFalse();
    }

    @Test
    void aTimeToLiveIsSetReturnedAndRemoved() {
        restartVersions();
        table.set(KEY, utf8("1"), SetOptions.DEFAULT.expiringAfter(HOUR)).await();
        assertThat(((SetRequest) last()).getTimeToLiveMillis()).isEqualTo(HOUR.toMillis());
        assertAboutAnHour(table.get(KEY).await().orElseThrow().timeToLive());
        var expiring = table.timeToLive(KEY).await().orElseThrow();
        assertThat(expiring.version()).isEqualTo(version(1));
        assertAboutAnHour(expiring.remaining());
        assertThat(table.persist(KEY).await()).isTrue();
        assertThat(table.timeToLive(KEY).await()).contains(new TimeToLive(version(2), Optional.empty()));
        assertThat(table.expire(KEY, Duration.ofNanos(1)).await()).isTrue();
        assertThat(((ExpireRequest) last()).getTimeToLiveMillis())
                .as("rounded up")
                .isEqualTo(1);
        Eventually.holds(() -> assertThat(table.exists(KEY).await()).isFalse());
    }

    @Test
    void fieldsOfAHashAreSentWithTheirValuesAndNoTimeToLive() {
        restartVersions();
        assertThat(client.table("default")
                        .setFields(KEY, Map.of(utf8("f"), utf8("1")))
                        .await())
                .isEqualTo(version(1));
        var sent =
                (SetFieldsRequest) proxy.received(SetFieldsRequest.class).get(0).request();
        assertThat(sent.getKey()).isEqualTo(KEY);
        assertThat(sent.getFieldsList())
                .containsExactly(HashField.newBuilder()
                        .setName(utf8("f"))
                        .setValue(utf8("1"))
                        .build());
        assertThat(sent.hasTimeToLiveMillis()).as("not the table's default").isTrue();
        assertThat(sent.getHeader().hasSession()).isTrue();
    }

    @Test
    void aNewHashAndAWriteInATransactionCanOverrideTheDefaultTimeToLive() {
        createTable("expiring", 1);
        alterTable("expiring", TableOptions.newBuilder().setDefaultTimeToLiveMillis(60_000));
        var expiring = client.table("expiring");
        expiring.setFields(KEY, Map.of(KEY, KEY), HOUR).await();
        assertAboutAnHour(expiring.timeToLive(KEY).await().orElseThrow().remaining());
        expiring.transaction(Transaction.of(Operation.setNeverExpiring("b", "")))
                .await();
        assertThat(expiring.timeToLive("b").await().orElseThrow().remaining()).isEmpty();
    }

    @Test
    void aMissingKeyHasNoTimeToLiveAndGetsNone() {
        assertThat(table.timeToLive(KEY).await()).isEmpty();
        assertThat(table.expire(KEY, HOUR).await()).isFalse();
        assertThat(table.persist(KEY).await()).isFalse();
    }

    @Test
    void aZeroTimeToLiveIsRejectedBeforeAnythingIsSent() {
        assertThatThrownBy(() -> table.expire(KEY, Duration.ZERO).await())
                .isInstanceOf(Rejected.class)
                .hasMessage("a time to live must be above zero, not PT0S");
        assertThatThrownBy(() -> SetOptions.DEFAULT.expiringAfter(Duration.ofSeconds(-1)))
                .isInstanceOf(IllegalArgumentException.class);
        assertThatThrownBy(() -> table.multiSet(List.of(Map.entry(KEY, KEY)), Duration.ZERO)
                        .await())
                .isInstanceOf(IllegalArgumentException.class);
        assertThat(proxy.received()).isEmpty();
    }

    @Test
    void anOverflowingDurationIsClampedToTheMaximum() {
        table.set(KEY, utf8("1"), SetOptions.DEFAULT.expiringAfter(Duration.ofSeconds(Long.MAX_VALUE)))
                .await();
        assertThat(((SetRequest) last()).getTimeToLiveMillis()).isEqualTo(Long.MAX_VALUE);
    }

    @Test
    void theTableDecidesTheTimeToLiveUnlessAWriteSetsIt() {
        table.set(KEY, utf8("1")).await();
        assertThat(((SetRequest) last()).hasTimeToLiveMillis()).isFalse();
        table.set(KEY, utf8("1"), SetOptions.DEFAULT.neverExpiring()).await();
        assertThat(((SetRequest) last()).hasTimeToLiveMillis()).isTrue();
        assertThat(((SetRequest) last()).getTimeToLiveMillis()).isZero();
    }

    @Test
    void everyConditionDecidesWhetherASetIsDone() {
        restartVersions();
        assertThat(setIf(Condition.present())).isEqualTo(new SetResult(false, 0, Optional.empty()));
        assertThat(setIf(Condition.absent())).isEqualTo(new SetResult(true, version(1), Optional.empty()));
        assertThat(setIf(Condition.absent()).version())
                .as("of the value that stays")
                .isEqualTo(version(1));
        assertThat(setIf(Condition.hasVersion(7)).applied()).isFalse();
        assertThat(setIf(Condition.hasVersion(version(1))).applied()).isTrue();
        assertThat(setIf(Condition.hasValue(utf8("other"))).applied()).isFalse();
        assertThat(setIf(Condition.hasValue(utf8("1"))).version()).isEqualTo(version(3));
    }

    @Test
    void thePreviousValueIsReturnedOnRequest() {
        restartVersions();
        table.set(KEY, utf8("1"), SetOptions.DEFAULT.expiringAfter(HOUR)).await();
        var before = table.set(KEY, utf8("2"), SetOptions.DEFAULT.returningPrevious())
                .await()
                .previous()
                .orElseThrow();
        assertThat(before).isEqualTo(new VersionedValue(utf8("1"), version(1), before.timeToLive()));
        assertAboutAnHour(before.timeToLive());
        assertThat(table.delete(KEY, DeleteOptions.DEFAULT.returningPrevious()).await())
                .isEqualTo(new DeleteResult(true, true, 0, Optional.of(new VersionedValue(utf8("2"), version(2)))));
    }

    @Test
    void aDeleteWhoseConditionDoesNotHoldLeavesTheValue() {
        restartVersions();
        table.set(KEY, utf8("1")).await();
        var kept = table.delete(KEY, DeleteOptions.DEFAULT.onlyIf(Condition.hasVersion(9)))
                .await();
        assertThat(kept).isEqualTo(new DeleteResult(false, true, version(1), Optional.empty()));
        assertThat(table.exists(KEY).await()).isTrue();
    }

    @Test
    void anAppendIsAppliedOnceDespiteLostResponses() {
        restartVersions();
        table.append(KEY, utf8("ab")).await();
        proxy.loseNextResponse();
        proxy.loseNextResponse();
        assertThat(table.append(KEY, utf8("cd")).await()).isEqualTo(new AppendResult(version(2), 4));
        assertThat(table.get(KEY).await().orElseThrow().utf8()).isEqualTo("abcd");
        assertThat(proxy.received(AppendRequest.class)).hasSize(4);
    }

    @Test
    void anIncrementIsAppliedOnceDespiteLostResponses() {
        restartVersions();
        proxy.loseNextResponse();
        assertThat(table.increment(KEY, 5).await()).isEqualTo(new IncrementResult(version(1), 5));
        proxy.loseNextResponse();
        proxy.loseNextResponse();
        assertThat(table.increment(KEY, -7).await()).isEqualTo(new IncrementResult(version(2), -2));
        assertThat(proxy.received(IncrementRequest.class)).hasSize(5);
    }

    @Test
    void aTransactionIsAppliedOnceDespiteLostResponses() {
        proxy.loseNextResponse();
        var result = table.transaction(Transaction.of(Operation.increment(KEY, 1), Operation.increment(KEY, 1)))
                .await();
        assertThat(result.incremented(1).value()).isEqualTo(2);
        assertThat(proxy.received(TransactionRequest.class)).hasSize(2);
    }

    @Test
    void aFastWriteHasNoSessionAndIsNotSentAgainAfterAnUnknownOutcome() {
        proxy.loseNextResponse();
        var fast = table.withAcknowledgement(Acknowledgement.FAST);
        assertThatThrownBy(() -> fast.increment(KEY, 1).await()).isInstanceOf(AittaException.OutcomeUnknown.class);
        assertThat(proxy.received(IncrementRequest.class)).singleElement().satisfies(request -> {
            assertThat(request.header().getAcknowledgement())
                    .isEqualTo(io.aitta.proto.v1.Acknowledgement.ACKNOWLEDGEMENT_FAST);
            assertThat(request.header().hasSession()).isFalse();
        });
        assertThat(table.get(KEY).await().orElseThrow().utf8()).isEqualTo("1");
    }

    @Test
    void eachStepOfATransactionHasItsOwnKindOfResult() {
        restartVersions();
        var all = Transaction.builder()
                .when(KEY, Condition.absent())
                .then(Operation.set(KEY, utf8("4")), Operation.increment(KEY, 38), Operation.append(KEY, utf8("0")))
                .then(Operation.expire(KEY, HOUR), Operation.get(KEY), Operation.persist(KEY), Operation.delete(KEY))
                .otherwise(Operation.get(KEY))
                .build();
        var done = table.transaction(all).await();
        assertThat(done.succeeded()).isTrue();
        assertThat(done.version()).isEqualTo(version(1));
        var timeToLive = done.got(4).orElseThrow().timeToLive();
        assertAboutAnHour(timeToLive);
        assertThat(done.steps())
                .containsExactly(
                        new Step.Set(false, version(1)),
                        new Step.Incremented(version(1), 42),
                        new Step.Appended(version(1), 3),
                        new Step.Expired(true, version(1)),
                        new Step.Got(Optional.of(new VersionedValue(utf8("420"), version(1), timeToLive))),
                        new Step.Persisted(true, version(1)),
                        new Step.Deleted(true));
    }

    @Test
    void theElseOperationsRunIfAConditionFails() {
        restartVersions();
        table.set(KEY, utf8("kept")).await();
        var result = table.transaction(Transaction.builder()
                        .when(KEY, Condition.absent())
                        .then(Operation.set(KEY, utf8("1")))
                        .otherwise(Operation.get(KEY))
                        .build())
                .await();
        assertThat(result.succeeded()).isFalse();
        assertThat(result.version()).isZero();
        assertThat(result.got(0).orElseThrow().utf8()).isEqualTo("kept");
        assertThatThrownBy(() -> result.incremented(0))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("the conditions did not hold");
    }

    @Test
    void anEmptyTransactionCannotBeBuilt() {
        assertThatThrownBy(() -> Transaction.builder().build()).isInstanceOf(IllegalStateException.class);
    }

    @Test
    void manyKeysAreRemovedWithOneOutcomeEach() {
        table.multiSet(List.of(Map.entry(utf8("a"), utf8("1")), Map.entry(utf8("b"), utf8("2"))), HOUR)
                .await();
        var set = (MultiSetRequest) last();
        assertThat(set.getEntriesList()).allMatch(entry -> entry.getTimeToLiveMillis() == HOUR.toMillis());
        var outcomes =
                table.multiDelete(List.of(utf8("b"), utf8("x"), utf8("a"))).await();
        assertThat(outcomes)
                .containsExactly(
                        new DeleteOutcome.Deleted(true),
                        new DeleteOutcome.Deleted(false),
                        new DeleteOutcome.Deleted(true));
        assertThat(table.multiDelete(List.of()).await()).isEmpty();
    }

    @Test
    void aRemovalThatIsRejectedDoesNotHideTheOthers() {
        table.set(utf8("b"), utf8("2")).await();
        proxy.failEntriesOfNext(KeyError.Kind.KIND_REJECTED, "KEY_TOO_LARGE", 0);
        var outcomes = table.multiDelete(List.of(KEY, utf8("b"))).await();
        assertThat(((DeleteOutcome.Failed) outcomes.get(0)).error()).isInstanceOf(Rejected.class);
        assertThat(outcomes.get(1)).isEqualTo(new DeleteOutcome.Deleted(true));
        assertThat(proxy.received(MultiDeleteRequest.class)).hasSize(1);
    }

    @Test
    void anAppendsOutcomeStaysUnknownAlthoughARetryWouldBeTooLarge() {
        proxy.loseNextResponse();
        proxy.rejectNext(Status.Code.INVALID_ARGUMENT, "VALUE_TOO_LARGE", "too large");
        assertThatThrownBy(() -> table.append(KEY, utf8("1")).await()).isInstanceOf(OutcomeUnknown.class);
    }

    private static void assertAboutAnHour(Optional<Duration> remaining) {
        assertThat(remaining.orElseThrow()).isBetween(HOUR.minusMinutes(1), HOUR);
    }

    private SetResult setIf(Condition condition) {
        return table.set(KEY, utf8("1"), SetOptions.DEFAULT.onlyIf(condition)).await();
    }

    private Object last() {
        return proxy.last().request();
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
