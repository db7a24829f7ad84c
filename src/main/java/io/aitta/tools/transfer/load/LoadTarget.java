package io.aitta.tools.transfer.load;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.AppendRunRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.DescribeLoadRequest;
import io.aitta.proto.v1.DescribeLoadResponse;
import io.aitta.proto.v1.DigestRowsRequest;
import io.aitta.proto.v1.DigestRowsResponse;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.LoadsGrpc;
import io.aitta.proto.v1.TableLoad;
import io.aitta.tools.transfer.ToolServices;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** The service {@code aitta.v1.Loads}, with blocking methods that throw {@link AittaException}. Thread-safe. */
public interface LoadTarget {
    TableLoad begin(BeginLoadRequest request);

    DescribeLoadResponse describe(DescribeLoadRequest request);

    LoadProgress append(AppendRunRequest request);

    LoadProgress copy(LoadRequest request);

    DigestRowsResponse digest(DigestRowsRequest request);

    void finish(FinishLoadRequest request);

    void cancel(LoadRequest request);

    default DescribeLoadResponse describe(String table) {
        return describe(DescribeLoadRequest.newBuilder().setTable(table).build());
    }

    /** A target backed by a client, which the caller must close. */
    static LoadTarget of(AittaClient client) {
        return new OfClient(client);
    }

    record OfClient(AittaClient client) implements LoadTarget {
        /** The client gives each attempt half of this, which is enough to copy 32 MiB at 2 MB/s. */
        private static final Duration DEADLINE = Duration.ofSeconds(40);

        private LoadsGrpc.LoadsBlockingStub stub() {
            return ToolServices.loads(client).withDeadlineAfter(DEADLINE.toNanos(), TimeUnit.NANOSECONDS);
        }

        @Override
        public TableLoad begin(BeginLoadRequest request) {
            try {
                return stub().beginLoad(request);
            } catch (AittaException.OutcomeUnknown lost) {
                // The first attempt at a node has a short timeout, after which even a rejection counts as an unknown
                // outcome.
                return stub().beginLoad(request);
            }
        }

        @Override
        public DescribeLoadResponse describe(DescribeLoadRequest request) {
            return ToolServices.loads(client).describeLoad(request);
        }

        @Override
        public LoadProgress append(AppendRunRequest request) {
            return stub().appendRun(request);
        }

        @Override
        public LoadProgress copy(LoadRequest request) {
            return stub().copyRuns(request);
        }

        @Override
        public DigestRowsResponse digest(DigestRowsRequest request) {
            return stub().digestRows(request);
        }

        @Override
        public void finish(FinishLoadRequest request) {
            stub().finishLoad(request);
        }

        @Override
        public void cancel(LoadRequest request) {
            stub().cancelLoad(request);
        }
    }
}
