package io.aitta.partition.transport;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class SendQueuesTest {
    private static final int LIMIT = 32 << 20;
    private static final int BATCH = 1 << 20;

    private final SendQueues queues = new SendQueues(LIMIT);

    @Test
    void aHundredNodesThatDoNotReadStayWithinTheLimitAndVotesStillPass() {
        var stuck = fill(100);

        assertThat(queues.usedBytes()).isBetween((long) LIMIT - BATCH, (long) LIMIT + BATCH);
        assertThat(queues.newAccount().admits(MessageBatch.ENVELOPE_BYTES)).isTrue();

        stuck.forEach(SendQueues.Account::close);
        stuck.get(0).add(-BATCH);
        assertThat(queues.usedBytes()).isZero();
    }

    @Test
    void aFewNodesThatDoNotReadLeaveMemoryForTheEntriesOfOthers() {
        var stuck = fill(3);

        assertThat(stuck).allSatisfy(queue -> assertThat(queue.bytes()).isGreaterThan(LIMIT / 4));
        assertThat(queues.newAccount().admits(BATCH)).isTrue();
    }

    /** Adds batches to new queues in turn, until none takes any more. */
    private List<SendQueues.Account> fill(int nodes) {
        var accounts = Stream.generate(queues::newAccount).limit(nodes).toList();
        for (int round = 0; round <= LIMIT / BATCH; round++) {
            for (var account : accounts) {
                if (account.admits(BATCH)) {
                    account.add(BATCH);
                }
            }
        }
        return accounts;
    }
}
