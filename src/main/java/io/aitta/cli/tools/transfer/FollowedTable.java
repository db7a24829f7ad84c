package io.aitta.cli.tools.transfer;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.client.ScanPage;
import io.aitta.kv.Element;
import io.aitta.kv.redis.ReplayCommand;
import io.aitta.proto.record.v1.Following;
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

    /** Empty if the table follows no Redis. */
    Optional<Following> following() {
        var status = follow("STATUS");
        return status.getElementsCount() == 0
                ? Optional.empty()
                : Optional.of(Following.newBuilder()
                        .setRunBytes(status.getElements(0).getText())
                        .setPosition(status.getElements(1).getInteger())
                        .build());
    }

    private RedisReply follow(Object... arguments) {
        return table.execute(
                        Element.of("FOLLOW").and(Element.of(arguments).items()).items())
                .await();
    }

    /**
     * Makes the table a part of this run. It deletes nothing but an incomplete snapshot, because applications may have
     * switched over to any other content.
     */
    void claim() {
        var following = following();
        if (following.isPresent() && following.get().getRun().equals(run)) {
            return;
        }
        if (following.map(other -> other.getPosition() >= 0).orElseGet(this::hasKeys)) {
            throw new RedisFollower.Failure("table '" + name() + "' is not empty; "
                    + (following.isPresent() ? "continue its import with --resume and its progress file, or " : "")
                    + "delete its keys with 'aitta -t " + name() + " flush'");
        }
        // An empty table may have expired keys, which REPLAY would see.
        table.flush().await();
        if (follow("START", run, confirmed).getInteger() == 0) {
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
        follow("STOP", run);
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
        return new RedisFollower.Failure("table '" + name()
                + "' no longer follows this import, because of --finish, FOLLOW STOP, a flush, a restore,"
                + " another import, or the upgrade from release 0.1.0" + RedisFollower.START_AGAIN);
    }
}
