package io.aitta.api.admin;

import static java.util.Objects.requireNonNull;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.common.OutsideText;
import io.aitta.kv.rows.KeySpan;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.Digest;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.proto.v1.CompareReplicasRequest;
import io.aitta.proto.v1.CompareReplicasResponse;
import io.aitta.proto.v1.ComparisonResult;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReplicaDigest;
import io.aitta.storage.rocksdb.ContentDigest;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.ReplicaInfo;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Compares the replicas of a partition while clients write to it. First all nodes are told to wait for a marker. Then
 * the marker is written to the log, as an operation that changes nothing. Each node computes the digest of its replica
 * when the replica has applied the marker, so all digests are of the same state.
 *
 * <p>This class keeps no state. The client repeats its request with the id of the comparison, and any node can serve
 * it. Thread-safe.
 */
record ReplicaComparison(
        TopologyView view, TopologySource messages, LiveStateCollector live, PartitionAccess partitions) {
    private static final Pattern COMPARISON = Pattern.compile("[0-9a-f]{32}");
    /** A replica whose node does not respond within this time is not compared. */
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    private static final long MARGIN_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private static final Digest SILENT = Digest.failed("its node does not respond");

    /**
     * Stands in for a node that does not respond during the first request of a comparison. Writing the marker can use
     * up that request's time, so a node is reported as {@link #SILENT} only in later requests.
     */
    private static final Digest PENDING = new Digest(Digest.State.WAITING, 0, 0, null, "");

    CompletionStage<CompareReplicasResponse> compareReplicas(CompareReplicasRequest request, Call call) {
        var partition = ReplicaService.partition(view.current(), messages, request.getTable(), request.getPartition());
        String begun = request.getComparison();
        if (!begun.isEmpty() && !COMPARISON.matcher(begun).matches()) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION,
                    "comparison",
                    "'" + OutsideText.name(begun)
                            + "' is not a comparison; send the value of an earlier response, or none to start one");
        }
        long deadline = call.deadlineNanos();
        return begun.isEmpty()
                ? whenStarted(partition, deadline).thenCompose(started -> begin(partition, deadline))
                : await(partition, begun, SILENT, deadline);
    }

    /**
     * Waits until a partition that is being split off has started. Its replicas do not exist before the parent has
     * split, and a strong read waits for exactly that.
     */
    private CompletionStage<?> whenStarted(PartitionInfo partition, long deadlineNanos) {
        var query = new Query.Changes(Query.Changes.INDEX_ONLY, KeySpan.ALL, 0, false);
        return partition.splittingFrom().isEmpty()
                ? CompletableFuture.completedFuture(null)
                : partitions.changes(
                        partition.id(), query, ReadLevel.STRONG, System.nanoTime() + left(deadlineNanos) / 2);
    }

    private CompletionStage<CompareReplicasResponse> begin(PartitionInfo partition, long deadlineNanos) {
        String comparison = UUID.randomUUID().toString().replace("-", "");
        var limit = Duration.ofNanos(Math.min(left(deadlineNanos) / 4, TIMEOUT.toNanos()));
        return ask(partition, SILENT, node -> live.agents().beginDigest(node, partition.id(), comparison, limit))
                .thenCompose(begun -> partitions
                        .write(
                                partition.id(),
                                Digest.marker(comparison),
                                Acknowledgement.QUORUM,
                                System.nanoTime() + left(deadlineNanos) / 2)
                        .thenCompose(response -> response instanceof Rejection rejected
                                ? CompletableFuture.completedFuture(notBegun(comparison, begun, rejected.message()))
                                : await(partition, comparison, PENDING, deadlineNanos)));
    }

    private CompletionStage<CompareReplicasResponse> await(
            PartitionInfo partition, String comparison, Digest ifSilent, long deadlineNanos) {
        var limit = Duration.ofNanos(left(deadlineNanos - MARGIN_NANOS));
        return ask(partition, ifSilent, node -> live.agents().digest(node, partition.id(), comparison, limit))
                .thenApply(digests -> response(comparison, digests));
    }

    private static long left(long deadlineNanos) {
        return Math.max(TimeUnit.MILLISECONDS.toNanos(1), deadlineNanos - System.nanoTime());
    }

    /** One node's response. Responses are kept in the order of the partition's replicas. */
    private record NodeDigest(NodeId node, Digest digest) {}

    private CompletionStage<List<NodeDigest>> ask(
            PartitionInfo partition, Digest ifSilent, Function<NodeId, CompletionStage<Optional<Digest>>> query) {
        var asked = new ArrayList<CompletableFuture<NodeDigest>>();
        for (ReplicaInfo replica : partition.replicas()) {
            var node = replica.node();
            asked.add(
                    live.isDown(node)
                            ? CompletableFuture.completedFuture(new NodeDigest(node, Digest.failed("its node is down")))
                            : query.apply(node)
                                    .thenApply(digest -> new NodeDigest(node, digest.orElse(ifSilent)))
                                    .toCompletableFuture());
        }
        return CompletableFuture.allOf(asked.toArray(CompletableFuture[]::new))
                .thenApply(all -> asked.stream().map(CompletableFuture::join).toList());
    }

    // ---- the verdict --------------------------------------------------------------------------------------------

    private static CompareReplicasResponse notBegun(String comparison, List<NodeDigest> begun, String why) {
        return response(
                comparison,
                begun.stream()
                        .map(reported -> reported.digest().state() == Digest.State.FAILED
                                ? reported
                                : new NodeDigest(
                                        reported.node(),
                                        Digest.failed("the entry for comparison was not written: " + why)))
                        .toList());
    }

    private static CompareReplicasResponse response(String comparison, List<NodeDigest> digests) {
        var message = CompareReplicasResponse.newBuilder().setComparison(comparison);
        Optional<Digest> common = common(digests);
        digests.forEach(reported -> message.addReplicas(replica(reported, common)));
        common.ifPresent(digest -> message.setLogIndex(digest.index()));
        return message.setResult(overall(message.getReplicasList())).build();
    }

    private static ComparisonResult overall(List<ReplicaDigest> replicas) {
        var results = replicas.stream().map(ReplicaDigest::getResult).collect(Collectors.toSet());
        for (var worst : List.of(
                ComparisonResult.COMPARISON_RESULT_COMPARING,
                ComparisonResult.COMPARISON_RESULT_DIFFERENT,
                ComparisonResult.COMPARISON_RESULT_NOT_COMPARED)) {
            if (results.contains(worst)) {
                return worst;
            }
        }
        return ComparisonResult.COMPARISON_RESULT_EQUAL;
    }

    /**
     * The digest that most replicas have. A tie goes to the replica that comes first in the topology. Empty if no
     * replica has finished its digest.
     */
    private static Optional<Digest> common(List<NodeDigest> digests) {
        Map<Digest, Integer> holders = new HashMap<>();
        var done = digests.stream()
                .map(NodeDigest::digest)
                .filter(digest -> digest.state() == Digest.State.DONE)
                .toList();
        done.forEach(digest -> holders.merge(digest, 1, Integer::sum));
        // On a tie, the first one wins.
        return done.stream()
                .distinct()
                .sorted(Comparator.comparing((Digest digest) -> holders.get(digest))
                        .reversed())
                .findFirst();
    }

    private static ReplicaDigest.Builder replica(NodeDigest response, Optional<Digest> common) {
        var digest = response.digest();
        var message = ReplicaDigest.newBuilder()
                .setNode(response.node().value())
                .setLogIndex(digest.index())
                .setLogTerm(digest.term())
                .setMessage(digest.message());
        switch (digest.state()) {
            case WAITING, READING -> message.setResult(ComparisonResult.COMPARISON_RESULT_COMPARING);
            case FAILED -> message.setResult(ComparisonResult.COMPARISON_RESULT_NOT_COMPARED);
            case DONE -> {
                message.setDigest(contentOf(digest).whole())
                        .setRows(contentOf(digest).rows())
                        .setBytes(contentOf(digest).bytes());
                if (digest.equals(common.orElseThrow())) {
                    message.setResult(ComparisonResult.COMPARISON_RESULT_EQUAL);
                } else {
                    message.setResult(ComparisonResult.COMPARISON_RESULT_DIFFERENT)
                            .setMessage(difference(digest, common.orElseThrow()));
                }
            }
        }
        return message;
    }

    private static String difference(Digest digest, Digest common) {
        if (digest.index() != common.index() || digest.term() != common.term()) {
            return "its log has the same entry at index " + digest.index() + " of term " + digest.term()
                    + ", but the others have it at index " + common.index() + " of term " + common.term();
        }
        var differing = new ArrayList<String>();
        differs(differing, "its values", digest, common, ContentDigest.Content::values);
        differs(differing, "its sessions", digest, common, ContentDigest.Content::sessions);
        differs(differing, "its expiry index", digest, common, ContentDigest.Content::expiry);
        differs(differing, "its apply state", digest, common, ContentDigest.Content::applyState);
        return String.join(" and ", differing) + " differ: it holds "
                + contentOf(digest).rows() + " rows of "
                + contentOf(digest).bytes() + " bytes, others "
                + contentOf(common).rows() + " of "
                + contentOf(common).bytes();
    }

    private static ContentDigest.Content contentOf(Digest digest) {
        return requireNonNull(digest.content(), "the digest is not done");
    }

    private static void differs(
            List<String> differing,
            String what,
            Digest first,
            Digest other,
            Function<ContentDigest.Content, String> part) {
        if (!part.apply(contentOf(first)).equals(part.apply(contentOf(other)))) {
            differing.add(what);
        }
    }
}
