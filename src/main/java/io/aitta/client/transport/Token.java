package io.aitta.client.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Adds a client's token to each call, and replaces the token when a node rejects it. The source is not asked earlier,
 * because the source may have a new token before all nodes know that token. Thread-safe.
 */
final class Token implements ClientInterceptor {
    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private final Supplier<String> source;
    private final Duration gracePeriod;
    private final LongSupplier nanos;

    private volatile String value;

    /** Whether a node has responded to an authenticated call since the last rejection. */
    private volatile boolean isAccepted;

    /** The end of the grace period. A token that was wrong from the start has no grace period. */
    @GuardedBy("this")
    private long retryUntilNanos;

    /**
     * @param gracePeriod how long rejections are retried while the source or a node lacks the new token
     * @param nanos a monotonic clock
     */
    Token(Supplier<String> source, Duration gracePeriod, LongSupplier nanos) {
        this.source = source;
        this.gracePeriod = gracePeriod;
        this.nanos = nanos;
        this.value = checked(source.get());
        this.retryUntilNanos = nanos.getAsLong();
    }

    private static String checked(String token) {
        if (token.isEmpty() || !token.chars().allMatch(c -> c > ' ' && c < 127)) {
            throw new IllegalArgumentException("a token consists of printable ASCII characters without spaces");
        }
        return token;
    }

    String value() {
        return value;
    }

    void accepted() {
        if (!isAccepted) {
            isAccepted = true;
        }
    }

    /** Asks the source for a new token after a rejection. Returns whether a retry of the rejected call may succeed. */
    synchronized boolean renew() {
        String old = value;
        try {
            value = checked(source.get());
        } catch (RuntimeException unavailable) {
            // For example, a file is empty while it is being rewritten. The next rejection asks again.
        }
        long now = nanos.getAsLong();
        if (isAccepted || !value.equals(old)) {
            isAccepted = false;
            retryUntilNanos = now + gracePeriod.toNanos();
        }
        return retryUntilNanos - now > 0;
    }

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        if (method.getFullMethodName().equals(Transport.HEALTH_CHECK.getFullMethodName())) {
            // It needs no token, and may go to a node of another cluster.
            return next.newCall(method, options);
        }
        return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
            @Override
            public void start(Listener<R> listener, Metadata headers) {
                headers.put(AUTHORIZATION, "Bearer " + value);
                super.start(noticingAcceptance(listener), headers);
            }
        };
    }

    private <R> ClientCall.Listener<R> noticingAcceptance(ClientCall.Listener<R> listener) {
        return new SimpleForwardingClientCallListener<>(listener) {
            @Override
            public void onMessage(R message) {
                accepted();
                super.onMessage(message);
            }
        };
    }
}
