package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The dashboard's search of keys, and how it shows their values. */
@Tag("packaging")
class DashboardKeysIT extends DashboardInBrowser {
    @Test
    void aKeyThatLooksLikeMarkupIsShownAsText() {
        var table = stage.ownTable();
        var nasty = "<img src=x onerror=\"alert('key')\">";
        var client = cluster.client(CLIENT_LIMIT).table(table);
        client.set(utf8(nasty), utf8("<script>alert('value')</script>")).await();
        client.set(utf8("line\nbreak \u202egpj.exe"), utf8("x")).await();
        client.set(ByteString.copyFrom(new byte[] {(byte) 0xff, 0, '<'}), utf8("bytes"))
                .await();
        open();
        look(table, "<img");
        page.await("said('#keys-list .key') === " + Page.quoted(nasty));
        assertThat(page.texts("#keys-list td")).contains("<script>alert('value')</script>");
        page.evaluate("one('#keys-list .key').click()"); // not by the pointer: see look()
        assertThat(page.texts("#keys-detail dd")).contains(table, "31 bytes", "never");
        assertThat(page.texts("#keys-detail pre")).containsExactly(nasty, "<script>alert('value')</script>");
        assertThat(page.evaluate("all('#keys img, #keys script').length").asInt())
                .isZero();
        look(table, "");
        page.await("all('#keys-list .key').length === 3");
        assertThat(page.texts("#keys-list .key"))
                .as("what cannot be seen is written out")
                .contains("\\xff\\x00<", "line\\nbreak \\xe2\\x80\\xaegpj.exe")
                .noneMatch(key -> key.contains("\n") || key.contains("\u202e"));

        client.execute("RPUSH", "jobs", "<b>", "2", "3", "4", "5", "6").await();
        Await.until("the nearest replica has the list", () -> {
            look(table, "jobs");
            return Await.isSo(
                    Duration.ofSeconds(2), () -> page.texts("#keys-list td").contains("list"));
        });
        assertThat(page.texts("#keys-list td")).contains("<b>, 2, 3, 4, 5…", "6 elements");
    }

    @Test
    void aCollectionIsShownAsAPagedTable() {
        var table = stage.ownTable();
        var client = cluster.client(CLIENT_LIMIT).table(table);
        var scores = new ArrayList<>(List.of("ZADD", "zset"));
        IntStream.range(0, 120).forEach(i -> scores.addAll(List.of(i + ".5", "m" + i)));
        client.execute(scores.toArray(String[]::new)).await();
        client.execute("HSET", "hash", "<b>", "x".repeat(1 << 20)).await();
        client.execute("RPUSH", "list", "\0", "").await();
        client.execute("SADD", "set", "m").await();
        client.execute("XADD", "stream", "1-1", "field", "value").await();
        open();
        Await.until("the nearest replicas have the keys", () -> {
            look(table, "");
            return Await.isSo(
                    Duration.ofSeconds(2), () -> page.texts("#keys-list .key").size() == 5);
        });

        assertThat(cellsOf("hash")).containsExactly("<b>", "x".repeat(256) + "… (1.0 MiB)", "never");
        assertThat(cellsOf("list")).containsExactly("0", "\\x00", "1", "(empty)");
        assertThat(cellsOf("set")).containsExactly("m");
        assertThat(cellsOf("stream")).containsExactly("1-1", "fieldvalue");
        assertThat(cellsOf("zset")).hasSize(3 * 50).startsWith("0", "m0", "0.5");
        turnPage("next", "51–100 of 120");
        turnPage("next", "101–120 of 120");
        assertThat(page.texts("#elements-table td")).endsWith("119", "m119", "119.5");
        assertThat(page.evaluate("one('#elements-next').disabled").asBoolean()).isTrue();
        assertThat(focused()).isEqualTo("elements-previous");
        turnPage("previous", "51–100 of 120");
        assertThat(page.texts("#elements-table td")).startsWith("50", "m50", "50.5");
    }

    private List<String> cellsOf(String key) {
        page.evaluate("all('#keys-list .key').find((key) => key.textContent === '" + key + "').click()");
        page.await("all('#elements-table td').length > 0");
        return page.texts("#elements-table td");
    }

    private void turnPage(String button, String range) {
        page.evaluate("one('#elements-" + button + "').focus()");
        page.press("Enter");
        page.await("said('#elements-range') === '" + range + "'");
    }

