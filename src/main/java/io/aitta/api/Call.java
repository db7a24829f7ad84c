package io.aitta.api;

import com.google.common.primitives.Ints;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.common.OutsideText;
import io.aitta.partition.replica.requests.Write;
import io.aitta.platform.config.GrpcSettings;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.Principal;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Owner;
import io.aitta.proto.v1.User;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.http.javadsl.model.HttpHeader;
import org.apache.pekko.http.javadsl.model.HttpRequest;

/**
 * The deadline of a request, and its context for metrics and logs.
 *
 * @param deadlineNanos the deadline, on the clock of {@link System#nanoTime()}
 * @param memory accounts for results that the request collects before it responds; released when it completes
 * @param caller owns the call's scripts, limits their keys, and decides which tables a response names; by default, a
 *     caller without any permission
 * @param connection an id shared by all calls whose writes must stay in order: see
 *     {@link Write#connection}
 * @param clientVersion the cluster version whose streams the client understands, from the metadata
 *     {@code aitta-cluster-version}; 0 if it has sent none
 * @param isInStream whether the call is one of a streaming session, whose later calls may be in progress too
 */
public record Call(
        long deadlineNanos,
        RequestContext context,
        Reservation memory,
        Principal caller,
        int connection,
        int clientVersion,
        boolean isInStream) {
    /** How often an idle stream sends a response. Proxies close a stream that is silent, most of them after 60 s. */
    public static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(5);

    /** The caller of a request whose port has no tokens, or has checked the permission and filters the response itself. */
    public static final Principal UNRESTRICTED = Authorizer.OPEN.caller(null);

    /** The header, or gRPC metadata, in which a client names its process: see {@link Owner}. */
    public static final String PROCESS_HEADER = "aitta-process";

    private static final Principal NOBODY = Principal.of(User.getDefaultInstance());
    private static final int MAX_TIMEOUT_DIGITS = 8;

    /** Creates a call without a memory reservation, and without an order relative to other calls. */
    public Call(long deadlineNanos, RequestContext context) {
        this(deadlineNanos, context, 0);
    }

    private Call(long deadlineNanos, RequestContext context, int clientVersion) {
        this(
                deadlineNanos,
                context,
                Reservation.NONE,
                NOBODY,
                ThreadLocalRandom.current().nextInt(),
                clientVersion,
                false);
    }

    public Call chargedTo(Reservation reservation) {
        return new Call(deadlineNanos, context, reservation, caller, connection, clientVersion, isInStream);
    }

    public Call withDeadline(long nanos) {
        return new Call(nanos, context, memory, caller, connection, clientVersion, isInStream);
    }

    public Call by(Principal principal) {
        return new Call(deadlineNanos, context, memory, principal, connection, clientVersion, isInStream);
    }

    /** Returns the writes tagged with this call's {@link #connection}, which keeps them in order with its others. */
    public List<Write> inOrder(List<Write> writes) {
        var marked = new ArrayList<Write>(writes.size());
        writes.forEach(write -> marked.add(write.from(connection)));
        return marked;
    }

    /**
     * Creates a call that is not counted in the request metrics, for an admin request that arrives on the HTTP or Redis
     * port.
     */
    public static Call ofOtherPort(long deadlineNanos) {
        return new Call(deadlineNanos, new RequestContext(null, RequestIds.UNKNOWN, System.nanoTime()));
    }

    /** @throws ApiException if the deadline is malformed, or the message is compressed */
    public static Call of(HttpRequest request, GrpcSettings settings, RequestContext context) {
        long timeout = settings.defaultDeadline().toNanos();
        int clientVersion = 0;
        for (HttpHeader header : request.getHeaders()) {
            String name = header.lowercaseName();
            if (name.equals("grpc-timeout")) {
                timeout = Math.min(nanos(header.value()), settings.maxDeadline().toNanos());
            } else if (name.equals("aitta-cluster-version")) {
                clientVersion = Objects.requireNonNullElse(Ints.tryParse(header.value()), 0);
            } else if (name.equals(PROCESS_HEADER)) {
                context.setProcess(header.value());
            } else if (name.equals("grpc-encoding") && !header.value().equals("identity")) {
                throw ApiException.of(
                        ErrorReason.COMPRESSION_UNSUPPORTED,
                        "messages compressed with '" + OutsideText.name(header.value())
                                + "' are not supported; send them with grpc-encoding identity");
            }
        }
        return new Call(context.begunNanos + timeout, context, clientVersion);
    }

    /** Who makes the call, for whatever it holds. */
    public Owner owner() {
        return Owner.newBuilder()
                .setUser(context.user())
                .setAddress(context.clientAddress())
                .setProcess(context.process())
                .build();
    }

    public boolean isExpired() {
        return System.nanoTime() - deadlineNanos >= 0;
    }

    /** @throws ApiException DEADLINE_EXCEEDED if it is too late to start the request */
    public void requireNotExpired() {
        if (isExpired()) {
            throw ApiException.of(
                    ErrorReason.DEADLINE_EXCEEDED,
                    "the deadline passed before the request was started, so nothing has happened");
        }
    }

    public long remainingNanos() {
        return Math.max(0, deadlineNanos - System.nanoTime());
    }

    /** Parses a grpc-timeout header (1 to 8 digits and a unit), and returns the timeout in nanoseconds. */
    public static long nanos(String timeout) {
        int digits = timeout.length() - 1;
        if (digits < 1 || digits > MAX_TIMEOUT_DIGITS) {
            throw malformed(timeout);
        }
        long amount = 0;
        for (int i = 0; i < digits; i++) {
            char digit = timeout.charAt(i);
            if (digit < '0' || digit > '9') {
                throw malformed(timeout);
            }
            amount = amount * 10 + (digit - '0');
        }
        TimeUnit unit = switch (timeout.charAt(digits)) {
            case 'H' -> TimeUnit.HOURS;
            case 'M' -> TimeUnit.MINUTES;
            case 'S' -> TimeUnit.SECONDS;
            case 'm' -> TimeUnit.MILLISECONDS;
            case 'u' -> TimeUnit.MICROSECONDS;
            case 'n' -> TimeUnit.NANOSECONDS;
            default -> throw malformed(timeout);
        };
        return unit.toNanos(amount);
    }

    private static ApiException malformed(String timeout) {
        return ApiException.inField(
                ErrorReason.BAD_DEADLINE,
                "grpc-timeout",
                "grpc-timeout '" + OutsideText.name(timeout)
                        + "' is not 1 to 8 digits and a unit of H, M, S, m, u or n, such as 500m");
    }
}
