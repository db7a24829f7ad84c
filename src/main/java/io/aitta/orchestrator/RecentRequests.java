package io.aitta.orchestrator;

import io.aitta.proto.record.v1.EpochRecord;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * Remembers the responses to the last change requests, by request id. If a request is retried, because its response was
 * lost or its orchestrator died, it gets the same response, and the change is not made twice. This works across
 * orchestrators, because each topology epoch stores the id of its request. Not thread-safe.
 */
final class RecentRequests {
    /** The number of requests that are remembered, and of epochs that are searched for them. */
    static final int KEPT = 256;

    private final Map<String, OrchestratorReply> responses = new LinkedHashMap<>() {
        @Override
        protected boolean removeEldestEntry(Map.Entry<String, OrchestratorReply> eldest) {
            return size() > KEPT;
        }
    };

    /** A unique id for a change that no admin request has caused, such as a registration. */
    static String changeId() {
        return UUID.randomUUID().toString();
    }

    /**
     * A unique id for one attempt to execute a request. It has the request's id and a random part, because two
     * orchestrators may try to write the same request as the same epoch.
     */
    static String changeId(String requestId) {
        return requestId + '/' + UUID.randomUUID();
    }

    /** Remembers that the request of this change was done, because the change was written as an epoch. */
    void markDone(EpochRecord change) {
        int end = change.getChangeId().indexOf('/');
        if (end > 0) {
            var done = new OrchestratorReply.Done(change.getHistory().getEpoch());
            responded(change.getChangeId().substring(0, end), done);
        }
    }

    /** @param response the final response */
    void responded(String requestId, OrchestratorReply response) {
        responses.put(requestId, response);
    }

    void addAll(RecentRequests others) {
        responses.putAll(others.responses);
    }

    /** Empty if nothing is known of the request. */
    Optional<OrchestratorReply> responseTo(String requestId) {
        return Optional.ofNullable(responses.get(requestId));
    }
}
