package io.aitta.tools.transfer.redis;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.keys.ExactContent;
import io.aitta.tools.transfer.ClusterClock;
import io.aitta.tools.transfer.redis.RedisExporter.Check;
import io.aitta.tools.transfer.redis.RedisExporter.Mode;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.IntFunction;

/**
 * One migration with the real exporter, a real node and a real server, in virtual time. A step is a request of the
 * exporter to Redis. Before each step, the table may be written, and a {@link Fault} may strike. A simulated operator
 * runs the commands, and does what each error message says. The rules:
 *
 * <ul>
 *   <li>The advice leads to success, and then Redis equals the table.
 *   <li>A comparison finds a difference only if keys were evicted, or written by a client. So a repair cannot hide a bug.
 *   <li>A reader of Redis never sees a part of a large key.
 * </ul>
 */
final class ExportSimulation implements RedisExporter.Listener {
    enum Fault {
        LOST_REQUEST,
        LOST_REPLY,
        /** The exporter stops waiting for the reply, and the request arrives some steps later. */
        TIMEOUT,
        BUSY,
        /** Redis cannot be reached until the command has failed. */
        OUTAGE,
        OUT_OF_MEMORY,
        KILL_BEFORE,
        KILL_AFTER,
        /** Redis restarts from an older file. */
        RESTART,
        /** Redis fails over to a replica that lags, behind a proxy that keeps the connection open. */
        SILENT_ROLLBACK,
        /** Any key is evicted, perhaps one of the export's own. The policy that allows it may be reverted at once. */
        EVICTION,
        FOREIGN_WRITE,
        SECOND_EXPORTER,
        /** The exporter reconnects, and its temporary directory is full from then on. */
        FULL_DISK
    }

    enum Scenario {
        COPY,
        FOLLOW_AND_FINISH,
        FINISH_WITHOUT_COMPARISON
    }

    /** Each is planted by changing what the exporter sends or receives. */
    enum Bug {
        NONE,
        SCRIPT_ACCEPTS_ANY_STATE,
        OUTDATED_KEYS_ARE_FORGOTTEN,
        ITEM_IS_INSERTED_ON_THE_WRONG_SIDE,
        LARGE_KEY_IS_WRITTEN_IN_PLACE,
        EVICTIONS_ARE_IGNORED,
        RESTARTS_ARE_IGNORED,
        FINISH_DOES_NOT_COMPARE
    }

    /** @param client a connection to the table, which is named {@link #TABLE} */
    record Stage(AittaClient aitta, RespClient client, RealRedis server) {}

    static final String TABLE = "7";

    private static final Duration DEADLINE = Duration.ofSeconds(30);
    private static final int MAX_COMMANDS = 60;

    /** Replaces the database ARGV[2] with a copy of the database ARGV[1]. */
    private static final String COPY_DATABASE = "redis.call('SELECT', ARGV[2]) redis.call('FLUSHDB')"
            + " redis.call('SELECT', ARGV[1]) for _, key in ipairs(redis.call('KEYS', '*')) do"
            + " redis.call('COPY', key, key, 'DB', ARGV[2]) end";

    private final Stage stage;
    private final RespClient redis;
    private final Random random;
    private final Scenario scenario;
    private final Bug bug;
    private final ExportWorkload workload;
    private final List<String> history = new ArrayList<>();
    private final List<List<ByteString>> lateRequests = new ArrayList<>();

    private IntFunction<Optional<Fault>> faults = step -> Optional.empty();
    private RedisProxy proxy;
    private RedisExporter exporter;
    private int steps;
    private int writesLeft;
    private int evictions;
    private int restarts;
    private volatile boolean isDiskFull;
    private boolean isDamaged;
    private boolean isKilled;
    private boolean isDown;
    private boolean hasFollowedAll;
    private Throwable violation;

    // The operator's next command.
    private Mode mode;
    private boolean resume;
    private Check check;

    ExportSimulation(Stage stage, long seed, Scenario scenario, Bug bug) {
        this.stage = stage;
        this.scenario = scenario;
        this.bug = bug;
        redis = stage.server.client();
        // The first numbers of consecutive seeds are alike.
        random = new Random(new Random(seed).nextLong());
        workload = new ExportWorkload(stage.aitta.table(TABLE), stage.client, random);
    }

