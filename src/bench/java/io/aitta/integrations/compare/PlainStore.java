package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.client.ReadOutcome;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.bench.BenchStore;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/** A store that only gets and sets, which is all that a {@link Scenario} does. It takes a batch as one request. */
interface PlainStore extends BenchStore {
    /** Stands for every version, because no scenario reads one. */
    long VERSION = 1;

    @Override
    default CompletionStage<Boolean> setIfVersion(ByteString key, ByteString value, long version) {
        throw new UnsupportedOperationException("no scenario has conditional writes");
    }

    @Override
    default CompletionStage<Integer> scan(ByteString from, int limit) {
        throw new UnsupportedOperationException("no scenario has scans");
    }

    static ReadOutcome outcome(Optional<VersionedValue> value) {
        return value.isPresent() ? new ReadOutcome.Found(value.get()) : new ReadOutcome.Missing();
    }

    static List<WriteOutcome> written(int count) {
        return Collections.nCopies(count, new WriteOutcome.Written(VERSION));
    }
}
