package io.aitta.api.admin;

import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.orchestrator.TopologyView;
import io.aitta.orchestrator.UserConfirmer;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.security.Authorizer;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.v1.ChangeUserResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListUsersRequest;
import io.aitta.proto.v1.ListUsersResponse;
import io.aitta.proto.v1.OldToken;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.User;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/**
 * Lists and changes the users in the topology. The response to a change warns if the change may not take effect
 * everywhere, for example on an unreachable node, because an administrator who revokes a token must know whether it
 * still works. Thread-safe.
 */
record UserService(
        AdminCommandSender commands,
        TopologyView view,
        ClusterHealth health,
        LiveStateCollector live,
        Authorizer access,
        LongSupplier nowMillis) {
    private static final long POLL_MILLIS = 100;

    CompletionStage<ListUsersResponse> listUsers(ListUsersRequest request) {
        Topology topology = view.current();
        if (topology.epoch().value() == 0) {
            throw ApiException.of(
                    ErrorReason.STARTING,
                    "this node is starting and does not know the cluster's users yet; try again, or ask another node");
        }
        var response = ListUsersResponse.newBuilder()
                .setEpoch(topology.epoch().value())
                .addAllTokenFileUsers(access.tokenFileUsers())
                .setAuthenticationOff(access.isOpen());
        long now = nowMillis.getAsLong();
        topology.users().forEach(user -> response.addUsers(listed(user, request.getHashes(), now)));
        return CompletableFuture.completedFuture(response.build());
    }

    private static User.Builder listed(User user, boolean withHashes, long nowMillis) {
        var listed = user.toBuilder().clearOldTokens();
        for (OldToken old : user.getOldTokensList()) {
            if (old.getExpiresMillis() > nowMillis) {
                listed.addOldTokens(
                        withHashes ? old : old.toBuilder().clearTokenHash().build());
            }
        }
        return withHashes ? listed : listed.clearTokenHash();
    }

    /**
     * Sends a command that changes a user. While authentication is off, only revoking is allowed: anybody could
     * otherwise make itself the only administrator.
     *
     * @param name the name of the user that the command changes
     */
    CompletionStage<ChangeUserResponse> change(Message command, String name, Call call) {
        if (access.isOpen() && !(command instanceof RevokeUserRequest)) {
            commands.check(command);
            throw ApiException.of(
                    ErrorReason.AUTHENTICATION_OFF,
                    "this node lets anybody do anything, so users would protect nothing. First give every node a"
                            + " token file (aitta.security.token-file) with an administrator from 'aitta token create'");
        }
        return commands.send(command, call)
                .thenCompose(done -> awaitSpread(done.epoch(), call).thenApply(spread -> response(done.epoch(), name)));
    }

    /** Waits until no node can confirm its users without learning of this epoch: see {@link UserConfirmer}. */
    private CompletionStage<Void> awaitSpread(long epoch, Call call) {
        Topology topology = view.current();
        var up = health.up();
        var all = UserConfirmer.nodesThatCount(topology);
        var asked = all.stream().filter(up::contains).toList();
        return live.ofNodes(asked, NodeQuery.getDefaultInstance(), List.of(), call.deadlineNanos())
                .thenCompose(reports -> {
                    long applied = reports.nodes().values().stream()
                            .filter(report -> report.getAppliedEpoch() >= epoch)
                            .count();
                    if (UserConfirmer.isSpread(topology, applied)) {
                        return CompletableFuture.completedFuture(null);
                    }
                    if (call.deadlineNanos() - System.nanoTime() < TimeUnit.MILLISECONDS.toNanos(5 * POLL_MILLIS)) {
                        throw ApiException.outcomeUnknown(
                                "the change is stored, but has reached only " + applied + " of "
                                        + all.size() + " nodes. If the others are running, they accept the"
                                        + " old tokens and permissions until they are back in the cluster; stop them if necessary",
                                false);
                    }
                    return CompletableFuture.runAsync(
                                    () -> {}, CompletableFuture.delayedExecutor(POLL_MILLIS, TimeUnit.MILLISECONDS))
                            .thenCompose(paused -> awaitSpread(epoch, call));
                });
    }

    private ChangeUserResponse response(long epoch, String name) {
        var response = ChangeUserResponse.newBuilder().setEpoch(epoch);
        if (access.isOpen()) {
            response.addWarnings(
                    "this node has no token file and the cluster has no users, so it lets anybody do anything");
        }
        if (access.tokenFileUsers().stream().anyMatch(user -> user.getName().equals(name))) {
            response.addWarnings("the token file has a user '" + name + "' too. Its token keeps the permissions of its"
                    + " line until you remove that on every node");
        }
        String unreached = view.current().nodes().stream()
                .map(NodeInfo::id)
                .filter(node -> !health.isReachableOnBothPorts(node))
                .map(node -> node.value())
                .collect(Collectors.joining(", "));
        if (!unreached.isEmpty()) {
            response.addWarnings(
                    "these nodes cannot be reached: " + unreached + ". If they are running, they accept the"
                            + " old tokens and permissions for up to aitta.security.max-user-staleness");
        }
        return response.build();
    }
}
