package io.aitta.tools.cli.cluster;

import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.client.Endpoint;
import io.aitta.proto.v1.AdminGrpc.AdminBlockingStub;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.Clients;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Fetches a cluster-wide report, preferably from a node that can reach a majority, because an isolated node has only a
 * partial view.
 */
final class MajorityView {
    /**
     * The timeout for asking an endpoint whether it reaches a majority. It is short, because the endpoint may well be
     * down.
     */
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(1);

    private MajorityView() {}

    /** Fetches a report with calls that are bounded by --timeout. */
    static <R> R fetch(CliCommand command, Function<AdminBlockingStub, R> request, Predicate<R> isFromMinority) {
        return fetch(command, command.settings()::timeout, request, isFromMinority);
    }

    /**
     * Fetches a report. If it comes from a node in a minority, tries each of the command's endpoints, and returns the
     * first report from a majority. If there is none, returns the original report.
     *
     * @param timeout supplies the timeout for each call
     */
    static <R> R fetch(
            CliCommand command,
            Supplier<Duration> timeout,
            Function<AdminBlockingStub, R> request,
            Predicate<R> isFromMinority) {
        R first = request.apply(Clients.admin(command.client(), timeout.get()));
        List<Endpoint> endpoints = command.settings().parsedEndpoints();
        if (!isFromMinority.test(first) || endpoints.size() == 1) {
            return first;
        }
        return endpoints.stream()
                .map(command::client)
                .filter(client -> reachesMajority(client, Collections.min(List.of(PROBE_TIMEOUT, timeout.get()))))
                .map(client -> request.apply(Clients.admin(client, timeout.get())))
                .filter(isFromMinority.negate())
                .findFirst()
                .orElse(first);
    }

    private static boolean reachesMajority(AittaClient client, Duration timeout) {
        try {
            return Clients.admin(client, timeout)
                    .listNodes(ListNodesRequest.getDefaultInstance())
                    .getMinorityWarning()
                    .isEmpty();
        } catch (AittaException unreachable) {
            // The first report already names the nodes that cannot be reached.
            return false;
        }
    }

    /** Formats the minority warning as a paragraph to print before the report; empty if there is none. */
    static String paragraph(String warning) {
        return warning.isEmpty() ? "" : "warning: " + warning + "\n\n";
    }
}
