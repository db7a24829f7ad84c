package io.aitta.platform.metrics;

import static java.util.Objects.requireNonNull;

import io.aitta.platform.config.ConfigSection;
import io.aitta.platform.config.Settings;
import io.opentelemetry.api.common.AttributeKey;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanBuilder;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceState;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.context.Context;
import io.opentelemetry.exporter.otlp.http.trace.OtlpHttpSpanExporter;
import io.opentelemetry.sdk.resources.Resource;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.BatchSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import io.opentelemetry.sdk.trace.samplers.Sampler;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Exports a span for each traced request, and one for each stage of a write, by OTLP over HTTP. Off unless an endpoint
 * is set. Spans are created when a request has completed, so a request that is not traced costs nothing. Up to 2,048
 * spans wait to be sent; further ones are dropped. Thread-safe.
 */
public final class Tracing implements AutoCloseable {
    private static final AttributeKey<String> SYSTEM = AttributeKey.stringKey("db.system.name");
    private static final AttributeKey<String> TABLE = AttributeKey.stringKey("db.collection.name");
    private static final AttributeKey<String> OPERATION = AttributeKey.stringKey("db.operation.name");
    private static final AttributeKey<String> OUTCOME = AttributeKey.stringKey("aitta.outcome");
    private static final AttributeKey<String> REQUEST = AttributeKey.stringKey("aitta.request_id");
    private static final Duration LAST_SPANS = Duration.ofSeconds(2);

    /** Null if tracing is disabled. */
    private final @Nullable SdkTracerProvider provider;

    private final @Nullable Tracer tracer;

    private Tracing(@Nullable SdkTracerProvider provider) {
        this.provider = provider;
        this.tracer = provider == null ? null : provider.get("io.aitta");
    }

    /** Creates the exporter from the settings in {@code aitta.tracing}. */
    public static Tracing of(Settings settings, String node) {
        ConfigSection tracing = settings.section("aitta.tracing");
        String endpoint = tracing.string("otlp-endpoint");
        double sample = tracing.number("sample", 0, 1);
        tracing.require(
                endpoint.isEmpty() || endpoint.matches("https?://[^/]+/?"),
                "otlp-endpoint",
                "empty, or the address of a collector's HTTP port such as \"http://127.0.0.1:4318\"");
        return endpoint.isEmpty()
                ? off()
                : to(
                        OtlpHttpSpanExporter.builder()
                                .setEndpoint(endpoint.replaceFirst("/$", "") + "/v1/traces")
                                .build(),
                        sample,
                        node);
    }

    public static Tracing off() {
        return new Tracing(null);
    }

    static Tracing to(SpanExporter exporter, double sample, String node) {
        return new Tracing(SdkTracerProvider.builder()
                .addSpanProcessor(BatchSpanProcessor.builder(exporter).build())
                // Respect the sampling decision of a client that sends a trace context.
                .setSampler(Sampler.parentBased(Sampler.traceIdRatioBased(sample)))
                .setResource(Resource.getDefault().toBuilder()
                        .put("service.name", "aitta")
                        .put("service.instance.id", node)
                        .build())
                .build());
    }

    /** Whether anything is exported at all. */
    public boolean isOn() {
        return provider != null;
    }

    /**
     * Exports the spans of a completed request. Call this only if {@link #isOn}.
     *
     * @param traceparent the request's W3C {@code traceparent} header, already validated; null if there is none
     * @param failed whether the request failed because of the cluster, not because of the client
     */
    public void ended(SlowRequest request, @Nullable String traceparent, boolean failed) {
        long endNanos = TimeUnit.MILLISECONDS.toNanos(request.wallMillis());
        long startNanos = endNanos - request.nanos();
        Span span = spanBuilder(request.operation())
                .setParent(parent(traceparent))
                .setSpanKind(SpanKind.SERVER)
                .setStartTimestamp(startNanos, TimeUnit.NANOSECONDS)
                .setAttribute(SYSTEM, "aitta")
                .setAttribute(OPERATION, request.operation())
                .setAttribute(TABLE, request.table())
                .setAttribute(OUTCOME, request.outcome())
                .setAttribute(REQUEST, request.requestId())
                .startSpan();
        if (span.isRecording()) {
            Optional.ofNullable(request.stages()).ifPresent(stages -> stages(span, stages, endNanos));
            if (failed) {
                span.setStatus(StatusCode.ERROR, request.outcome());
            }
        }
        span.end(endNanos, TimeUnit.NANOSECONDS);
    }

    /**
     * Adds a span for each stage. Only their durations are known, so the last stage is shown to end with the request.
     */
    private void stages(Span request, WriteStages stages, long endNanos) {
        long at = endNanos - stages.totalNanos();
        at = stage(request, "queue", at, stages.queueNanos());
        if (stages.executionNanos() > 0) {
            at = stage(request, "execution", at, stages.executionNanos());
        }
        at = stage(request, "journal", at, stages.journalNanos());
        at = stage(request, "replication", at, stages.replicationNanos());
        stage(request, "apply", at, stages.applyNanos());
    }

    private long stage(Span request, String name, long startNanos, long nanos) {
        spanBuilder(name)
                .setParent(Context.root().with(request))
                .setStartTimestamp(startNanos, TimeUnit.NANOSECONDS)
                .startSpan()
                .end(startNanos + nanos, TimeUnit.NANOSECONDS);
        return startNanos + nanos;
    }

    private SpanBuilder spanBuilder(String name) {
        return requireNonNull(tracer, "tracing is off").spanBuilder(name);
    }

    private static Context parent(@Nullable String traceparent) {
        if (traceparent == null) {
            return Context.root();
        }
        var remote = SpanContext.createFromRemoteParent(
                traceparent.substring(3, 35),
                traceparent.substring(36, 52),
                TraceFlags.fromHex(traceparent, 53),
                TraceState.getDefault());
        return Context.root().with(Span.wrap(remote));
    }

    /** Flushes the remaining spans, waiting up to two seconds. */
    @Override
    public void close() {
        if (provider != null) {
            provider.shutdown().join(LAST_SPANS.toMillis(), TimeUnit.MILLISECONDS);
        }
    }
}
