package io.aitta.multijvm;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.SetOptions;
import io.aitta.client.WatchTarget;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The dashboard's lists of locks, leases, snapshots and watches. */
@Tag("packaging")
@SuppressWarnings("try") // What is held only has to stay open.
class DashboardHoldersIT extends DashboardInBrowser {
    private static final Duration LONG = Duration.ofMinutes(10);

    @Test
    void aLockShowsItsHolderAndItsWaiters() throws InterruptedException {
        String table = stage.ownTable();
        var client = cluster.client(CLIENT_LIMIT).table(table);
        var mutex = client.mutex("nächtlich\\job").withLease(LONG);
        try (var threads = Executors.newVirtualThreadPerTaskExecutor();
                var other = client.mutex("other").withLease(LONG).acquire();
                var held = mutex.withHolder("<b>report\u202e").acquire()) {
            var _ = threads.submit(() -> {
                mutex.withHolder("second").acquire().close();
                return null;
            });
            open();
            page.evaluate("one('#holders-prefix').value = " + Page.quoted("n\\xc3\\xa4chtlich\\\\"));
            list(table, "locks", "said('#holders-list [data-label=\"Waiters\"]') === '1'");
            assertThat(page.texts("#holders-list .key")).containsExactly("nächtlich\\\\job");
            assertThat(page.text("#holders-list [data-label=\"Holder\"]"))
                    .startsWith("<b>report\\xe2\\x80\\xae (anyone, 127.0.0.1:");

            page.evaluate("one('#holders-list .key').click()");
            page.await("all('#holders-detail li').length === 1");
            assertThat(page.text("#holders-detail li")).startsWith("second (");
            assertThat(page.texts("#holders-detail dd")).contains(Long.toString(held.token()));
            page.screenshot(Path.of("target", "lock.png"));
        }
    }

    @Test
    void aLeaseShowsItsKeysAndAKeyLeadsToItsLease() {
        String table = stage.ownTable();
        var client = cluster.client(CLIENT_LIMIT).table(table);
        String lease = client.grantLease(LONG).await();
        var entries = IntStream.range(100, 220)
                .boxed()
                .collect(Collectors.toMap(i -> copyFromUtf8("agents/" + i), i -> copyFromUtf8("up")));
        entries.put(ByteString.copyFrom(new byte[] {(byte) 0xff, '<'}), ByteString.EMPTY);
        client.multiSet(List.copyOf(entries.entrySet()), SetOptions.DEFAULT.attachedTo(lease))
                .await();
        open();
        list(table, "leases", "said('#holders-list .key') === '" + lease + "'");
        assertThat(page.text("#holders-list [data-label=\"Holder\"]")).startsWith("anyone, 127.0.0.1:");

        page.evaluate("one('#holders-list .key').click()");
        page.await("all('#holders-detail li').length === 100");
        page.evaluate("one('#holders-detail .more').click()");
        page.await("all('#holders-detail li').length === 121 && one('#holders-detail .more').hidden");
        assertThat(page.texts("#holders-detail li")).startsWith("agents/100").endsWith("agents/219", "\\xff<");

        find(table, "agents/100");
        assertThat(page.text("#keys-list [data-label=\"Expires\"]")).isEqualTo("with its lease");
        page.evaluate("one('#keys-list .key').click()");
        page.screenshot(Path.of("target", "lease.png"));
        page.evaluate("one('#keys-detail .key').click()");
        page.await("all('#holders-detail li').length === 100 && said('#holders-detail pre') === '" + lease + "'");
    }

    @Test
    void openSnapshotsAndWatchesAreListed() {
        String table = stage.ownTable();
        var client = cluster.client(CLIENT_LIMIT).table(table);
        try (var snapshot = client.snapshot();
                var watch = client.watch(WatchTarget.prefix("services/"), ByteString.EMPTY)) {
            open();
            list(table, "snapshots", "all('#holders-list tbody tr').length === 1");
            assertThat(page.text("#holders-list [data-label=\"Owner\"]")).startsWith("anyone, 127.0.0.1:");
            list(table, "watches", "said('#holders-list tbody th') === 'services/…'");
        }
    }

    @Test
    void aPauseOfLocksAndAFailureAreShown() {
        open();
        page.respond(
                "/locks/list", new Page.Instead(200, "{\"locks\":[],\"cursor\":\"\",\"paused_millis\":\"15000\"}"));
        list("default", "locks", "said('[data-for=\"holders\"]').includes('paused for up to 15 s')");
        page.respond("/leases/list", new Page.Instead(503, "{\"message\":\"no quorum\"}"));
        list("default", "leases", "said('[data-for=\"holders\"]') === 'no quorum'");
    }

    /** Lists until the page shows what is expected. */
    private void list(String table, String kind, String expected) {
        page.await("all('#holders-table option').some((option) => option.value === '" + table + "')");
        page.evaluate("(one('#holders-table').value = '" + table + "', one('#holders-kind').value = '" + kind + "')");
        Await.until(expected, Cluster.READY_LIMIT, () -> {
            page.evaluate("one('#holders-read').click()");
            page.await("said('#holders-summary') !== 'reading…'");
            return isSo(expected);
        });
    }
}
