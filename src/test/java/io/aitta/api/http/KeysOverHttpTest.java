package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.testkit.AittaExtension;
import java.net.http.HttpRequest.BodyPublishers;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Keys over HTTP on a real node, checked against what the gRPC client sees. Each test has keys of its own. */
class KeysOverHttpTest {
    private static final int MAX_VALUE_BYTES = 16 << 20;

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().shared();

    private static AittaTable table;
    private static KeyClient http;

    @BeforeAll
    static void createTable() {
        table = aitta.createTable(2);
        // The client waits for the primary; HTTP requests would get 503 until there is one.
        table.flush().await();
        http = new KeyClient(aitta.httpAddress(), table.name());
    }

    @Test
    void aKeyCanBeWrittenReadAndDeleted() {
        http.get("greeting").assertError(404, "KEY_NOT_FOUND");

        String etag = http.put("greeting", "hello").assertStatus(204).header("ETag");
        var stored = table.get("greeting").await().orElseThrow();
        assertThat(stored.utf8()).isEqualTo("hello");
        assertThat(etag).isEqualTo("\"" + stored.version() + "\"");

        var read = http.get("greeting").assertStatus(200);
        assertThat(read.text()).isEqualTo("hello");
        assertThat(read.header("ETag")).isEqualTo(etag);

        http.delete("greeting").assertStatus(204);
        assertThat(table.exists("greeting").await()).isFalse();
        http.delete("greeting").assertError(404, "KEY_NOT_FOUND");
    }

    /** The keys a (YQ==) and b (Yg==) are in different partitions. */
    @Test
    void aTransactionRunsOneOfItsListsOnKeysOfSeveralPartitions() {
        long version = table.set("a", "100").await();
        String transfer = "{'compares':[{'key':'YQ==','condition':{'version':" + version + "}}],"
                + "'then_operations':[{'increment':{'key':'YQ==','amount':-30}},{'increment':{'key':'Yg==','amount':30}}],"
                + "'else_operations':[{'get':{'key':'YQ=='}}]}";

        assertThat(http.transaction(transfer).assertStatus(200).text())
                .contains("\"succeeded\":true", "\"number\":\"70\"", "\"number\":\"30\"");
        assertThat(http.transaction(transfer).assertStatus(200).text())
                .contains("\"succeeded\":false", "\"value\":\"NzA=\"");

        var rejected = http.transaction("{'then_operations':[{'set':{'key':'Yg==','value':'eA=='}},"
                + "{'delete':{'key':'YQ=='}},{'increment':{'key':'Yg==','amount':1}}]}");
        rejected.assertError(409, "NOT_A_NUMBER");
        assertThat(http.get("a").text() + " " + http.get("b").text()).isEqualTo("70 30");
    }

    /** In base64, "dir" is ZGly, "dir1" is ZGlyMQ==, and so on. */
    @Test
    void aRangeIsReadPageByPageAndCounted() {
        table.multiSet(Map.of("dir1", "1", "dir2", "2", "dir3", "3")).await();
        String scan = "{'range':{'prefix':'ZGly'},'reverse':true,'limit':2,'cursor':'%s'}";

        var first = http.post("scan", scan.formatted(""));
        assertThat(first.at("/entries/0/key") + first.at("/entries/1/key")).isEqualTo("ZGlyMw==" + "ZGlyMg==");
        var second = http.post("scan", scan.formatted(first.at("/cursor")));
        assertThat(second.at("/entries/0/key")).isEqualTo("ZGlyMQ==");
        assertThat(second.at("/cursor")).isEmpty();

        assertThat(http.post("count", "{'range':{'prefix':'ZGly'},'exact':true}")
                        .at("/keys"))
                .isEqualTo("3");
        assertThat(http.post("multi-get", "{'keys':['ZGlyMw==','ZGly']}")
                        .assertStatus(200)
                        .text())
                .containsSubsequence("\"value\":\"Mw==\"", "\"found\":false");
        http.post("scan", "{'cursor':'ZGly'}").assertError(400, "BAD_CURSOR");
    }

