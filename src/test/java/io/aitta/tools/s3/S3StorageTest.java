package io.aitta.tools.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupStorage;
import io.aitta.tools.s3.FaultyS3.Fault;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Duration;
import java.util.HashMap;
import java.util.NavigableMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** For how long the client repeats which requests, and what it says about versioned buckets. */
@Timeout(120)
class S3StorageTest {
    private static final String VERSIONS =
            "<NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration>";
    private static final String MARKERS =
            "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
    private static final String ENABLED = "<Rule><Status>Enabled</Status>";

    private final NavigableMap<String, byte[]> objects = new ConcurrentSkipListMap<>();
    private FaultyS3 s3;
    private BackupStorage storage;

    @BeforeEach
    void start() throws IOException {
        objects.put("shop/file", new byte[] {1, 2, 3});
        s3 = new FaultyS3(objects, 1);
        storage = s3.open();
    }

    @AfterEach
    void stop() throws IOException {
        storage.close();
        s3.close();
    }

    private boolean create(String name) throws IOException {
        try (var upload = storage.create(name)) {
            return upload.commit();
        }
    }

    @Test
    void anOutageOfMinutesIsOutlastedWithAWarning() throws IOException {
        var attempts = new AtomicInteger();
        s3.faults = request -> attempts.incrementAndGet() <= 60 ? Fault.INTERNAL_ERROR : Fault.NONE;

        assertThat(storage.read("shop/file")).hasBinaryContent(new byte[] {1, 2, 3});

        assertThat(s3.warnings)
                .singleElement()
                .asString()
                .contains("retrying for up to 300 s", "shop/file", "HTTP 500");
    }

    @Test
    void aLongerOutageFailsOneRequestLateAndTheNextOnesAtOnce() throws IOException {
        s3.faults = request -> Fault.SLOW_DOWN;
        assertThatThrownBy(() -> storage.list("")).hasMessageContaining("HTTP 503");
        assertThatThrownBy(() -> storage.delete("shop/file")).hasMessageContaining("HTTP 503");
        assertThat(s3.clock.elapsed()).isBetween(Duration.ofSeconds(300), Duration.ofSeconds(305));

        s3.recover();
        assertThat(storage.list("")).containsExactly("shop");
        var attempts = new AtomicInteger();
        s3.faults = request -> attempts.incrementAndGet() <= 3 ? Fault.SLOW_DOWN : Fault.NONE;
        assertThat(storage.list("")).containsExactly("shop");
    }

    @Test
    void aWrongAddressFailsSoonerThanAServerThatHasGone() throws IOException {
        // The port is ours, and refuses connections.
        try (var unused = new Socket()) {
            unused.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
            var environment = new HashMap<>(s3.environment());
            environment.put("AWS_ENDPOINT_URL", "http://127.0.0.1:" + unused.getLocalPort());
            var clock = new VirtualClock();
            try (var wrong = S3Storage.open("s3://bucket", environment, warning -> {}, clock, Duration.ofMinutes(1))) {
                assertThatThrownBy(() -> wrong.list(""))
                        .hasMessageEndingWith("check that the server runs, and AWS_ENDPOINT_URL");
            }
            assertThat(clock.elapsed()).isBetween(Duration.ofSeconds(30), Duration.ofSeconds(35));
        }

        storage.list("");
        s3.faults = request -> Fault.DROPPED;
        assertThatThrownBy(() -> storage.list("")).hasMessageContaining("the request failed");
        assertThat(s3.clock.elapsed()).isGreaterThanOrEqualTo(Duration.ofMinutes(5));
    }

    @Test
    void aDenialIsNotRepeated() {
        s3.faults = request -> Fault.DENIED;
        assertThatThrownBy(() -> storage.list("")).isInstanceOf(BackupException.Denied.class);
        assertThat(s3.clock.elapsed()).isZero();
    }

    @Test
    void aSilentConnectionIsReplaced() throws IOException {
        var attempts = new AtomicInteger();
        s3.faults = request -> attempts.incrementAndGet() == 1 ? Fault.SILENT : Fault.NONE;
        try (var hasty =
                S3Storage.open("s3://bucket", s3.environment(), warning -> {}, s3.clock, Duration.ofMillis(300))) {
            assertThat(hasty.list("shop")).containsExactly("file");
        }
    }

    /** If the file counted as existing, the merge of a log would delete the only copy of its batches. */
    @Test
    void aConflictIsRepeatedUnlessTheFileExists() throws IOException {
        var writes = new AtomicInteger();
        s3.faults = request ->
                request.method().equals("PUT") && writes.incrementAndGet() <= 3 ? Fault.CONFLICT : Fault.NONE;
        assertThat(create("new")).isTrue();
        assertThat(objects).containsKey("new");

        s3.faults = request -> request.method().equals("PUT") ? Fault.CONFLICT : Fault.NONE;
        assertThat(create("new")).isFalse();
        assertThatThrownBy(() -> create("other")).hasMessageContaining("HTTP 409");
    }

    @ParameterizedTest
    @CsvSource({
        "'', '', false",
        "Enabled, '', true",
        "Suspended, '', true",
        "Enabled, " + ENABLED + "<Filter/>" + VERSIONS + MARKERS + "</Rule>, false",
        "Enabled, " + ENABLED + "<Prefix>shop/</Prefix>" + VERSIONS + "</Rule>" + ENABLED + MARKERS + "</Rule>, false",
        "Enabled, " + ENABLED + VERSIONS + "</Rule>, true",
        "Enabled, " + ENABLED + MARKERS + "</Rule>, true",
        "Enabled, <Rule><Status>Disabled</Status>" + VERSIONS + MARKERS + "</Rule>, true",
        "Enabled, " + ENABLED + "<Filter><Prefix>shop/log/</Prefix></Filter>" + VERSIONS + MARKERS + "</Rule>, true",
        "Enabled, " + ENABLED + "<Filter><Tag><Key>a</Key></Tag></Filter>" + VERSIONS + MARKERS + "</Rule>, true"
    })
    void aVersionedBucketNeedsRulesForItsVersionsAndItsMarkers(String versioning, String rules, boolean needsRule)
            throws IOException {
        s3.versioning = versioning;
        s3.rules = rules;
        assertThat(advice().contains("Add this lifecycle rule")).isEqualTo(needsRule);
        assertThat(advice().isEmpty()).isNotEqualTo(needsRule);
    }

    @Test
    void versioningIsNoticedWithOnlyThePermissionsToListAndRead() throws IOException {
        s3.faults = request ->
                request.query().containsKey("versioning") || request.query().containsKey("lifecycle")
                        ? Fault.DENIED
                        : Fault.NONE;
        assertThat(advice()).isEmpty();

        s3.versioning = "Enabled";
        assertThat(advice())
                .contains("s3:GetLifecycleConfiguration", "\"Prefix\":\"shop/\"", "ExpiredObjectDeleteMarker");
    }

    @Test
    void aServerThatCannotTellItsVersioningOnlyCausesAWarning() {
        s3.faults = request -> Fault.INTERNAL_ERROR;
        assertThat(storage.advice()).get().asString().contains("cannot read the versioning", "HTTP 500");
    }

    private String advice() throws IOException {
        try (var shop = S3Storage.open("s3://bucket/shop", s3.environment(), warning -> {})) {
            return shop.advice().orElse("");
        }
    }
}
