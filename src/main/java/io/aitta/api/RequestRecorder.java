package io.aitta.api;

import static java.util.Objects.requireNonNullElse;

import com.google.protobuf.Descriptors.MethodDescriptor;
import io.aitta.common.OutsideText;
import io.aitta.kv.CommandTable;
import io.aitta.platform.metrics.CrossPartitionMeter;
import io.aitta.platform.metrics.Metrics;
import io.aitta.platform.metrics.Outcome;
import io.aitta.platform.metrics.RecentRequests;
import io.aitta.platform.metrics.RequestMetrics;
import io.aitta.platform.metrics.RequestMetrics.Kind;
import io.aitta.platform.metrics.Sampler;
import io.aitta.platform.metrics.SlowLog;
import io.aitta.platform.metrics.SlowRequest;
import io.aitta.platform.metrics.Tracing;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.v1.OptionsProto;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * Records each completed client request in the metrics and, where applicable, in the log, the slow log and a trace.
 * Thread-safe.
 */
public final class RequestRecorder {
    private final RequestMetrics metrics;
    private final CrossPartitionMeter crossPartition;
    private final SlowLog slowLog;
    private final RecentRequests recentRequests;
    private final Tracing tracing;
    private final ErrorLog errorLog;
    private final CommandTable commands;

    public RequestRecorder(Metrics metrics, CommandTable commands) {
        this.commands = commands;
        this.metrics = metrics.requests();
        this.crossPartition = metrics.crossPartition();
        this.slowLog = metrics.slowLog();
        this.recentRequests = metrics.recentRequests();
        this.tracing = metrics.tracing();
        this.errorLog = new ErrorLog(metrics.errorsPerSecond());
    }

    /**
     * The metrics of a gRPC method, under a name such as {@code multi_get}. The name of a method that is not Aitta's
     * own starts with its service, as in {@code health_check}.
     */
    public RequestMetrics.Operation operation(MethodDescriptor method) {
        boolean isOurs = method.getFile().getPackage().startsWith("aitta.");
        String name = isOurs ? method.getName() : method.getService().getName() + method.getName();
        Kind kind = switch (ProtoOptions.get(method, OptionsProto.access).getRole()) {
            case ROLE_READ_ONLY -> Kind.READ;
            case ROLE_READ_WRITE -> Kind.WRITE;
            default -> Kind.OTHER;
        };
        return metrics.operation(name.replaceAll("(?<=[a-z])(?=[A-Z])", "_").toLowerCase(Locale.ROOT), kind);
    }

    public RequestMetrics.Operation unknownOperation() {
        return metrics.operation("unknown", Kind.OTHER);
    }

    /** The metrics of a command of another protocol, such as Redis. */
    public RequestMetrics.Operation operation(String name, Kind kind) {
        return metrics.operation(name, kind);
    }

    public void done(RequestContext context) {
        ended(context, Outcome.OK, "ok", System.nanoTime() - context.begunNanos);
    }

    public void failed(RequestContext context, ApiException error) {
        long nanos = System.nanoTime() - context.begunNanos;
        Outcome outcome = outcome(error);
        metrics.responded(error.reason().name());
        errorLog.log(context, error, outcome, nanos);
        ended(context, outcome, error.reason().name(), nanos);
    }

    /** Counts a stream that has closed. Its duration is not measured, because the client controls it. */
    public void streamDone(RequestContext context) {
        context.operation().streamEnded(Outcome.OK);
    }

    /** Counts a command that has blocked. Its duration is not measured, because it depends on other clients. */
    public void blockedDone(RequestContext context) {
        streamDone(context);
        context.operation().blockedEnded(context.table(), context.kind());
        sample(context, System.nanoTime());
    }

    public void streamFailed(RequestContext context, ApiException error) {
        Outcome outcome = outcome(error);
        metrics.responded(error.reason().name());
        errorLog.log(context, error, outcome, System.nanoTime() - context.begunNanos);
        context.operation().streamEnded(outcome);
    }