    @Test
    void aKeyCanBeReadAtASnapshotUntilThatIsClosed() {
        http.put("old", "before").assertStatus(204);
        String snapshot = http.post("snapshots", "{}").at("/snapshot");
        http.put("old", "after").assertStatus(204);

        for (String text :
                List.of(snapshot, snapshot.replace('+', '-').replace('/', '_').replace("=", ""))) {
            assertThat(http.get("old?snapshot=" + text).text()).isEqualTo("before");
        }
        String scan = "{'header':{'snapshot':'" + snapshot + "'},'range':{'prefix':'b2xk'}}";
        assertThat(http.post("scan", scan).at("/entries/0/value")).isEqualTo("YmVmb3Jl");
        http.get("old?snapshot=").assertError(400, "BAD_SNAPSHOT");
        http.get("old?snapshot=*").assertError(400, "BAD_SNAPSHOT");

        http.post("snapshots/close", "{'snapshot':'" + snapshot + "'}").assertStatus(200);
        http.get("old?snapshot=" + snapshot).assertError(409, "SNAPSHOT_EXPIRED");
    }

    @Test
    void aKeyVanishesWithItsLease() {
        String lease = http.post("leases", "{'lease_millis':600000}").at("/lease");
        http.put("leased?lease=" + lease, "v").assertStatus(204);
        assertThat(http.post("leases/" + lease + "/keep-alive", "").at("/alive"))
                .isEqualTo("true");

        http.post("leases/" + lease + "/revoke", "").assertStatus(200);

        assertThat(http.post("leases/" + lease + "/keep-alive", "").at("/alive"))
                .isEqualTo("false");
        http.put("leased?lease=" + lease, "v").assertError(404, "LEASE_NOT_FOUND");
        http.put("leased?lease=", "v").assertError(400, "BAD_LEASE");
        http.get("leased").assertError(404, "KEY_NOT_FOUND");
        http.post("leases", "{'lease_millis':600000}", "Idempotency-Key", "k").assertError(400, "BAD_REQUEST_ID");
    }

    @Test
    void aKeyShowsItsLeaseAndAWriteCanKeepIt() {
        String lease = http.post("leases", "{'lease_millis':600000,'holder':'web'}", "Aitta-Process", "7@host")
                .at("/lease");
        http.put("kept?lease=" + lease, "1").assertStatus(204);
        http.put("kept?keep_lease=true", "2").assertStatus(204);
        assertThat(http.get("kept").header("Aitta-Lease")).isEqualTo(lease);

        var described = http.post("leases/" + lease + "/describe", "");
        assertThat(described.at("/keys/0")).isEqualTo("a2VwdA==");
        assertThat(described.at("/lease/holder")).isEqualTo("web");
        assertThat(described.at("/lease/owner/process")).isEqualTo("7@host");
        assertThat(described.at("/lease/owner/address")).startsWith("127.0.0.1:");
        assertThat(http.post("leases/list", "").text()).contains(lease);

        http.put("kept?keep_lease=yes", "3").assertError(400, "BAD_LEASE");
        http.put("kept?keep_lease=true&lease=" + lease, "3").assertStatus(400);
        http.put("kept?keep_lease=false", "3").assertStatus(204);
        assertThat(http.get("kept").header("Aitta-Lease")).isNull();
        http.post("leases/" + lease + "/end", "").assertStatus(200);
        http.post("leases/" + lease + "/describe", "").assertError(404, "LEASE_NOT_FOUND");
        http.delete("kept").assertStatus(204);
    }

    @Test
    @SuppressWarnings("try") // The lock only has to be held.
    void aLockCanBeListedDescribedAndEnded() throws InterruptedException {
        try (var held = table.mutex("job")
                .withHolder("worker")
                .withLease(Duration.ofHours(1))
                .acquire()) {
            assertThat(http.post("locks/list", "").at("/locks/0/key")).isEqualTo("am9i");
            assertThat(http.post("locks/describe", "{'key':'am9i'}").at("/lock/holder/claim/holder"))
                    .isEqualTo("worker");
            assertThat(http.post("locks/end", "{'key':'am9i'}").at("/ended")).isEqualTo("true");
            assertThat(http.post("locks/list", "").at("/locks/0/is_ending")).isEqualTo("true");
        }
    }

