package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Tier;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.raft.Input;
import java.util.ArrayList;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Tag("slow")
@Timeout(120)
class PipelinedWritesTest extends LiveGroup {
    private static final byte[] SET = Operations.set(ByteString.copyFromUtf8("k"), ByteString.EMPTY, null);
    private static final int WINDOW = 200;

    /** The sender is the old primary, the new one, or neither. */
    @Test
    void pipelinedWritesKeepTheirOrderDuringAPrimaryTransfer() {
        start(Statuses.N1, Statuses.N2, Statuses.N3);
        var router = nodes.get(0).router;
        var window = new Semaphore(WINDOW);
        var replies = new ArrayList<CompletableFuture<WriteReply>>();
        for (int turn = 0; turn < Tier.amount(16, 30); turn++) {
            if (turn == nodes.size() + 1) {
                // Until now the nodes were locating each other's shards, which may take longer than writes are held.
                replies.clear();
            }
            var next = nodes.get(turn % nodes.size());
            var transfer = new Input.TransferPrimary(Optional.of(next.id));
            for (int sinceTransfer = 0; sinceTransfer < 2 * WINDOW; ) {
                if (next.isPrimary(P)) {
                    sinceTransfer++;
                } else {
                    primary().ifPresent(old -> old.replicas.get(P).decide(transfer));
                }
                window.acquireUninterruptibly();
                replies.add(
                        router.write(P, SET, Acknowledgement.QUORUM, System.nanoTime() + TimeUnit.MINUTES.toNanos(1))
                                .whenComplete((reply, failure) -> window.release())
                                .toCompletableFuture());
                // A steady stream. With a full window, nothing would be sent while the primary changes.
                LockSupport.parkNanos(100_000);
            }
        }
        long last = 0;
        for (var reply : replies) {
            long version = ((WriteReply.Done) reply.join()).decode().getSet().getVersion();
            assertThat(version).isGreaterThan(last);
            last = version;
        }
    }
}
