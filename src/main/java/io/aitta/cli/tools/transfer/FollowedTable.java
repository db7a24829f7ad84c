package io.aitta.cli.tools.transfer;

import static io.aitta.kv.KeySpace.FOLLOWING;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.client.Condition;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.client.ScanPage;
import io.aitta.client.SetOptions;
import io.aitta.kv.Element;
import io.aitta.kv.redis.ReplayCommand;
import io.aitta.kv.redis.ReplayCommand.Marker;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;

/**
 * A table that follows a database of Redis, and the writes that wait for it. The table itself stores how far it is
 * ({@link ReplayCommand}). Positions are replication offsets, or negative for the rows of the snapshot. Not thread-safe.
 */
final class FollowedTable {
    /** Commands that take effect together. */
    record Write(long position, List<List<ByteString>> commands) {}

    private final AittaTable table;
    private final String run;
    private final BiConsumer<Write, String> onRejected;
    private List<Write> waiting = new ArrayList<>();
    private long confirmed;

    /**
     * @param confirmed a position that the table is known to have reached
     * @param onRejected gets a write that the table cannot apply, and why. If it returns, the write is left out
     */
    FollowedTable(AittaTable table, String run, long confirmed, BiConsumer<Write, String> onRejected) {
        this.table = table;
        this.run = run;
        this.confirmed = confirmed;
        this.onRejected = onRejected;
    }

    String name() {
        return table.name();
    }

    long confirmed() {
        return confirmed;
    }

    Optional<Marker> marker() {
        return table.get(FOLLOWING).await().flatMap(stored -> Marker.parse(stored.bytes()));
    }

    /**
     * Makes the table a part of this run. It deletes nothing but an incomplete snapshot, because applications may have
     * switched over to any other content.
     */
    void claim() {
        var marker = marker();
        if (marker.isPresent() && marker.get().run().equals(run)) {
            return;
        }
        if (marker.map(other -> other.position() >= 0).orElseGet(this::hasKeys)) {
            throw new RedisFollower.Failure("table '" + name() + "' is not empty; "
                    + (marker.isPresent() ? "continue its import with --resume and its progress file, or " : "")
                    + "delete its keys with 'aitta -t " + name() + " flush'");
        }
        // An empty table may have expired keys, which REPLAY would see.
        table.flush().await();
        var options = SetOptions.DEFAULT.neverExpiring().onlyIf(Condition.absent());
        if (!table.set(FOLLOWING, new Marker(run, confirmed).encode(), options)
                .await()
                .applied()) {
            throw lost();
        }
    }

    private boolean hasKeys() {
        var page = new ScanPage(List.of(), ByteString.EMPTY);
        do {
            page = table.scanPage(KeyRange.all(), ScanOptions.DEFAULT.keysOnly(), page.cursor())
                    .await();
        } while (page.entries().isEmpty() && !page.isLast());
        return !page.entries().isEmpty();
    }

    /** Makes it an ordinary table again. */
    void release() {
        if (marker().filter(stored -> stored.run().equals(run)).isPresent()) {
            table.delete(FOLLOWING).await();
        }
    }

    void add(Write write) {
        waiting.add(write);
    }

    /** Sends the waiting writes as one operation. The previous one must have been settled. */
    void send(WriteWindow<RedisReply> window) {
        if (!waiting.isEmpty()) {
            var writes = waiting;
            waiting = new ArrayList<>();
            send(window, writes);
        }
    }

    private void send(WriteWindow<RedisReply> window, List<Write> writes) {
        var command = replay(writes);
        window.add(new Element(command).bytes(), () -> RowWriter.execute(table, command), (reply, failure) -> {
            if (failure == null && reply.getInteger() == 0) {
                throw lost();
            } else if (failure == null) {
                confirmed = Math.max(confirmed, writes.get(writes.size() - 1).position);
            } else if (!RowWriter.BAD_KEY.contains(failure.reason())) {
                throw failure;
            } else if (writes.size() == 1) {
                onRejected.accept(writes.get(0), failure.getMessage());
            } else {
                sendInHalves(writes);
            }
        });
    }

    /** Finds the write that is at fault, unless they exceed a limit only together. */
    private void sendInHalves(List<Write> writes) {
        var window = new WriteWindow<RedisReply>(1, Pump.TRIES);
        send(window, writes.subList(0, writes.size() / 2));
        send(window, writes.subList(writes.size() / 2, writes.size()));
        window.settle();
    }

    private List<ByteString> replay(List<Write> writes) {
        var arguments = new ArrayList<>(Element.of("REPLAY", run, confirmed).items());
        for (Write write : writes) {
            var position = ByteString.copyFromUtf8(Long.toString(write.position));
            for (var command : write.commands) {
                arguments.add(position);
                arguments.add(ByteString.copyFromUtf8(Integer.toString(command.size())));
                arguments.addAll(command);
            }
        }
        return arguments;
    }

    private RedisFollower.Failure lost() {
        return new RedisFollower.Failure(
                "table '" + name() + "' no longer follows this import: its key " + FOLLOWING.toStringUtf8()
                        + " was deleted or changed, by --finish, a flush, a restore or another import");
    }
}
