package io.aitta.tools.transfer.redis;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaFuture;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.ReadOutcome;
import io.aitta.client.ScanEntry;
import io.aitta.client.ScanOptions;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.types.StringParts;
import io.aitta.tools.transfer.RowWriter;
import io.aitta.tools.transfer.TableRows;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The table of a {@link Comparison}. It is read as an application would read it, and not from the binlog or as stored
 * rows, so that a bug in their decoding cannot cancel itself out. Methods throw {@link AittaException}.
 */
record ComparedTable(AittaTable table) {
    /** Limits the requests in flight, and the number of strings in memory. */
    private static final int KEYS_AT_ONCE = 64;

    /** The rejections of a key that Redis may have, but no table. */
    private static final Set<ErrorReason> IMPOSSIBLE_KEY = Set.of(ErrorReason.EMPTY_KEY, ErrorReason.KEY_TOO_LARGE);

    void scan(Comparison.Pages pages) throws IOException {
        var options = ScanOptions.DEFAULT.keysOnly().relaxed();
        var cursor = ByteString.EMPTY;
        do {
            var page = table.scanPage(KeyRange.all(), options, cursor).await();
            pages.accept(page.entries().stream().map(ScanEntry::key).toList());
            cursor = page.cursor();
        } while (!cursor.isEmpty());
    }

    List<KeySummary> read(List<ByteString> keys, long horizonMillis) {
        var summaries = new ArrayList<KeySummary>();
        for (var some : Lists.partition(keys, KEYS_AT_ONCE)) {
            var strings = strings(some);
            var started = new ArrayList<Supplier<KeySummary>>();
            for (int i = 0; i < some.size(); i++) {
                started.add(start(some.get(i), strings.get(i), new KeySummary.Builder(horizonMillis)));
            }
            started.forEach(rest -> summaries.add(finish(rest)));
        }
        return summaries;
    }

    private List<ReadOutcome> strings(List<ByteString> keys) {
        try {
            return table.multiGet(keys).await();
        } catch (AittaException.Rejected e) {
            if (!RowWriter.concernsOneKey(e)) {
                throw e;
            }
            // One key may be at fault, so each is read by itself.
            return keys.size() == 1
                    ? List.of(new ReadOutcome.Failed(e))
                    : keys.stream().map(key -> strings(List.of(key)).get(0)).toList();
        }
    }

    /** Sends the requests that a key still needs, and returns a function that waits for them. */
    private Supplier<KeySummary> start(ByteString key, ReadOutcome string, KeySummary.Builder value) {
        if (string instanceof ReadOutcome.Missing
                || string instanceof ReadOutcome.Failed failed
                        && IMPOSSIBLE_KEY.contains(failed.error().reason())) {
            return KeySummary.Missing::new;
        } else if (string instanceof ReadOutcome.Found found) {
            addString(found.value().bytes(), value);
            if (found.value().timeToLive().isEmpty()) {
                return () -> value.build(-1);
            }
            var expiry = execute("PEXPIRETIME", key);
            return () -> value.build(expiry.await().getInteger());
        }
        Invariant.checkKind(string, string instanceof ReadOutcome.Failed);
        var type = execute("TYPE", key);
        var expiry = execute("PEXPIRETIME", key);
        return () -> {
            ValueTypes.named(type.await().getText().toStringUtf8()).ifPresent(known -> readValue(key, known, value));
            return value.build(expiry.await().getInteger());
        };
    }

    private void readValue(ByteString key, ValueType type, KeySummary.Builder value) {
        Function<List<ByteString>, RedisReply> commands =
                command -> table.execute(command).await();
        if (type != ValueType.VALUE_TYPE_STRING) {
            TableRows.readElements(commands, key, type, element -> value.add(type, element));
            return;
        }
        int length = (int) execute("STRLEN", key).await().getInteger();
        if (length > StringParts.MAX_WHOLE_BYTES) {
            TableRows.readParts(commands, key, length, part -> value.add(type, part));
        } else {
            table.get(key).await().ifPresent(string -> addString(string.bytes(), value));
        }
    }

    private static void addString(ByteString string, KeySummary.Builder value) {
        StringParts.of(string).forEach(element -> value.add(ValueType.VALUE_TYPE_STRING, element));
    }

    private static KeySummary finish(Supplier<KeySummary> started) {
        try {
            return started.get();
        } catch (AittaException e) {
            if (!RowWriter.concernsOneKey(e)) {
                throw e;
            }
            return new KeySummary.Unreadable(e.messageWithReason());
        }
    }

    private AittaFuture<RedisReply> execute(String command, ByteString key) {
        return table.execute(Element.of(command, key).items());
    }
}
