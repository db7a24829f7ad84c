package io.aitta.api.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.ServiceDescriptor;
import io.aitta.api.OpenServer;
import io.aitta.api.TestCalls;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.SetRequest;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** Tests {@link GrpcServer#call}, through which the HTTP port reads and writes keys. */
class CallsFromHttpTest {
    private static final ServiceDescriptor KV = KvProto.getDescriptor().findServiceByName("Kv");
    private static final ByteString KEY = ByteString.copyFromUtf8("k");

    /** Otherwise two reads from a stalled disk would block both threads that serve health checks. */
    @Test
    void theStoreIsNotReadOnTheCallingThread() throws Exception {
        try (var open = new OpenServer()) {
            var reader = new CompletableFuture<Thread>();
            open.partitions.afterGet = () -> reader.complete(Thread.currentThread());
            var get = GetRequest.newBuilder().setTable("default").setKey(KEY).build();

            open.server.call(KV.findMethodByName("Get"), get, TestCalls.within(Duration.ofSeconds(20)));

            assertThat(reader.get(20, TimeUnit.SECONDS)).isNotSameAs(Thread.currentThread());
        }
    }

    @Test
    void aWriteIsNotStartedAfterItsDeadline() throws Exception {
        try (var open = new OpenServer()) {
            var set = SetRequest.newBuilder().setTable("default").setKey(KEY).build();

            var response = open.server.call(KV.findMethodByName("Set"), set, TestCalls.within(Duration.ZERO));

            assertThat(response)
                    .failsWithin(Duration.ofSeconds(20))
                    .withThrowableThat()
                    .withMessageContaining("DEADLINE_EXCEEDED");
            assertThat(open.partitions.writes).isEmpty();
        }
    }
}
