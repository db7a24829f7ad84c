package io.aitta.api.admin;

import io.aitta.platform.security.TokenExpiries;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The rules of {@code aitta check} for tokens that expire. The verdict stays healthy, because a token may be meant to
 * expire, such as one for an afternoon's work.
 */
final class TokenChecks {
    /** The alert in deploy/prometheus has the same limit. */
    private static final Duration NOTICE = Duration.ofDays(14);

    private static final int MAX_NAMED = 10;

    private TokenChecks() {}

    static List<CheckFinding.Builder> findings(ClusterState cluster) {
        var inFiles = new TreeMap<String, Long>();
        cluster.reports()
                .nodes()
                .values()
                .forEach(report -> report.getSecurity()
                        .getTokenFileExpiriesMap()
                        .forEach((name, millis) -> inFiles.merge(name, millis, Math::min)));
        return Stream.of(
                        finding(
                                TokenExpiries.of(cluster.topology().users()),
                                cluster.nowMillis(),
                                "Replace a token with 'aitta user rotate --expires', or revoke its user"),
                        finding(
                                inFiles,
                                cluster.nowMillis(),
                                "In the token file of every node, add a line from 'aitta token create', or remove the old one"))
                .flatMap(Optional::stream)
                .toList();
    }

    private static Optional<CheckFinding.Builder> finding(Map<String, Long> expiries, long nowMillis, String remedy) {
        var due = expiries.entrySet().stream()
                .filter(token -> token.getValue() - nowMillis < NOTICE.toMillis())
                .sorted(Map.Entry.comparingByValue())
                .toList();
        if (due.isEmpty()) {
            return Optional.empty();
        }
        String named = due.stream()
                .limit(MAX_NAMED)
                .map(token ->
                        "the token of '" + token.getKey() + (token.getValue() > nowMillis ? "' expires" : "' expired")
                                + " at " + Instant.ofEpochMilli(token.getValue()))
                .collect(Collectors.joining(", "));
        String more =
                due.size() > MAX_NAMED ? ", and 'aitta user list' shows " + (due.size() - MAX_NAMED) + " more" : "";
        return Optional.of(CheckFinding.newBuilder()
                .setSeverity(CheckVerdict.CHECK_VERDICT_HEALTHY)
                .setKind(CheckKind.CHECK_KIND_TOKEN)
                .setMessage(named + more + ". " + remedy));
    }
}