    /** Runs with up to eight faults of these kinds, at random steps. */
    void runWith(List<Fault> kinds, boolean withLargeList) throws IOException {
        int[] left = {8};
        int distance = 4 + random.nextInt(30);
        run(withLargeList, 60, step -> {
            boolean strikes = !kinds.isEmpty() && random.nextInt(distance) == 0 && left[0]-- > 0;
            return strikes ? Optional.of(kinds.get(random.nextInt(kinds.size()))) : Optional.empty();
        });
    }

    /** Runs with one fault, and returns whether the migration had that many steps. */
    boolean runWith(Fault fault, int atStep) throws IOException {
        run(false, 4, step -> Optional.of(fault).filter(due -> step == atStep));
        return steps >= atStep;
    }

    private void run(boolean withLargeList, int writes, IntFunction<Optional<Fault>> schedule) throws IOException {
        redis.call("FLUSHALL");
        allowEviction(false);
        workload.fill(withLargeList);
        faults = schedule;
        writesLeft = scenario == Scenario.COPY ? 0 : writes;
        startAgain();
        try (var opened = new RedisProxy(stage.server.address(), this::step)) {
            proxy = opened;
            for (int commands = 0; !runCommand(); commands++) {
                assertThat(commands).as("the advice leads to success").isLessThan(MAX_COMMANDS);
            }
            var expected = ExactContent.of(stage.client);
            var actual = ExactContent.of(redis);
            assertThat(actual.keySet()).isEqualTo(expected.keySet());
            assertThat(expected.keySet())
                    .as("the keys that differ")
                    .noneMatch(key -> !expected.get(key).equals(actual.get(key)));
        } catch (AssertionError e) {
            throw new AssertionError(e.getMessage() + "\n" + scenario + "\n" + String.join("\n", history), e);
        }
    }

    private void log(String event) {
        history.add("step " + steps + ": " + event);
        if (Seeds.isRepeating()) {
            System.out.println(history.get(history.size() - 1));
        }
    }

    // ---- the operator

    /** Runs the next command, and returns whether the migration is complete. */
    private boolean runCommand() throws IOException {
        log(mode + (resume ? " --resume " : " ") + check);
        hasFollowedAll = false;
        isKilled = false;
        isDown = false;
        exporter = exporter(proxy.port(), () -> {
            if (mode == Mode.FOLLOW && writesLeft == 0 && hasFollowedAll) {
                exporter.stop();
            }
        });
        Optional<String> error = Optional.empty();
        boolean isComplete = false;
        try {
            isComplete = exporter.run(mode, resume, check).complete();
        } catch (TransferFailure e) {
            error = Optional.of(e.getMessage());
        } catch (IOException cannotConnect) {
            error = Optional.of("");
        }
        // This also waits for the proxy's current step.
        proxy.disconnect();
        if (violation instanceof AssertionError broken) {
            throw broken;
        } else if (violation != null) {
            throw new IllegalStateException(violation);
        } else if (isComplete) {
            assertThat(redis.call("KEYS", "aitta:*")).isEqualTo(List.of());
        } else if (isKilled) {
            resume = true;
        } else if (error.isEmpty()) {
            mode = Mode.FINISH;
        } else if (!error.get().isEmpty()) {
            log(error.get());
            return followAdvice(error.get());
        }
        return isComplete;
    }

    /** Returns whether the migration has turned out to be complete. */
    private boolean followAdvice(String error) throws IOException {
        if (error.contains("--verify shows") && mode != Mode.FOLLOW && verify()) {
            return true;
        }
        if (error.contains("'CONFIG SET maxmemory-policy noeviction'")) {
            allowEviction(false);
        }
        if (error.contains("free some")) {
            isDiskFull = false;
        }
        if (error.contains("flush the database in Redis and start again") || error.contains("keys with FLUSHDB")) {
            redis.call("FLUSHALL");
            startAgain();
        } else if (error.contains("start an export with --follow")) {
            startAgain();
        } else if (error.contains("'--finish --repair' makes")) {
            check = Check.REPAIR;
        } else if (error.matches(".*continue (it )?with '?(--follow )?--resume.*")) {
            resume = true;
        } else if (!error.contains("run '--finish --repair' again")) {
            throw new AssertionError("an error without advice: " + error);
        }
        return false;
    }