    @Test
    void anInvalidTransactionIsRejected() {
        http.transaction("{'then_operations':[{'set':{'key':'YQ==','ttl':1}}]}").assertError(400, "BAD_FIELD");
        http.transaction("{'then_operations':[{}]}").assertError(400, "BAD_TRANSACTION");
        http.transaction("{'table':'default'}").assertError(400, "BAD_FIELD");
        http.transaction("{" + " ".repeat(JsonCodec.MAX_BODY_BYTES) + "}").assertError(413, "REQUEST_TOO_LARGE");
        http.send("POST", "/aitta/v1/tables/" + table.name() + "/transaction", BodyPublishers.ofString("{}"))
                .assertError(415, "NOT_JSON");
    }

    @ParameterizedTest
    @ValueSource(strings = {"'1e999999999'", "'1e-999999999'", "['1e999999999']", "DIGITS"})
    void aNumberThatWouldTakeLongToParseIsRejectedAtOnce(String amount) {
        String number = amount.replace("DIGITS", "'" + "9".repeat(1_000_000) + "'");
        http.transaction("{'then_operations':[{'increment':{'key':'YQ==','amount':" + number + "}}]}")
                .assertError(400, "BAD_FIELD");
    }

    @Test
    void anEmptyValueIsNotAMissingKey() {
        http.put("empty", "").assertStatus(204);
        assertThat(http.get("empty").assertStatus(200).body()).isEmpty();
    }

    @Test
    void headReturnsTheSizeAndVersionWithoutTheValue() {
        long version = table.set("head", "12345").await();
        var head = http.send("HEAD", http.path("head"), BodyPublishers.noBody()).assertStatus(200);
        assertThat(head.header("Content-Length")).isEqualTo("5");
        assertThat(head.header("ETag")).isEqualTo("\"" + version + "\"");
    }

    @ParameterizedTest
    @CsvSource({
        "a/b, 612f62",
        "a%2Fc, 612f63",
        "a//b, 612f2f62",
        "a/b/, 612f622f",
        "/a, 2f61",
        "a/../b, 612f2e2e2f62",
        "%2E%2E, 2e2e",
        "a+b%20c, 612b622063",
        "%2541%3F%23, 2534313f23",
        "x://y, 783a2f2f79",
        "%C3%A4, c3a4",
        "%00%FF, 00ff",
        "%00%fe, 00fe",
    })
    void theKeyIsTheRestOfThePathByteForByte(String inUrl, String hex) {
        http.put(inUrl, inUrl).assertStatus(204);
        assertThat(table.get(HexFormat.of().parseHex(hex)).await().orElseThrow().utf8())
                .isEqualTo(inUrl);
        assertThat(http.get(inUrl).text()).isEqualTo(inUrl);
    }

    @Test
    void theLongestKeyFitsIntoAUrl() {
        http.put("%FF".repeat(8192) + "?ttl=1h", "v").assertStatus(204);
        http.put("/".repeat(8192), "v").assertStatus(204);
        http.put("k".repeat(8193), "v").assertError(400, "KEY_TOO_LARGE");
    }

    @Test
    void aRequestLineMayHaveTheHostAsForAProxy() throws Exception {
        table.set("proxied", "v").await();
        try (var connection =
                http.connect("GET http://localhost" + http.path("proxied") + " HTTP/1.1\r\nHost: localhost\r\n\r\n")) {
            assertThat(connection.statusLine()).contains(" 200 ");
        }
    }

    @ParameterizedTest
    @CsvSource({"false", "true"})
    void valuesMayBeAnyBytesUpToTheLimit(boolean chunked) {
        var value = new byte[MAX_VALUE_BYTES];
        new Random(1).nextBytes(value);
        String key = "large-" + chunked;

        put(key, value, chunked).assertStatus(204);
        put(key, new byte[MAX_VALUE_BYTES + 1], chunked).assertError(413, "VALUE_TOO_LARGE");
        put(key, new byte[MAX_VALUE_BYTES + (4 << 20)], chunked).assertError(413, "VALUE_TOO_LARGE");

        assertThat(http.get(key).body()).isEqualTo(value);
    }

    private static KeyClient.Response put(String key, byte[] value, boolean chunked) {
        var body = BodyPublishers.ofByteArray(value);
        return http.send("PUT", http.path(key), chunked ? BodyPublishers.fromPublisher(body) : body);
    }

