package io.aitta.tools.transfer.redis;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.redis.port.RespClient;
import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The writes of an {@link ExportSimulation}. Most are not idempotent, so that a repeated or lost one shows. */
final class ExportWorkload {
    /** The list "large" does not fit into one batch of the export. It never has fewer items than this. */
    static final int LARGE_ITEMS = 160;

    /** The list "queue" is long enough that an edit in its middle leaves a hole or a fractional position. */
    private static final int QUEUE_ITEMS = 400;

    /** # is a digit, and ? a number below {@link #QUEUE_ITEMS}. */
    private static final List<String> COMMANDS = List.of(
            "INCR counter#",
            "APPEND string# ?",
            "SET string# ? EX 7200",
            "DEL string# short#",
            "RPUSH short# # # #",
            "LREM short# 1 #",
            "LREM queue 1 ?",
            "LREM queue 0 new#",
            "LINSERT queue BEFORE ? new#",
            "LINSERT queue AFTER 20# new#",
            "LSET queue 1# set?",
            "LSET queue 20# set?",
            "LPOP queue #",
            "RPUSH queue ? ?",
            "LTRIM queue 1 -3",
            "HINCRBY hash f# 1",
            "HEXPIRE hash 7200 FIELDS 1 f#",
            "SADD set ? ?",
            "ZINCRBY zset 0.1 m#",
            "PFADD visitors ?",
            "XADD stream MAXLEN 20 * n ?",
            "XREADGROUP GROUP g c# COUNT 2 STREAMS stream >");

    private static final Pattern PLACEHOLDER = Pattern.compile("[#?]");

    private final AittaTable table;
    private final RespClient client;
    private final Random random;
    private boolean hasLargeList;

    ExportWorkload(AittaTable table, RespClient client, Random random) {
        this.table = table;
        this.client = client;
        this.random = random;
    }

    void fill(boolean withLargeList) {
        table.flush().await();
        run("RPUSH queue "
                + IntStream.range(0, QUEUE_ITEMS).mapToObj(String::valueOf).collect(Collectors.joining(" ")));
        run("XGROUP CREATE stream g 0 MKSTREAM");
        hasLargeList = withLargeList;
        for (int part = 0; withLargeList && part < 4; part++) {
            run("RPUSH large pivot" + (" " + "x".repeat(8_000)).repeat(LARGE_ITEMS / 4));
        }
        IntStream.range(0, 10).forEach(i -> write());
    }

    void write() {
        int choice = random.nextInt(COMMANDS.size() + 2);
        if (choice < COMMANDS.size()) {
            run(PLACEHOLDER
                    .matcher(COMMANDS.get(choice))
                    .replaceAll(found -> "" + random.nextInt(found.group().equals("#") ? 10 : QUEUE_ITEMS)));
        } else if (choice == COMMANDS.size()) {
            table.deleteRange(KeyRange.ofPrefix("s")).await();
            run("XGROUP CREATE stream g 0 MKSTREAM");
        } else if (hasLargeList) {
            run("LINSERT large AFTER pivot " + random.nextInt());
        }
    }

    private void run(String command) {
        assertThat(String.valueOf(client.call(command.split(" ")))).doesNotContainPattern("^-[A-Z]");
    }
}
