package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.RenewAllRequest;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The application's code inside the client: callbacks, interceptors and metrics, and the limit on its calls. */
@Timeout(60)
class CallbacksTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient.Builder builder =
            AittaClient.builder().endpoints(proxy.endpoints()).deadline(Duration.ofSeconds(40));
    private final CompletableFuture<Void> unblocked = new CompletableFuture<>();

    @AfterEach
    void unblock() {
        unblocked.complete(null);
    }

    @Test
    void blockedListenersStopNeitherCallsNorOtherCallbacks() {
        try (var client = builder.build()) {
            var table = client.table("default");
            var blocked = new CountDownLatch(8);
            for (int i = 0; i < 7; i++) {
                var feed = table.watch(WatchTarget.key("k"));
                feed.standing().toCompletableFuture().join();
                feed.forEach(change -> block(blocked));
            }
            client.watchTopology(topology -> block(blocked));
            table.set("k", "v").await();
            Await.until("all listeners block", () -> blocked.getCount() == 0);

            var nested = table.exists("k").thenApply(found -> table.get("k").await());

            assertThat(nested.join()).isPresent();
        }
    }

    private void block(CountDownLatch blocked) {
        blocked.countDown();
        unblocked.join();
    }

    @Test
    void callsAndRenewalsDoNotNeedTheChosenExecutor() throws Exception {
        try (var client = builder.callbackExecutor(neverRun -> {}).build()) {
            var table = client.table("default");
            table.set("k", "v").await();
            assertThat(table.get("k").join()).isPresent();
            assertThat(table.typed(Codec.string()).get("k").get()).contains("v");

            var lease = table.mutex("m").withLease(Duration.ofSeconds(5)).acquire();
            Await.until(
                    "a renewal", () -> !proxy.requests(RenewAllRequest.class).isEmpty());
            table.delete("m").await();
            lease.lost().toCompletableFuture().get();
        }
    }

    @Test
    void everyKindOfCallbackRunsOnTheChosenExecutor() throws Exception {
        var executor = Executors.newSingleThreadExecutor(task -> new Thread(task, "chosen"));
        var threads = new LinkedBlockingQueue<String>();
        Runnable note = () -> threads.add(Thread.currentThread().getName());
        try (var client = builder.callbackExecutor(executor).build()) {
            var table = client.table("default");
            // No stage can complete before its callback is attached.
            executor.execute(unblocked::join);
            var feed = table.watch(WatchTarget.key("k"));
            feed.standing().thenRun(note).thenRun(() -> table.set("k", "v"));
            feed.forEach(change -> note.run());
            table.election("e").observe(leader -> note.run());
            client.watchTopology(topology -> note.run());
            proxy.edit(
                    GetRequest.class,
                    request -> unblocked.thenApply(unused -> request).join());
            table.get("k").thenRun(note);
            unblock();

            for (int i = 0; i < 5; i++) {
                assertThat(threads.take()).isEqualTo("chosen");
            }
        } finally {
            executor.shutdown();
        }
    }

    @Test
    void aCallbackRunsEvenIfTheChosenExecutorRejectsIt() {
        builder.callbackExecutor(task -> {
            throw new RejectedExecutionException();
        });
        try (var client = builder.build()) {
            assertThat(client.table("default")
                            .exists("k")
                            .thenApply(found -> !found)
                            .join())
                    .isTrue();
        }
    }

    @Test
    void anExceptionFromAwaitHasTheStackOfTheCaller() {
        assertThatThrownBy(() -> aitta.client().table("missing").get("k").await())
                .isInstanceOfSatisfying(AittaException.Rejected.class, rejected -> {
                    assertThat(rejected.reason()).isEqualTo(ErrorReason.TABLE_NOT_FOUND);
                    assertThat(rejected.getStackTrace())
                            .anyMatch(frame -> frame.getClassName().equals(CallbacksTest.class.getName()));
                });
    }

    @Test
    void callsBeyondTheLimitAreRejectedButLocksAreNot() throws Exception {
        try (var client = builder.maxPendingCalls(1).build()) {
            var table = client.table("default");
            table.set("k", "first").await();
            proxy.edit(
                    GetRequest.class,
                    request -> unblocked.thenApply(unused -> request).join());
            var pending = table.get("k");

            assertThatThrownBy(() -> table.set("k", "rejected").await())
                    .isInstanceOfSatisfying(
                            AittaException.Rejected.class,
                            full -> assertThat(full.reason()).isEqualTo(ErrorReason.OVERLOADED));
            table.mutex("m").acquire().close();

            unblock();
            assertThat(pending.await().orElseThrow().utf8()).isEqualTo("first");
            table.set("k", "accepted").await();
        }
    }

    @Test
    void anInterceptorSeesCallsAndStreams() {
        List<String> methods = new CopyOnWriteArrayList<>();
        builder.pipelining(false).interceptor(new ClientInterceptor() {
            @Override
            public <Q, R> ClientCall<Q, R> interceptCall(
                    MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
                methods.add(method.getBareMethodName());
                return next.newCall(method, options);
            }
        });
        try (var client = builder.build()) {
            client.table("default").get("k").await();
            client.table("default").watch(WatchTarget.table()).close();
        }
        assertThat(methods).contains("Get", "Watch");
    }

    @Test
    void micrometerCountsCallsFailuresAndRetries() {
        var registry = new SimpleMeterRegistry();
        try (var client =
                builder.metrics(new MicrometerMetrics(registry, "app", "shop")).build()) {
            proxy.rejectNext(Status.Code.UNAVAILABLE, "NO_PRIMARY", "an election");
            client.table("default").get("k").await();
            assertThatThrownBy(client.table("missing").get("k")::await).isInstanceOf(AittaException.class);
        }
        for (var series : List.of(List.of("default", "OK"), List.of("missing", "TABLE_NOT_FOUND"))) {
            var calls = registry.get("aitta.client.calls")
                    .tags("app", "shop", "method", "Get", "table", series.get(0), "outcome", series.get(1));
            assertThat(calls.timer().count()).isEqualTo(1);
        }
        assertThat(registry.get("aitta.client.retries")
                        .tag("table", "default")
                        .counter()
                        .count())
                .isPositive();
        assertThat(registry.get("aitta.client.pending").gauge().value()).isZero();
    }
}
