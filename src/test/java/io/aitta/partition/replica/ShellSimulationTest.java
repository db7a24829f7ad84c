package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.NodeId;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.Pins;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.record.v1.RequestId;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.sim.MemoryDirectory;
import io.aitta.topology.TopologyCommand;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.LoggerFactory;

/**
 * Replicas with their queues, limits, transport, snapshots and checkpoints keep the store's promises whatever happens
 * to nodes, disks and links.  To repeat one of them with its
 * log, use {@code -Daitta.seed=S}. To plant only some bugs, use {@code -Daitta.shell.bugs=REGEX}.
 *
 * <p>The three lowest bits of a seed say whether its world sets aside random requests, as if their rows were not in memory,
 * whether its nodes are so far apart that their batches overlap, and whether its replicas keep moving. So any eight consecutive
 * seeds cover all combinations. A world with a planted bug has only what that bug needs.
 */
@Tag("slow")
@Tag("simulation")
class ShellSimulationTest {
    private static final Logger LOG = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);

    private static final int MAX_TO_FIND = 60;

    private static final long COLD_READS = 1;
    private static final long DISTANCE = 2;
    private static final long MOVES = 4;

    @TempDir(factory = MemoryDirectory.class)
    Path directory;

    @BeforeAll
    static void beQuiet() {
        LOG.setLevel(Seeds.isRepeating() ? Level.INFO : Level.OFF);
    }

    @AfterAll
    static void beHeard() {
        LOG.setLevel(Level.WARN);
    }

    @Test
    @Simulator(minSeeds = 8, weight = 7)
    void allInvariantsHoldForEverySeed() {
        Seeds.each(seed -> {
            var trace = run(seed, ShellBug.NONE, "world");
            if (hasAll(seed, COLD_READS | DISTANCE | MOVES)) {
                // Otherwise a seed that has passed could still fail, and its failure could not be repeated.
                assertThat(run(seed, ShellBug.NONE, "again"))
                        .as("the second run of the same seed")
                        .isEqualTo(trace);
            }
        });
    }

    @Test
    @Simulator(minSeeds = 2, weight = 2)
    void scriptsThatWriteOnlySometimesAreStrictlySerializable() {
        Seeds.each(seed -> run(seed, ShellBug.NONE, "scripts", world -> world.hasScripts = true));
    }

    @Test
    @Simulator(minSeeds = 2, weight = 2)
    void requestIdsAndLocksKeepTheirPromisesToPlainClients() {
        Seeds.each(seed -> run(seed, ShellBug.NONE, "plain", world -> {
            world.hasPlainClients = true;
            world.clocks.faults = seed % 3 == 0 ? ShellClocks.Faults.ONE_WRONG : ShellClocks.Faults.ALL_STEP;
        }));
    }

    @Test
    @Simulator(minSeeds = 2, weight = 2)
    void rangesAndSnapshotsAreStrictlySerializable() {
        Seeds.each(seed -> run(seed, ShellBug.NONE, "ranges", world -> {
            world.hasOnlyRanges = true;
            world.hasTrouble = world.hasMoves || seed % 3 > 0;
        }));
    }

    @Test
    void aRestartedNodeThatReachesNoOtherDoesNotReportASnapshotAsGone() {
        try (var world = new ShellWorld(1, ShellBug.NONE, directory, event -> {})) {
            world.startQuietly();
            world.await(
                    "there is a primary",
                    SECONDS.toNanos(20),
                    () -> world.primary().isPresent());
            var node = world.primary().orElseThrow();
            var partition = node.ownerOf("k");
            var name = ByteString.copyFromUtf8("name");
            var pinned = new ArrayList<WriteReply>();
            var pin = Write.toKeys(
                    partition,
                    SlotRange.ALL,
                    Pins.take(Pin.newBuilder().setName(name).setLifetimeMillis(60_000), SlotRange.ALL));
            node.process().orElseThrow().write(pin, SECONDS.toNanos(5), pinned::add);
            // Longer than a checkpoint takes, so that the restart does not replay the pin.
            world.until(world.time.nanos() + SECONDS.toNanos(3));
            node.kill();
            world.network.isolate(node.id, SECONDS.toNanos(3));
            node.start();

            var level = new ReadLevel.Pinned(
                    name, SlotRange.ALL, 0, pinned.getFirst().index(), 0);
            var gets = List.of(GetOperation.newBuilder().setKey(name).build());
            var process = node.process().orElseThrow();
            var replies = new ArrayList<GetReply>();
            for (int second = 0; second < 10; second++) {
                process.router
                        .getFirst(partition, gets, level, process.deadline(SECONDS.toNanos(1)))
                        .thenAccept(replies::add);
                world.until(world.time.nanos() + SECONDS.toNanos(1));
            }

            assertThat(replies)
                    .noneMatch(
                            reply -> reply instanceof Rejection told && told.reason() == ErrorReason.SNAPSHOT_EXPIRED)
                    .last()
                    .isInstanceOf(GetReply.Found.class);
        }
    }

    @Test
    void anIdlePartitionDeletesItsRequestIdsAfterTenMinutesWhateverTheClocksShow() {
        try (var world = new ShellWorld(1, ShellBug.NONE, directory, event -> {})) {
            world.checkpointInterval = Duration.ofMinutes(5);
            world.startQuietly();
            world.await(
                    "there is a primary",
                    SECONDS.toNanos(20),
                    () -> world.primary().isPresent());
            var node = world.primary().orElseThrow();
            var process = node.process().orElseThrow();
            var key = ByteString.copyFromUtf8("k");
            var id = RequestId.newBuilder().setHash(ByteString.copyFrom(new byte[16]));
            byte[] delete = Operations.with(
                    Operations.delete(key, null), Operation.newBuilder().setRequestId(id));
            process.write(
                    Write.toKeys(node.ownerOf("k"), KeySlots.of(List.of(key)), delete),
                    SECONDS.toNanos(5),
                    reply -> {});
            var store = process.store.replica(node.ownerOf("k"));
            world.clocks.stepAll(Duration.ofDays(1).toMillis());
            world.until(world.time.nanos() + SECONDS.toNanos(595));
            assertThat(store.applyState().hasRequestWindows()).isTrue();

            world.clocks.stepAll(-Duration.ofDays(1).toMillis());
            world.until(world.time.nanos() + SECONDS.toNanos(70));
            assertThat(store.applyState().hasRequestWindows()).isFalse();
        }
    }

    @Test
    void aLostResponseHoldsUpItsLaneOnlyUntilTheConnectionBreaks() {
        try (var world = new ShellWorld(1, ShellBug.NONE, directory, event -> {})) {
            world.nodes().forEach(ShellNode::start);
            world.await(
                    "there is a primary",
                    SECONDS.toNanos(20),
                    () -> world.primary().isPresent());
            world.until(world.time.nanos() + SECONDS.toNanos(2));
            var primary = world.primary().orElseThrow();
            var other =
                    world.nodes().stream().filter(n -> n != primary).findFirst().orElseThrow();
            var key = ByteString.copyFromUtf8("k");
            var write = Write.toKeys(other.ownerOf("k"), KeySlots.of(List.of(key)), Operations.delete(key, null));
            var replies = new ArrayList<WriteReply>();

            world.links.cut(primary.id, other.id, SECONDS.toNanos(1));
            other.process().orElseThrow().write(write, SECONDS.toNanos(30), replies::add);
            world.until(world.time.nanos() + MILLISECONDS.toNanos(100));
            world.stopFaults();
            other.process().orElseThrow().write(write, SECONDS.toNanos(1), replies::add);
            world.until(world.time.nanos() + SECONDS.toNanos(2));

            assertThat(replies).hasSize(2).hasOnlyElementsOfType(WriteReply.Done.class);
        }
    }

    @Test
    @Simulator(minSeeds = 2, weight = 2)
    void wrongClocksChangeNoResult() {
        Seeds.each(seed -> run(seed, ShellBug.NONE, "clocks", world -> {
            world.clocks.faults = seed % 3 == 0 ? ShellClocks.Faults.ALL_STEP : ShellClocks.Faults.ONE_WRONG;
            world.hasTimedClients = true;
        }));
    }

    @Test
    @Simulator(minSeeds = 2, weight = 1)
    void machinesWhoseClocksStandStillServeNoStaleRead() {
        Seeds.each(seed -> run(seed, ShellBug.NONE, "paused", world -> world.hidesSuspensions = true));
    }

    @Test
    @Simulator(minSeeds = 2, weight = 1)
    void locksAreExclusiveAndFairWhileClocksStepAndReplicasMove() {
        Seeds.each(seed -> run(seed, ShellBug.NONE, "locks", world -> {
            world.hasPlainClients = true;
            world.hasOnlyLocks = true;
            world.hasTrouble = seed % 2 == 0;
            world.hasMoves |= !world.hasTrouble;
            world.clocks.faults = seed % 6 == 0 ? ShellClocks.Faults.NONE : ShellClocks.Faults.ALL_STEP;
        }));
    }

    @Test
    @Simulator(minSeeds = 2, weight = 1)
    void theKeysOfALeaseVanishTogetherAndNeverEarly() {
        Seeds.each(seed -> run(seed, ShellBug.NONE, "leases", world -> {
            world.hasOnlyLeases = true;
            world.hasTrouble = seed % 5 > 0;
            world.hidesSuspensions = seed % 4 == 0;
            world.clocks.faults = seed % 3 == 0 ? ShellClocks.Faults.ONE_WRONG : ShellClocks.Faults.ALL_STEP;
        }));
    }

    /** Pekko's default circuit breaker would open after five failed recoveries, and stay open for a minute. */
    @Test
    void replicasCatchUpAfterManyOfThemFailedToOpenTheirBinlogs() {
        try (var world = new ShellWorld(3, ShellBug.NONE, directory, event -> {})) {
            // Enough replicas, however few splits the seed allows.
            var idle = CreateTableRequest.newBuilder().setName("idle").setPartitions(5);
            world.orchestrator.apply(new TopologyCommand.ByAdmin(idle.build(), world.ids(), 3, 0));
            world.time.after(SECONDS.toNanos(6), () -> {
                var node = world.node(new NodeId("n3"));
                node.process().ifPresent(running -> node.kill());
                node.disk().fail(SECONDS.toNanos(2));
                node.start();
            });
            world.run();
        }
    }

    /** The simulation must find each planted fault. Otherwise it would prove nothing when it finds none. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void findsEveryPlantedBug(ShellBug planted) {
        assumeTrue(planted.name().matches(System.getProperty("aitta.shell.bugs", ".*")));

        Seeds.find(planted, seedThatFinds(planted), MAX_TO_FIND, seed -> run(seed, planted, planted.name()));
    }

    private static long seedThatFinds(ShellBug planted) {
        return switch (planted) {
            case READS_EXPIRE_BY_THE_CLOCK,
                    CONDITION_MISSES_PHANTOMS,
                    CHILD_FORGETS_SESSIONS,
                    CHILD_STARTS_BEFORE_SPLIT -> 2;
            case PURGES_BEFORE_WRITE_BACK, TORN_SNAPSHOT -> 3;
            case KEEPS_PENDING_EFFECTS, RESPONDS_BEFORE_COMMIT, RESUMES_ANOTHER_SNAPSHOT -> 4;
            case CHILD_VOTES_BEFORE_FLUSH, MOVE_LOSES_LOCKS -> 7;
            case LOCK_ENDS_WITH_ITS_KEY -> 2;
            case DROP_FREES_LOCK -> 19;
            case DEPOSED_PRIMARY_RENEWS -> 4;
            case CANCELLED_CALL_RELEASES_LATER_GRANT -> 59;
            case RESPONSES_LOST -> 8;
            case FAILOVER_LOSES_LOCKS -> 12;
            case READS_TRUST_THE_LEASE -> 13;
            case RANGE_MISSES_LOCKED_INSERT -> 24;

            case FAILS_CONDITION_WITHOUT_LEASE -> 33;

            case EVALUATES_TOO_EARLY -> 50;

            default -> 1;
        };
    }

    private static long variantOf(long seed, ShellBug planted) {
        return switch (planted) {
            case NONE -> seed;
            case RESPONDS_BEFORE_COMMIT -> DISTANCE;
            case MOVE_LOSES_LOCKS -> MOVES;
            default -> 0;
        };
    }

    private static boolean hasAll(long seed, long bits) {
        return (seed & bits) == bits;
    }

    /** @return what happened */
    private List<String> run(long seed, ShellBug planted, String name) {
        return run(seed, planted, name, world -> {
            world.hasScripts = planted == ShellBug.SCRIPTS_READ_SECONDARIES;
            world.hidesSuspensions =
                    planted == ShellBug.READS_TRUST_THE_LEASE || planted == ShellBug.DEPOSED_PRIMARY_RENEWS;
            world.hasOnlyRanges = planted.needsRanges();
            world.hasPlainClients = planted.needsPlainClients();
            world.hasTimedClients = planted.needsTimedClients();
            world.clocks.faults = planted.clockFaults();
            world.hasOnlyLeases = planted.needsLeases();
            ShellLocks.prepare(world);
        });
    }

    private List<String> run(long seed, ShellBug planted, String name, Consumer<ShellWorld> clients) {
        List<String> trace = new ArrayList<>();
        try (var world = new ShellWorld(seed, planted, directory.resolve(name + "-" + seed), trace::add)) {
            long variant = variantOf(seed, planted);
            world.hasColdReads = hasAll(variant, COLD_READS);
            world.distanceNanos = hasAll(variant, DISTANCE) ? MILLISECONDS.toNanos(6) : 0;
            world.hasMoves = hasAll(variant, MOVES);
            clients.accept(world);
            world.run();
            return trace;
        } catch (AssertionError | RuntimeException broken) {
            throw new AssertionError(broken + "\n" + String.join("\n", trace), broken);
        } finally {
            if (Boolean.getBoolean("aitta.shell.trace")) {
                trace.forEach(System.out::println);
            }
        }
    }
}
