package io.aitta.node;

import static io.aitta.node.DataFixturesTest.run;
import static io.aitta.node.DataFixturesTest.send;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.SetOptions;
import io.aitta.client.VersionedValue;
import io.aitta.client.WatchTarget;
import io.aitta.proto.v1.ErrorReason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Writes and verifies what {@link DataFixturesTest} has since cluster version 7. The keys are in a table of their own, and not in
 * {@code keys.txt}, because a restore into another cluster ends their lease.
 */
final class Version7Fixtures {
    /** Has the {@link Handles}. Only the releases since cluster version 7 have this file. */
    private static final String FILE = "handles.txt";

    private static final String TABLE = "leased";

    /** In each phase, so that they lie in both partitions. */
    private static final int ATTACHED_KEYS = 8;

    private static final Duration LIMIT = Duration.ofMinutes(2);

    /** What the release has returned to its client. */
    record Handles(String lease, long versionInDroppedTable, ByteString snapshot, ByteString watchToken) {
        void writeTo(Path release) throws IOException {
            var hex = HexFormat.of();
            Files.write(
                    release.resolve(FILE),
                    List.of(
                            lease,
                            Long.toString(versionInDroppedTable),
                            hex.formatHex(snapshot.toByteArray()),
                            hex.formatHex(watchToken.toByteArray())));
        }

        static Handles of(Path release) throws IOException {
            var lines = Files.readAllLines(release.resolve(FILE));
            return new Handles(
                    lines.get(0),
                    Long.parseLong(lines.get(1)),
                    ByteString.fromHex(lines.get(2)),
                    ByteString.fromHex(lines.get(3)));
        }
    }

    private Version7Fixtures() {}

    static boolean areIn(Path release) {
        return Files.exists(release.resolve(FILE));
    }

    /** Writes what reaches RocksDB and the full backup, and returns a lease. The nodes count its day from their start. */
    static String writeFirst(Path dir, AittaNode node) {
        run(dir, node, "user create prometheus monitor");
        run(dir, node, "config set quota.user.cart keys=1234");
        run(dir, node, "table create " + TABLE + " --partitions 2 --previous-values on");
        run(dir, node, "region place --table " + TABLE + " --voters default");
        try (var client = clientOf(node)) {
            var table = client.table(TABLE);
            table.set("plain", "first").await();
            return attach(table, table.grantLease(Duration.ofDays(1)).await(), "in-store-");
        }
    }

    /** Writes what is only in the binlog, and in the incremental backup. */
    static Handles writeLater(Path dir, AittaNode node, String lease) {
        try (var client = clientOf(node)) {
            var table = client.table(TABLE);
            // The pins of one partition, and their release. Those of the whole table come with the coordinator's locks.
            table.snapshot(KeyRange.ofTag("tag"), Duration.ofHours(1)).close();
            var open = table.snapshot(KeyRange.all(), Duration.ofSeconds(5));
            table.set("plain", "later").await();
            attach(table, lease, "in-binlog-");
            table.revokeLease(attach(table, table.grantLease(Duration.ofDays(1)).await(), "revoked-"))
                    .await();
            return new Handles(lease, versionInNewTable(dir, node, client), open.id(), open.watchToken());
        }
    }

    private static String attach(AittaTable table, String lease, String prefix) {
        IntStream.range(0, ATTACHED_KEYS)
                .forEach(i -> table.set(prefix + i, "here", SetOptions.DEFAULT.attachedTo(lease))
                        .await());
        return lease;
    }

    /** Drops the table afterwards, which leaves a version floor in the topology. */
    private static long versionInNewTable(Path dir, AittaNode node, AittaClient client) {
        run(dir, node, "table create dropped");
        long version = client.table("dropped").set("key", "value").await();
        run(dir, node, "table drop dropped --yes");
        return version;
    }

    /** For a node on the release's data directory. */
    static void verifyDataDirectory(Path dir, Path release, AittaNode node) throws IOException {
        // A lock's key without a time to live holds the lock only with its record in _meta.
        assertThat(send(node, List.of("SELECT locks", "PTTL leader")).getLast()).endsWith(" -1");
        var handles = Handles.of(release);
        try (var client = clientOf(node)) {
            var table = client.table(TABLE);
            verifySnapshot(table, handles.snapshot());
            table.set("plain", "reopened").await();
            try (var changes = table.watch(WatchTarget.key("plain"), handles.watchToken())) {
                for (String previous : List.of("first", "later")) {
                    assertThat(changes.poll(LIMIT).orElseThrow().previous().map(VersionedValue::utf8))
                            .contains(previous);
                }
            }
            run(dir, node, "node end-maintenance n1");
            assertThat(versionInNewTable(dir, node, client)).isGreaterThan(handles.versionInDroppedTable() + 1_000);
        }
        verifyLease(release, node);
    }

    /** The binlog has the snapshot's pins, and no release. In a fixture that has just been written, their replay counts again. */
    private static void verifySnapshot(AittaTable table, ByteString snapshot) {
        Await.until(
                "the snapshot has expired",
                LIMIT,
                () -> catchThrowable(() ->
                                        table.atSnapshot(snapshot).get("plain").await())
                                instanceof AittaException.Rejected gone
                        && gone.reason() == ErrorReason.SNAPSHOT_EXPIRED);
        try (var now = table.snapshot()) {
            assertThat(now.get("plain").await().map(VersionedValue::utf8)).contains("later");
        }
    }

    /** For a node on the release's data directory, also after a restore of its table. Ends the lease. */
    static void verifyLease(Path release, AittaNode node) throws IOException {
        String lease = Handles.of(release).lease();
        try (var client = clientOf(node)) {
            var table = client.table(TABLE);
            assertThat(table.keepAlive(lease).await()).isTrue();
            assertThat(table.countExactly(KeyRange.all()).await().keys()).isEqualTo(1 + 2 * ATTACHED_KEYS);
            table.revokeLease(lease).await();
            assertThat(send(node, List.of("SELECT " + TABLE, "KEYS *")).getLast())
                    .endsWith(" [plain]");
        }
    }

    /** For a node on the release's data directory, and for another cluster after a restore. */
    static void verifySettings(Path dir, AittaNode node) {
        assertThat(run(dir, node, "user list")).containsPattern("(?m)^prometheus .* monitor$");
        assertThat(run(dir, node, "config show quota.user.cart")).contains("keys=1234");
        assertThat(run(dir, node, "region list")).containsPattern("(?m)^" + TABLE + " +default\\b");
        assertThat(run(dir, node, "table list")).contains(TABLE + " keeps previous values");
    }

    private static AittaClient clientOf(AittaNode node) {
        return AittaClient.builder()
                .endpoints(node.endpoint())
                .token(DataFixturesTest.ADMIN_TOKEN)
                .deadline(Duration.ofMinutes(1))
                .build();
    }
}