    @ParameterizedTest
    @CsvSource({"Content-Length: 10, abc", "Transfer-Encoding: chunked, 3~abc~"})
    void anInterruptedUploadStoresNothing(String header, String body) throws Exception {
        String request = "PUT " + http.path("partial") + " HTTP/1.1~Host: localhost~" + header + "~~" + body;
        try (var connection = http.connect(request.replace("~", "\r\n"))) {
            connection.socket().shutdownOutput();
            assertThat(connection.statusLine()).contains(" 400 ");
        }
        assertThat(table.exists("partial").await()).isFalse();
    }

    @Test
    void aTtlIsSetByAParameterAndReportedInAHeader() {
        http.put("expiring?ttl=1h30m", "v").assertStatus(204);
        assertThat(Long.parseLong(http.get("expiring").header("Aitta-TTL-Millis")))
                .isBetween(5_300_000L, 5_400_000L);

        http.put("expiring?ttl=never", "v").assertStatus(204);
        assertThat(http.get("expiring").header("Aitta-TTL-Millis")).isNull();
    }

    @Test
    void writesCanDependOnWhetherTheKeyExists() {
        assertThat(http.put("lock", "a", "If-Match", "*")
                        .assertError(412, "CONDITION_FAILED")
                        .header("ETag"))
                .isNull();
        http.delete("lock", "If-Match", "*").assertStatus(412);
        String etag =
                http.put("lock", "b", "If-None-Match", "*").assertStatus(204).header("ETag");
        assertThat(http.put("lock", "c", "If-None-Match", "*").assertStatus(412).header("ETag"))
                .isEqualTo(etag);
        assertThat(http.get("lock").text()).isEqualTo("b");
        http.put("lock", "d", "If-Match", "*").assertStatus(204);
    }

    @Test
    void writesCanDependOnTheVersion() {
        String first = http.put("cas", "1").header("ETag");
        String second =
                http.put("cas", "2", "If-Match", first).assertStatus(204).header("ETag");

        assertThat(http.put("cas", "3", "If-Match", first).assertStatus(412).header("ETag"))
                .isEqualTo(second);
        assertThat(http.delete("cas", "If-Match", first).assertStatus(412).header("ETag"))
                .isEqualTo(second);
        assertThat(http.get("cas").text()).isEqualTo("2");

        http.delete("cas", "If-Match", second.replace("\"", "")).assertStatus(204);
    }

    @Test
    void readsCanDependOnTheVersion() {
        String old = http.put("cached", "1").header("ETag");
        String current = http.put("cached", "2").header("ETag");

        assertThat(http.get("cached", "If-None-Match", current)
                        .assertStatus(304)
                        .header("ETag"))
                .isEqualTo(current);
        http.get("cached", "If-None-Match", old).assertStatus(200);
        http.get("cached", "If-Match", current).assertStatus(200);
        http.get("cached", "If-Match", old).assertStatus(412);
    }

