package io.aitta.gateway;

import com.google.protobuf.Descriptors.MethodDescriptor;
import io.aitta.metrics.Metrics;
import io.aitta.metrics.Outcome;
import io.aitta.metrics.RequestMetrics;
import io.aitta.metrics.RequestMetrics.Kind;
import io.aitta.metrics.SlowLog;
import io.aitta.metrics.SlowRequest;
import io.aitta.metrics.Tracing;
import io.aitta.proto.v1.OptionsProto;
import java.util.Locale;

/**
 * Records every client request when it is answered: counts it and, if there is a reason, logs it, keeps it in the list
 * of slow requests, and traces it. Thread-safe.
 */
public final class CallRecorder {
    private final RequestMetrics metrics;
    private final SlowLog slowLog;
    private final Tracing tracing;
    private final ProblemLog problems;

    public CallRecorder(Metrics metrics) {
        this.metrics = metrics.requests();
        this.slowLog = metrics.slowLog();
        this.tracing = metrics.tracing();
        this.problems = new ProblemLog(metrics.problemsPerSecond());
    }

    /**
     * The metrics of a method, under a name such as {@code multi_get}. Names of health checks begin with their service.
     */
    public RequestMetrics.Operation operation(MethodDescriptor method) {
        boolean isOurs = method.getFile().getPackage().startsWith("aitta.");
        String name = isOurs ? method.getName() : method.getService().getName() + method.getName();
        Kind kind =
                switch (method.getOptions().getExtension(OptionsProto.access).getRole()) {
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

    public void done(CallFacts facts) {
        ended(facts, Outcome.OK, "ok", System.nanoTime() - facts.begunNanos);
    }

    public void failed(CallFacts facts, Problem problem) {
        long nanos = System.nanoTime() - facts.begunNanos;
        Outcome outcome = outcome(problem);
        metrics.answered(problem.reason());
        problems.log(facts, problem, outcome, nanos);
        ended(facts, outcome, problem.reason(), nanos);
    }

    /** Counts a stream that has ended. Its duration is not measured, because the client decides it. */
    public void streamDone(CallFacts facts) {
        facts.operation.streamEnded(Outcome.OK);
    }

    public void streamFailed(CallFacts facts, Problem problem) {
        Outcome outcome = outcome(problem);
        metrics.answered(problem.reason());
        problems.log(facts, problem, outcome, System.nanoTime() - facts.begunNanos);
        facts.operation.streamEnded(outcome);
    }

    private void ended(CallFacts facts, Outcome outcome, String word, long nanos) {
        facts.operation.ended(facts.table(), outcome, nanos);
        boolean slow = facts.operation.kind() != Kind.OTHER && slowLog.isSlow(nanos);
        if (slow || tracing.isOn()) {
            var request = slowRequest(facts, word, nanos);
            if (slow) {
                slowLog.add(request);
            }
            if (tracing.isOn()) {
                tracing.ended(request, facts.origin.traceparent(), outcome.isFailure());
            }
        }
    }

    private static SlowRequest slowRequest(CallFacts facts, String outcome, long nanos) {
        return new SlowRequest(
                System.currentTimeMillis(),
                facts.operation.name(),
                SafeText.shortened(facts.table()),
                facts.partition() == null ? -1 : facts.partition().partition(),
                facts.key().map(SafeText::escaped).orElse(""),
                nanos,
                outcome,
                facts.stages(),
                facts.requestId(),
                facts.origin.traceId());
    }

    private static Outcome outcome(Problem problem) {
        return switch (problem.code()) {
            // A request that is too large fails at every attempt.
            case RESOURCE_EXHAUSTED -> problem.retryMillis() > 0 ? Outcome.OVERLOADED : Outcome.REFUSED;
            case UNAVAILABLE -> Outcome.UNAVAILABLE;
            case DEADLINE_EXCEEDED -> Outcome.LATE;
            case UNKNOWN -> Outcome.UNKNOWN;
            case INTERNAL -> Outcome.FAULT;
            case UNAUTHENTICATED, PERMISSION_DENIED -> Outcome.DENIED;
            default -> Outcome.REFUSED;
        };
    }
}
