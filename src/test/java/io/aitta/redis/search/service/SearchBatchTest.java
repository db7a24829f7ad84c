package io.aitta.redis.search.service;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.redis.commands.Replies;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class SearchBatchTest {

    private static final List<ByteString> COMMAND = List.of(ByteString.copyFromUtf8("ft.search"));

    private final List<Optional<BulkReply>> responses = new ArrayList<>();
    private final List<PendingSearch> searches = SearchBatch.of(
            Query.Search.transaction(List.of(COMMAND, COMMAND, COMMAND), false, 100, KeyPrefixes.ALL),
            500,
            0,
            TimeUnit.HOURS.toNanos(1),
            nanos -> {},
            responses::add);

    @Test
    void ifOneSearchIsReroutedAllAre() {
        searches.get(0).answer(Replies.OK);
        searches.get(1).reroute();
        assertThat(responses).isEqualTo(List.of(Optional.empty()));
        assertThat(searches).allMatch(PendingSearch::isDone);
    }

    @Test
    void theRepliesShareOneSizeLimit() {
        searches.forEach(search -> search.answer(Replies.bulk("x".repeat(60))));
        assertThat(responses).singleElement().asString().contains("exceeds maximum allowed size");
    }

    @Test
    void theRepliesShareOneMemoryLimit() {
        searches.forEach(search -> search.answer(Replies.array(Replies.OK, Replies.OK)));
        assertThat(responses).singleElement().asString().contains("the replies of the transaction need more than");
    }

    @Test
    void ftInfoWaitsForSomeStepsOrHalfOfItsTime() {
        assertThat(searches.get(0).continueWaiting(false, TimeUnit.MINUTES.toNanos(29)))
                .isTrue();
        assertThat(searches.get(0).continueWaiting(false, TimeUnit.MINUTES.toNanos(30)))
                .isFalse();
        assertThat(searches.get(1).continueWaiting(true, 0)).isTrue();
        assertThat(searches.get(1).continueWaiting(true, 0)).isFalse();
    }
}