    /** The node accepts a staleness limit only for eventual reads, which shows the level that has reached it. */
    @Test
    void aReadCanChooseItsConsistency() {
        table.set("level", "v").await();
        http.get("level?consistency=strong").assertStatus(200);
        http.get("level?consistency=lease").assertStatus(200);
        http.get("level?consistency=eventual&max_staleness_millis=500").assertStatus(200);
        http.get("level?consistency=strong&max_staleness_millis=500").assertError(400, "BAD_CONSISTENCY");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "PUT    | ?ttl=soon                  |               |          | BAD_TIME_TO_LIVE  | ttl",
                "PUT    | ?ttl=0                     |               |          | BAD_TIME_TO_LIVE  | ttl",
                "PUT    | ?ttl=1s&ttl=2s             |               |          | BAD_FIELD         | ttl",
                "PUT    | ?tll=1h                    |               |          | BAD_FIELD         | tll",
                "PUT    | ?timeout_millis=0          |               |          | BAD_DEADLINE      | timeout_millis",
                "DELETE | ?ttl=1h                    |               |          | BAD_FIELD         | ttl",
                "GET    | ?consistency=session       |               |          | BAD_CONSISTENCY   | consistency",
                "GET    | ?max_staleness_millis=-1   |               |          | BAD_CONSISTENCY   | max_staleness_millis",
                "PUT    | ''                         | If-Match      | abc      | BAD_CONDITION     | If-Match",
                "PUT    | ''                         | If-Match      | ''       | BAD_CONDITION     | If-Match",
                "PUT    | ''                         | If-Match      | \"0\"    | BAD_CONDITION     | If-Match",
                "PUT    | ''                         | If-Match      | W/\"1\"  | BAD_CONDITION     | If-Match",
                "DELETE | ''                         | If-Match      | \"1\", \"2\" | BAD_CONDITION | If-Match",
                "PUT    | ''                         | If-None-Match | \"1\"    | BAD_CONDITION     | If-None-Match",
                "PUT    | ''                         | Content-Range | bytes 0-0/9 | MALFORMED_REQUEST | Content-Range",
                "PUT    | ''                         | Content-Encoding | gzip  | MALFORMED_REQUEST | Content-Encoding",
            })
    void invalidInputIsNamedAndChangesNothing(
            String method, String query, String header, String value, String reason, String field) {
        long version = table.set("untouched", "v").await();
        String[] headers = header == null ? new String[0] : new String[] {header, value};

        var response = http.send(method, http.path("untouched" + query), BodyPublishers.noBody(), headers);

        assertThat(response.assertError(400, reason).text()).contains("\"field\":\"" + field + "\"");
        assertThat(table.get("untouched").await().orElseThrow().version()).isEqualTo(version);
    }

    @Test
    void otherInvalidRequestsHaveTheirOwnErrorReasons() {
        http.put("", "v").assertError(400, "EMPTY_KEY");
        http.put("k?ttl=" + "1s".repeat(12_000), "v").assertError(400, "BAD_TIME_TO_LIVE");
        http.put("k", "v", "If-Match", "*", "If-None-Match", "*").assertError(400, "BAD_CONDITION");
        http.put("k", "v", "If-Match", "\"1\"", "If-Match", "\"2\"").assertError(400, "BAD_CONDITION");
        http.send("DELETE", http.path("k"), BodyPublishers.ofString("v")).assertError(400, "MALFORMED_REQUEST");
        assertThat(http.send("POST", http.path("k"), BodyPublishers.ofString("v"))
                        .assertError(405, "METHOD_UNKNOWN")
                        .text())
                .contains("GET or PUT or DELETE");
        new KeyClient(http.address(), "missing").get("k").assertError(404, "TABLE_NOT_FOUND");
        new KeyClient(http.address(), "_meta").put("k", "v").assertError(409, "TABLE_PROTECTED");

        var hash = ByteString.copyFromUtf8("hash");
        table.setFields(hash, Map.of(hash, hash)).await();
        http.get("hash").assertError(409, "WRONG_TYPE");
    }

    @Test
    void aBrowserNeverRendersAValue() {
        http.put("page.html", "<script>alert(1)</script>", "Content-Type", "text/html")
                .assertStatus(204);

        var page = http.get("page.html", "Accept", "text/html").assertStatus(200);

        assertThat(page.header("Content-Type")).isEqualTo("application/octet-stream");
        assertThat(page.header("X-Content-Type-Options")).isEqualTo("nosniff");
        assertThat(page.header("Content-Security-Policy")).contains("sandbox");
        assertThat(page.header("Cross-Origin-Resource-Policy")).isEqualTo("same-origin");
        assertThat(page.header("Cache-Control")).isEqualTo("no-store");
    }

    @Test
    void pagesOfOtherSitesCanNeitherReadNorWrite() throws Exception {
        table.set("private", "v").await();

        http.put("private", "x", "Origin", "http://evil.example").assertError(403, "CROSS_SITE_REQUEST");
        http.delete("private", "Origin", "null").assertError(403, "CROSS_SITE_REQUEST");
        http.get("private", "Sec-Fetch-Site", "cross-site").assertError(403, "CROSS_SITE_REQUEST");
        for (String method : new String[] {"GET", "PUT", "DELETE"}) {
            try (var rebound =
                    http.connect(method + " " + http.path("private") + " HTTP/1.1\r\nHost: evil.example\r\n\r\n")) {
                assertThat(rebound.statusLine()).as(method).contains(" 403 ");
            }
        }

        assertThat(http.get("private", "Sec-Fetch-Site", "same-origin").text()).isEqualTo("v");
    }
}