    @Test
    void lineBreaksAndJoinedEmojiAreShownAsText() {
        var table = stage.ownTable();
        String key = "a\n👩\u200d💻";
        String value = "<h1>\n\tkäse\n</h1>";
        cluster.client(CLIENT_LIMIT).table(table).set(key, value).await();
        open();
        find(table, "");
        assertThat(page.text("#keys-list .key")).isEqualTo("a\\n👩\u200d💻");
        assertThat(page.text("#keys-list .cut")).isEqualTo("<h1>\\n\\tkäse\\n</h1>");
        find(table, page.text("#keys-list .key"));
        page.evaluate("one('#keys-list .key').click()");
        assertThat(page.texts("#keys-detail pre")).endsWith(value);
        page.screenshot(Path.of("target", "text.png"));
    }

    @Test
    void backslashesAreDoubledOnlyBesideEscapedBytes() {
        var table = stage.ownTable();
        var client = cluster.client(CLIENT_LIMIT).table(table);
        String json = "{\"path\": \"C:\\\\temp\\\\x41\"}";
        client.set("text", json).await();
        client.set("binary", "\\\0").await();
        client.execute("HSET", "hash", "field", "C:\\temp").await();
        client.execute("HEXPIRE", "hash", "86400", "FIELDS", "1", "field").await();
        client.execute("HSET", "hash", "last", "write").await();
        open();

        find(table, "text");
        assertThat(page.text("#keys-list .cut")).isEqualTo(json);
        page.evaluate("one('#keys-list .key').click()");
        assertThat(page.texts("#keys-detail pre")).endsWith(json);

        find(table, "binary");
        page.evaluate("one('#keys-list .key').click()");
        assertThat(page.texts("#keys-detail pre")).endsWith("\\\\\\x00");
        assertThat(page.text("#keys-detail")).contains("not plain text");

        Await.until("the nearest replica has all fields", () -> {
            find(table, "hash");
            return page.text("#keys-list .cut").contains("last");
        });
        assertThat(page.text("#keys-list .cut"))
                .as("without the field's expiry time")
                .isEqualTo("field C:\\temp, last write");
        assertThat(cellsOf("hash")).contains("C:\\temp");
    }

    @Test
    void aFailedSearchLeavesNoRowsOfTheOneBefore() {
        stubOneKey(60_000);
        open();
        find("default", "");
        page.respond("/scan", new Page.Instead(503, "{\"message\":\"no quorum\"}"));
        look("_meta", "");
        page.await("said('[data-for=\"keys\"]') === 'no quorum'");
        assertThat(page.texts("#keys-list .key")).isEmpty();
        assertThat(page.text("#keys-summary")).isEqualTo("the search has failed");

        stubOneKey(60_000);
        find("default", "");
        page.evaluate("(one('#keys-table').value = '_meta', one('#keys-table').dispatchEvent(new Event('change')))");
        assertThat(page.texts("#keys-list .key"))
                .as("under another table's name")
                .isEmpty();
    }

    @Test
    void theTimeToLiveOfAKeyCountsDown() {
        stubOneKey(1_500);
        open();
        find("default", "");
        page.evaluate("one('#keys-list .key').click()");
        page.await("said('#keys-list [data-label=\"Expires\"]') === 'expired'"
                + " && said('#keys-detail dd:last-of-type') === 'expired'");
    }

    @Test
    void aReloadRepeatsTheSearchWithoutPuttingItInTheAddress() {
        stubOneKey(60_000);
        open();
        find("_meta", "session:");
        page.reload();
        page.await("said('#keys-list .key') === 'session:1'");
        assertThat(page.evaluate("`${one('#keys-table').value} ${one('#keys-prefix').value} ${location.href}`")
                        .asText())
                .isEqualTo("_meta session: " + pageOf(cluster.node(1)));
    }

    @Test
    void pagingShowsEveryKeyOnceAndKeepsTheKeyboardsPlace() {
        var table = stage.ownTable();
        var client = cluster.client(CLIENT_LIMIT).table(table);
        for (int i = 0; i < 70; i++) {
            client.set(utf8("key-" + i), utf8("value " + i)).await();
        }
        open();
        look(table, "key-");
        page.await("all('#keys-list .key').length === 50");
        page.evaluate("one('#keys-more').focus()");
        page.press("Enter");
        page.await("all('#keys-list .key').length === 70 && one('#keys-more').hidden");
        assertThat(page.texts("#keys-list .key")).doesNotHaveDuplicates();
        assertThat(isSo("document.activeElement === all('#keys-list .key')[50]"))
                .isTrue();
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
