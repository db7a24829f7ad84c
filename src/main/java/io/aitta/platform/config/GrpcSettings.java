package io.aitta.platform.config;

import java.time.Duration;

/**
 * The gRPC port; the section {@code aitta.grpc}.
 *
 * @param port the port to listen on; 0 for any free port
 * @param connections the maximum number of client connections
 * @param defaultDeadline the deadline of requests that have none
 * @param maxDeadline longer deadlines are capped at this
 * @param idleTimeout the time after which a connection without traffic is closed
 * @param maxMessageBytes the maximum size of a request message; larger ones are not read
 */
public record GrpcSettings(
        int port,
        int connections,
        Duration defaultDeadline,
        Duration maxDeadline,
        Duration idleTimeout,
        int maxMessageBytes) {
    /**
     * The automatic default deadline is the execution time limit plus this allowance for waiting, such as for a
     * failover or behind another slow request.
     */
    private static final Duration WAITING_TIME = Duration.ofSeconds(5);

    /**
     * A gRPC message may exceed {@code request-bytes} by this much, for its header and the encoding of its keys and
     * values.
     */
    private static final int OVERHEAD_BYTES = 1 << 20;

    static GrpcSettings read(ConfigSection section, Duration executionTime, LimitSettings limits) {
        Duration longest = Duration.ofHours(1);
        boolean isAuto = section.string("default-deadline").equals("auto");
        var settings = new GrpcSettings(
                section.integer("port", 0, 65_535),
                section.integer("connections", 1, 1_000_000),
                isAuto
                        ? executionTime.plus(WAITING_TIME)
                        : section.duration("default-deadline", Duration.ofMillis(1), longest),
                section.duration("max-deadline", Duration.ofMillis(1), longest),
                section.duration("idle-timeout", Duration.ofSeconds(1), Duration.ofDays(1)),
                limits.requestBytes() + OVERHEAD_BYTES);
        section.require(
                isAuto || settings.defaultDeadline.compareTo(settings.maxDeadline) <= 0,
                "default-deadline",
                "no longer than aitta.grpc.max-deadline");
        return settings;
    }
}
