package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.util.JsonFormat;
import io.aitta.client.AittaTable;
import io.aitta.proto.v1.BrowseElementsResponse;
import io.aitta.proto.v1.BrowsedElement;
import io.aitta.proto.v1.BrowsedItem;
import io.aitta.testkit.AittaExtension;
import java.net.http.HttpRequest.BodyPublishers;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The pages of collections that the dashboard shows, from a real node. */
class ElementsOverHttpTest {
    private static final int MANY = 250;

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().shared();

    private static AittaTable table;
    private static KeyClient http;

    @BeforeAll
    static void createTable() {
        table = aitta.createTable(2);
        http = new KeyClient(aitta.httpAddress(), table.name());
    }

    @Test
    void pagingReturnsAllElementsOnceAndInOrder() throws Exception {
        run("HSET hash " + String.join(" ", each(i -> "f%03d v%d".formatted(i, i))));
        run("RPUSH list " + String.join(" ", each(i -> "v" + i)));
        run("SADD set " + String.join(" ", each(i -> "m%03d".formatted(i))));
        run("ZADD zset " + String.join(" ", each(i -> (i - 100) + " m" + i)));

        assertThat(lines("hash", 100)).isEqualTo(each(i -> "f%03d v%d".formatted(i, i)));
        assertThat(lines("list", 100)).isEqualTo(each(i -> "v" + i));
        assertThat(lines("set", 100)).isEqualTo(each(i -> "m%03d".formatted(i)));
        assertThat(lines("zset", 100)).isEqualTo(each(i -> "m" + i + " " + (i - 100)));
    }

    @Test
    void aStreamShowsItsEntriesAndNotItsGroups() throws Exception {
        List.of(
                        "XADD stream 1-1 a 1",
                        "XADD stream 2-1 a 2 b 3",
                        "XGROUP CREATE stream g 0",
                        "XREADGROUP GROUP g c STREAMS stream >",
                        "XADD wide 1-1 " + String.join(" ", each(i -> "f v")))
                .forEach(ElementsOverHttpTest::run);

        assertThat(lines("stream", 1)).containsExactly("1-1 a 1", "2-1 a 2 b 3");
        assertThat(lines("stream", 100)).containsExactly("1-1 a 1", "2-1 a 2 b 3");
        var wide = page("key=wide").getElements(0);
        assertThat(wide.getItemsCount()).isEqualTo(41);
        assertThat(wide.getItemsLeftOut()).isEqualTo(2 * (MANY - 20));
    }

    /** Their names would not fit into a URL as cursors. */
    @Test
    void hugeElementsAreShortenedAndComeInSmallerPages() throws Exception {
        String padding = "x".repeat(200_000);
        for (String name : List.of("a" + padding, "b" + padding, "c" + padding)) {
            List.of("HSET huge-hash " + name + " v", "SADD huge-set " + name, "ZADD huge-zset 1 " + name)
                    .forEach(ElementsOverHttpTest::run);
        }
        for (String key : List.of("huge-hash", "huge-set", "huge-zset")) {
            assertThat(lines(key, 100)).extracting(line -> line.charAt(0)).containsExactly('a', 'b', 'c');
            assertThat(page("key=" + key).getElementsList()).singleElement().satisfies(element -> {
                assertThat(element.getItems(0).getText()).hasSize(256);
                assertThat(element.getItems(0).getSize()).isEqualTo(200_001);
                assertThat(element.getItems(0).getShortened()).isTrue();
            });
        }
    }

    @Test
    void bytesAreEscapedAndAFieldHasItsExpiryTime() throws Exception {
        var binary = ByteString.copyFrom(new byte[] {(byte) 0xff, 0});
        table.execute(List.of(ByteString.copyFromUtf8("SADD"), binary, binary)).await();
        run("HSET expiring f v");
        run("HPEXPIREAT expiring 9000000000000 FIELDS 1 f");

        assertThat(lines("%5Cxff%5Cx00", 1)).containsExactly("\\xff\\x00");
        assertThat(lines("expiring", 1)).containsExactly("f v");
        assertThat(page("key=expiring").getElements(0).getExpiresAtMillis()).isEqualTo(9_000_000_000_000L);
    }

    @Test
    void anInvalidRequestIsRejectedWithItsReason() throws Exception {
        List.of("SET text v", "RPUSH two a b", "SADD other a").forEach(ElementsOverHttpTest::run);

        get("key=missing").assertError(404, "KEY_NOT_FOUND");
        get("key=text").assertError(409, "WRONG_TYPE");
        get("key=two&limit=101").assertError(400, "BAD_OPTION");
        get("key=two&after=!").assertError(400, "BAD_CURSOR");
        get("key=other&after=" + page("key=two&limit=1").getNext()).assertError(400, "BAD_CURSOR");
    }

    private static List<String> each(IntFunction<String> text) {
        return IntStream.range(0, MANY).mapToObj(text).toList();
    }

    private static void run(String command) {
        table.execute(command.split(" ")).await();
    }

    private static List<String> lines(String key, int limit) throws InvalidProtocolBufferException {
        var elements = new ArrayList<BrowsedElement>();
        String after = "";
        do {
            var page = page("key=" + key + "&limit=" + limit + "&after=" + after);
            assertThat(page.getElementsCount()).isLessThanOrEqualTo(limit);
            elements.addAll(page.getElementsList());
            after = page.getNext();
        } while (!after.isEmpty());
        return elements.stream()
                .map(element -> element.getItemsList().stream()
                        .map(BrowsedItem::getText)
                        .collect(Collectors.joining(" ")))
                .toList();
    }

    private static BrowseElementsResponse page(String query) throws InvalidProtocolBufferException {
        var page = BrowseElementsResponse.newBuilder();
        JsonFormat.parser().merge(get(query).assertStatus(200).text(), page);
        return page.build();
    }

    private static KeyClient.Response get(String query) {
        return http.send("GET", "/aitta/v1/elements?table=" + table.name() + "&" + query, BodyPublishers.noBody());
    }
}
