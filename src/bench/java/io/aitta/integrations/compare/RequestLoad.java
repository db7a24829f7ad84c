package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.client.ReadOutcome;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.Workload;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** A load of any requests, which the benchmark sends and measures in place of its own writes. */
record RequestLoad(Supplier<CompletionStage<?>> request) implements PlainStore {
    /** See {@link WanOptions#run}. */
    BenchReport run(int clients, int rate, Duration time) {
        return WanOptions.run(this, Workload.WRITE, clients, rate, time);
    }

    @Override
    public CompletionStage<?> set(ByteString key, ByteString value) {
        return request.get();
    }

    @Override
    public CompletionStage<Optional<VersionedValue>> get(ByteString key) {
        throw new UnsupportedOperationException("the load has only writes");
    }

    @Override
    public CompletionStage<List<ReadOutcome>> multiGet(List<ByteString> keys) {
        throw new UnsupportedOperationException("the load has no batches");
    }

    @Override
    public CompletionStage<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
        throw new UnsupportedOperationException("the load has no batches");
    }
}