    private void ended(RequestContext context, Outcome outcome, String outcomeName, long nanos) {
        context.operation().ended(context.table(), context.kind(), outcome, nanos);
        var command = context.command();
        boolean isOfApplication = context.kind() != Kind.OTHER || command != null;
        if (isOfApplication) {
            sample(context, context.begunNanos + nanos);
        }
        boolean slow = isOfApplication && slowLog.isSlow(nanos);
        if (slow || tracing.isOn()) {
            var request = slowRequest(context, outcomeName, nanos);
            if (slow) {
                slowLog.add(request, command == null ? null : command.get());
            }
            if (tracing.isOn()) {
                tracing.ended(request, context.origin.traceparent(), outcome.isFailure());
            }
        }
    }

    /** Samples the request for {@code aitta top} and for the estimate of a split, by one random number. */
    private void sample(RequestContext context, long nowNanos) {
        double draw = Sampler.draw();
        countKeys(context, draw);
        long executionNanos = context.executionNanos();
        double cost = RecentRequests.costOf(context.bytes(), executionNanos);
        var sampler = recentRequests.samplerAt(nowNanos);
        if (sampler.wants(cost, draw)) {
            var sample = new RecentRequests.Sample(
                    nowNanos,
                    OutsideText.name(context.table()),
                    context.firstKey(commands)
                            .map(TextSanitizer::escapedDistinctly)
                            .orElse(""),
                    context.operation().name(),
                    requireNonNullElse(context.script(), ""),
                    context.clientWithoutPort(),
                    context.user(),
                    context.bytes(),
                    executionNanos);
            sampler.add(sample, cost, draw);
        }
    }

    private void countKeys(RequestContext context, double draw) {
        var partition = context.partition();
        if (partition == null) {
            return;
        }

        crossPartition.request(partition, context.script() != null);
        if (context.hasCrossed()) {
            crossPartition.crossed(partition, context.nameWithScript());
            context.operation().crossedPartitions(partition.table());
        }
        if (context.mayCross()) {
            var sampler = crossPartition.mayCross(partition);
            if (sampler.wants(1, draw)) {
                sampler.add(context.routingSample(commands), 1, draw);
            }
        }
    }

    private SlowRequest slowRequest(RequestContext context, String outcome, long nanos) {
        return new SlowRequest(
                System.currentTimeMillis(),
                context.operation().name(),
                OutsideText.name(context.table()),
                context.partition() == null ? -1 : context.partition().partition(),
                context.firstKey(commands).map(TextSanitizer::escaped).orElse(""),
                nanos,
                outcome,
                context.stages(),
                context.executionNanos(),
                context.requestId(),
                context.origin.traceId(),
                context.sender(),
                requireNonNullElse(context.script(), ""),
                waitedFor(context.stages(), nanos));
    }

    /** Describes the slow neighbor of a write, if that neighbor explains at least a quarter of the write's time. */
    private static String waitedFor(@Nullable WriteStages stages, long nanos) {
        var slow = stages == null ? null : stages.slowNeighbor();
        if (slow == null || Math.min(slow.executionNanos(), nanos - slow.ageNanos()) < nanos / 4) {
            return "";
        }
        String key = slow.key().isEmpty() ? "" : " on '" + TextSanitizer.escaped(slow.key()) + "'";
        return slow.operation() + key + " (" + slow.executionNanos() / 1_000_000 + " ms)";
    }

    private static Outcome outcome(ApiException error) {
        return switch (error.code()) {
            // An oversized request fails on every attempt, so it does not count as overload.
            case RESOURCE_EXHAUSTED -> Outcome.OVERLOADED;
            case UNAVAILABLE -> Outcome.UNAVAILABLE;
            case DEADLINE_EXCEEDED -> Outcome.LATE;
            case UNKNOWN -> Outcome.UNKNOWN;
            case INTERNAL -> Outcome.FAULT;
            case UNAUTHENTICATED, PERMISSION_DENIED -> Outcome.DENIED;
            default -> Outcome.REJECTED;
        };
    }
}
