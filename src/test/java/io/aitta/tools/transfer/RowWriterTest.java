package io.aitta.tools.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.client.WriteOutcome;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.ValueType;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletionStage;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class RowWriterTest extends SingleNodeFixture {
    private static KeyValue sortedSet(String key, String score) {
        var entry = KeyValue.newBuilder().setKey(ByteString.copyFromUtf8(key));
        entry.getCollectionBuilder()
                .setType(ValueType.VALUE_TYPE_SORTED_SET)
                .addElementsBuilder()
                .addAllItems(Element.of("member", score).items());
        return entry.build();
    }

    @Test
    void eachCollectionOfABatchHasItsOwnOutcome() {
        var table = createTable("live", 2);
        table.execute("SET", "a", "old").await();
        table.execute("SET", "b", "old").await();

        var outcomes = table.multiSetEntries(List.of(sortedSet("a", "1"), sortedSet("b", "no number")))
                .await();

        assertThat(outcomes).hasExactlyElementsOfTypes(WriteOutcome.Written.class, WriteOutcome.Failed.class);
        assertThat(((WriteOutcome.Failed) outcomes.get(1)).error()).matches(RowWriter::concernsOneKey);
        assertThat(table.execute("ZCARD", "a").await().getInteger()).isOne();
        assertThat(table.execute("GET", "b").await().getText().toStringUtf8()).isEqualTo("old");

        var empty = sortedSet("d", "1").toBuilder();
        empty.getCollectionBuilder().clearElements();
        assertThatThrownBy(table.multiSetEntries(List.of(sortedSet("c", "1"), empty.build()))::await)
                .hasMessageContaining("are invalid");
        assertThat(table.execute("EXISTS", "c").await().getInteger()).isZero();
    }

    @Test
    void batchedRowsKeepTheirOwnTimesToLiveAndIgnoreTheDefault() {
        var table = createTable("live", 2);
        alterTable(
                "live",
                TableOptions.newBuilder()
                        .setDefaultTimeToLiveMillis(Duration.ofDays(9).toMillis()));
        var writer = new RowWriter(table, false, false);
        var writes = new ArrayList<CompletionStage<Boolean>>();
        for (int i = 0; i < 100; i++) {
            var type = i % 2 == 0 ? ValueType.VALUE_TYPE_STRING : ValueType.VALUE_TYPE_LIST;
            var row = new Row(ByteString.copyFromUtf8("k" + i), type, 0, List.of(Element.of(i)), OptionalLong.empty());
            writes.add(writer.write(
                    i, i % 3 == 0 ? row : row.expiringAfter(Duration.ofHours(i).toMillis())));
        }

        for (int i = 0; i < writes.size(); i++) {
            assertThat(writes.get(i).toCompletableFuture().join()).isTrue();
            long seconds = table.execute("TTL", "k" + i).await().getInteger();
            assertThat(seconds < 0 ? seconds : Math.round(seconds / 3600.0)).isEqualTo(i % 3 == 0 ? -1 : i);
        }
    }
}