    private void startAgain() {
        mode = scenario == Scenario.COPY ? Mode.COPY : Mode.FOLLOW;
        resume = false;
        boolean compares = scenario != Scenario.FINISH_WITHOUT_COMPARISON && bug != Bug.FINISH_DOES_NOT_COMPARE;
        check = compares ? Check.COMPARE : Check.SKIP;
    }

    private boolean verify() throws IOException {
        var listener = new Comparison.Listener() {
            @Override
            public void compared(long keys) {}

            @Override
            public void awaitFollower() {}

            @Override
            public void differ(Map<ByteString, String> differences) {}
        };
        var direct = address(stage.server.address().getPort());
        return Comparison.run(stage.aitta.table(TABLE), new ClusterClock(stage.aitta), direct, 0, listener)
                .isEqual();
    }

    private RedisExporter exporter(int port, Runnable onSleep) {
        var host = new SimulatedExportHost(onSleep, () -> isDiskFull);
        return new RedisExporter(stage.aitta, TABLE, DEADLINE, address(port), this, host);
    }

    private static RedisAddress address(int port) {
        return RedisAddress.parse("redis://127.0.0.1:" + port, null, null);
    }

    @Override
    public void copied(long rows, long bytes) {}

    @Override
    public void followed(long rows, String lag) {
        hasFollowedAll = true;
    }

    @Override
    public void differs(ByteString key, String how) {
        assertThat(isDamaged)
                .as("the key '%s' %s, although only the export has touched Redis", key.toStringUtf8(), how)
                .isTrue();
    }

    @Override
    public void warn(String sentence) {
        log(sentence);
    }

    // ---- the network and the server

    private Optional<RedisReply> step(List<ByteString> request) {
        try {
            if (isKilled || isDown) {
                return Optional.empty();
            }
            steps++;
            for (int writes = random.nextInt(3); writes > 0 && writesLeft > 0; writes--, writesLeft--) {
                workload.write();
            }
            if (random.nextInt(10) == 0) {
                redis.call("EVAL", COPY_DATABASE, "0", "0", "1");
            }
            if (!lateRequests.isEmpty() && random.nextInt(10) == 0) {
                forward(lateRequests.remove(0));
            }
            var fault = faults.apply(steps);
            return fault.isPresent() ? strike(fault.get(), request) : Optional.of(forward(request));
        } catch (IOException | RuntimeException | AssertionError e) {
            violation = e;
            return kill();
        }
    }

    private Optional<RedisReply> strike(Fault fault, List<ByteString> request) throws IOException {
        String name = request.get(0).toStringUtf8();
        log(fault + " at " + name);
        switch (fault) {
            case LOST_REQUEST, LOST_REPLY, KILL_BEFORE, KILL_AFTER -> {
                if (fault == Fault.LOST_REPLY || fault == Fault.KILL_AFTER) {
                    forward(request);
                }
                return fault == Fault.KILL_BEFORE || fault == Fault.KILL_AFTER ? kill() : Optional.empty();
            }
            case TIMEOUT -> {
                lateRequests.add(request);
                return Optional.empty();
            }
            case OUTAGE -> {
                isDown = true;
                return Optional.empty();
            }
            case BUSY -> {
                return error("BUSY Redis is busy running a script");
            }
            case OUT_OF_MEMORY -> {
                if (name.equals("EVAL")) {
                    return error("OOM command not allowed when used memory > 'maxmemory'");
                }
            }
            case RESTART -> {
                rollBack();
                proxy.disconnect();
                return Optional.empty();
            }
            case SILENT_ROLLBACK -> rollBack();
            case FULL_DISK -> {
                isDiskFull = true;
                return Optional.empty();
            }
            case EVICTION -> {
                // An eviction just before the export's last script is as good as one after the export.
                if (!name.equals("EVAL") || !request.get(6).isEmpty()) {
                    evict();
                }
            }
            case FOREIGN_WRITE -> {
                // Nothing can notice a write after the key was compared.
                if (scenario == Scenario.FOLLOW_AND_FINISH && mode == Mode.FOLLOW) {
                    isDamaged = true;
                    redis.call("SET", List.of("foreign", "counter1", "queue").get(random.nextInt(3)), "-7");
                }
            }
            case SECOND_EXPORTER -> runSecondExporter();
        }
        return Optional.of(forward(request));
    }

