package io.aitta.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.CreateTableRequest;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Ranges whose bounds leave no key, in every call that takes a range. */
@Timeout(120)
class EmptyRangesTest extends SingleNodeFixture {
    private static final List<String> KEYS = List.of("a", "b", "c", "{t}a", "{t}b", "{t}c");

    private static KeyRange between(String from, String to) {
        return KeyRange.between(copyFromUtf8(from), copyFromUtf8(to));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void theyReadNothingAndDeleteNothing(int partitions) {
        String name = "empty-ranges-" + partitions;
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(name)
                        .setPartitions(partitions)
                        .build());
        var table = aitta.client().table(name).withDeadline(Duration.ofMinutes(1));
        KEYS.forEach(key -> table.set(key, "v").await());

        Stream.of(
                        between("c", "a"),
                        between("b", "b"),
                        between("b", "").withPrefix(copyFromUtf8("a")),
                        between("{t}c", "{t}a"),
                        between("{t}c", "{t}a").withTag(copyFromUtf8("t")))
                .forEach(range -> assertIsEmpty(table, range));

        assertThat(table.countExactly(KeyRange.all()).await().keys()).isEqualTo(KEYS.size());
    }

    private static void assertIsEmpty(AittaTable table, KeyRange range) {
        for (var options : List.of(ScanOptions.DEFAULT, ScanOptions.DEFAULT.ordered(), ScanOptions.DEFAULT.reverse())) {
            assertThat(table.scanPage(range, options, ByteString.EMPTY).await().entries())
                    .as("%s", range)
                    .isEmpty();
        }
        assertThat(table.count(range).await().keys()).isZero();
        assertThat(table.countExactly(range).await().keys()).isZero();
        table.deleteRange(range).await();
        var operations = Transaction.builder()
                .then(Operation.deleteRange(range))
                .then(Operation.count(range))
                .then(Operation.scan(range, ScanOptions.DEFAULT));
        assertThat(table.transaction(operations.build()).await().succeeded()).isTrue();
        long found = table.transact(tx -> {
            tx.set("a", "w");
            tx.deleteRange(range);
            return tx.count(range) + (tx.scan(range, ScanOptions.DEFAULT).hasNext() ? 1 : 0);
        });
        assertThat(found).isZero();
    }
}