    /** The next server has older data, another run id, and has evicted nothing. */
    private void rollBack() {
        redis.call("EVAL", COPY_DATABASE, "0", "1", "0");
        restarts++;
        evictions = 0;
    }

    private Optional<RedisReply> kill() {
        isKilled = true;
        exporter.stop();
        return Optional.empty();
    }

    private static Optional<RedisReply> error(String text) {
        return Optional.of(RedisReply.newBuilder()
                .setKind(RedisReply.Kind.ERROR)
                .setText(ByteString.copyFromUtf8(text))
                .build());
    }

    /** Redis would choose the key at random, so the simulation deletes it, and adds it to the counter in INFO. */
    private void evict() {
        var keys = ((List<?>) redis.call("KEYS", "*"))
                .stream().map(String::valueOf).sorted().toList();
        if (!keys.isEmpty()) {
            redis.call("DEL", keys.get(random.nextInt(keys.size())));
            evictions++;
            isDamaged = true;
            allowEviction(random.nextBoolean());
        }
    }

    private void allowEviction(boolean isAllowed) {
        redis.call("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", isAllowed ? "allkeys-lru" : "noeviction");
    }

    /** Lets another exporter take over for one pass, while a request of the first is on its way. */
    private void runSecondExporter() throws IOException {
        if (scenario != Scenario.COPY) {
            var second = new RedisExporter[1];
            second[0] = exporter(stage.server.address().getPort(), () -> second[0].stop());
            try {
                second[0].run(Mode.FOLLOW, true, Check.COMPARE);
            } catch (TransferFailure e) {
                log("the second exporter fails: " + e.getMessage());
            }
        }
    }

    private RedisReply forward(List<ByteString> request) throws IOException {
        String name = request.get(0).toStringUtf8();
        var reply = proxy.forward(name.equals("EVAL") ? withBug(request) : request);
        if (name.equals("EVAL") && !isDamaged) {
            assertThat((long) redis.call("LLEN", "large"))
                    .as("the length of the large list")
                    .matches(length -> length == 0 || length >= ExportWorkload.LARGE_ITEMS);
        }
        return name.equals("INFO")
                ? reply.toBuilder().setText(withFaults(reply.getText())).build()
                : reply;
    }

    private ByteString withFaults(ByteString info) {
        if (evictions > 0 && bug != Bug.EVICTIONS_ARE_IGNORED) {
            info = replace(info, "\nevicted_keys:0", "\nevicted_keys:" + evictions);
        }
        return restarts > 0 && bug != Bug.RESTARTS_ARE_IGNORED
                ? replace(info, "\nrun_id:", "\nrun_id:" + restarts + "-")
                : info;
    }

    private List<ByteString> withBug(List<ByteString> eval) {
        var changed = new ArrayList<>(eval);
        switch (bug) {
            case SCRIPT_ACCEPTS_ANY_STATE -> changed.set(1, replace(eval.get(1), "~= ARGV[1] then", "== nil then"));
            case OUTDATED_KEYS_ARE_FORGOTTEN -> changed.set(1, replace(eval.get(1), "'SADD'", "'SISMEMBER'"));
            case ITEM_IS_INSERTED_ON_THE_WRONG_SIDE -> changed.set(1, replace(eval.get(1), "'AFTER'", "'BEFORE'"));
            case LARGE_KEY_IS_WRITTEN_IN_PLACE ->
                changed.replaceAll(
                        word -> word.equals(RedisDatabase.STAGING_KEY) ? ByteString.copyFromUtf8("large") : word);
            default -> {}
        }
        return changed;
    }

    private static ByteString replace(ByteString text, String part, String replacement) {
        return ByteString.copyFromUtf8(text.toStringUtf8().replace(part, replacement));
    }
}
