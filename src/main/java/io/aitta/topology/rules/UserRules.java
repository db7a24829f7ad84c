package io.aitta.topology.rules;

import static io.aitta.topology.rules.Validation.rejectField;
import static io.aitta.topology.rules.Validation.rejectIf;

import io.aitta.common.Exceptions;
import io.aitta.common.UserSyntax;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.OldToken;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.RotateTokenRequest;
import io.aitta.proto.v1.User;
import io.aitta.proto.v1.UserOrBuilder;
import io.aitta.topology.ClusterLimits;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyBuilder;
import io.aitta.topology.TopologyCommand.ByAdmin;
import java.util.ArrayList;
import java.util.List;

/**
 * The rules for users. Repeating a command that has created or changed a user changes nothing. Any authenticated client
 * may read the topology's history, so the sentences for the history contain neither token hashes nor grants.
 */
final class UserRules {
    static final int MAX_GRANT_CHARACTERS = 1_024;
    static final int MAX_OLD_TOKENS = 4;
    static final long MAX_OVERLAP_MILLIS = 30 * 86_400_000L;

    private UserRules() {}

    static void addTo(AdminRules rules) {
        rules.add(CreateUserRequest.class, UserRules::create);
        rules.add(AlterUserRequest.class, UserRules::alter);
        rules.add(RotateTokenRequest.class, UserRules::rotate);
        rules.add(RevokeUserRequest.class, UserRules::revoke);
    }

    private static TopologyBuilder create(Topology topology, CreateUserRequest request) {
        String name = request.getName();
        checkName(name);
        rejectField(
                name.equals("default"),
                ErrorReason.BAD_USER,
                "name",
                "Redis clients send the name 'default' with any token; choose another one");
        checkGrants(request.getGrantsList());
        checkCredential(request);
        var user = User.newBuilder()
                .setName(name)
                .addAllGrants(request.getGrantsList())
                .setNoScripts(request.getNoScripts())
                .setNoFlush(!request.getFlush())
                .setTokenHash(request.getTokenHash())
                .setCertificate(request.getCertificate())
                .setExpiresMillis(request.getExpiresMillis())
                .build();
        var existing = topology.user(name);
        if (existing.filter(old -> old.toBuilder().clearOldTokens().build().equals(user))
                .isPresent()) {
            return topology.toBuilder();
        }
        rejectIf(
                existing.isPresent(),
                ErrorReason.USER_EXISTS,
                "there is a user '" + name + "' already; change it with 'aitta user alter' or 'aitta user rotate'");
        if (user.getCertificate().isEmpty()) {
            requireUnused(topology, user.getTokenHash());
        } else {
            topology.users()
                    .forEach(other -> rejectIf(
                            other.getCertificate().equals(user.getCertificate()),
                            ErrorReason.USER_EXISTS,
                            "user '" + other.getName() + "' has this certificate identity; alter or revoke that user"));
        }
        rejectIf(
                topology.users().size() >= ClusterLimits.MAX_USERS,
                ErrorReason.TOO_MANY_USERS,
                "a cluster has at most " + ClusterLimits.MAX_USERS + " users; revoke one first");
        return put(topology, user).describe("user '%s' was created", name);
    }

    private static TopologyBuilder alter(Topology topology, AlterUserRequest request) {
        checkName(request.getName());
        rejectField(
                request.getGrantsCount() == 0
                        && !request.hasNoScripts()
                        && !request.hasFlush()
                        && !request.getEndOverlap(),
                ErrorReason.BAD_USER,
                "grants",
                "nothing would change; give grants, no_scripts, flush or end_overlap");
        if (request.getGrantsCount() > 0) {
            checkGrants(request.getGrantsList());
        }
        User before = user(topology, request.getName());
        var user = before.toBuilder();
        if (request.getGrantsCount() > 0) {
            user.clearGrants().addAllGrants(request.getGrantsList());
        }
        if (request.hasNoScripts()) {
            user.setNoScripts(request.getNoScripts());
        }
        if (request.hasFlush()) {
            user.setNoFlush(!request.getFlush());
        } else if (!isWriter(before) && isWriter(user)) {
            // A reader from before cluster version 6 had no right to keep.
            user.setNoFlush(true);
        }
        if (request.getEndOverlap()) {
            user.clearOldTokens();
        }
        return user.build().equals(before)
                ? topology.toBuilder()
                : put(topology, user.build()).describe("user '%s' was altered", before.getName());
    }

    private static boolean isWriter(UserOrBuilder user) {
        return user.getGrantsList().stream()
                .anyMatch(grant -> grant.startsWith("read-write") || grant.startsWith("admin"));
    }

    private static TopologyBuilder rotate(Topology topology, RotateTokenRequest request, ByAdmin now) {
        checkName(request.getName());
        checkHash(request.getTokenHash());
        checkExpiry(request.getExpiresMillis());
        long overlap = request.getOverlapMillis();
        rejectField(
                overlap < 0 || overlap > MAX_OVERLAP_MILLIS,
                ErrorReason.BAD_USER,
                "overlap_millis",
                "an overlap is at most 30 days, not " + Long.toUnsignedString(overlap) + " ms");
        User before = user(topology, request.getName());
        rejectField(
                !before.getCertificate().isEmpty(),
                ErrorReason.BAD_USER,
                "name",
                "user '" + before.getName() + "' has a certificate instead of a token; renew it with its authority");
        if (before.getTokenHash().equals(request.getTokenHash())
                && before.getExpiresMillis() == request.getExpiresMillis()) {
            return topology.toBuilder();
        }
        requireUnused(topology, request.getTokenHash());
        var user = before.toBuilder()
                .setTokenHash(request.getTokenHash())
                .setExpiresMillis(request.getExpiresMillis())
                .clearOldTokens();
        if (overlap > 0) {
            user.addAllOldTokens(oldTokens(before, now.nowMillis(), now.nowMillis() + overlap));
        }
        rejectIf(
                user.getOldTokensCount() > MAX_OLD_TOKENS,
                ErrorReason.TOO_MANY_USERS,
                "user '" + before.getName() + "' has " + MAX_OLD_TOKENS + " old tokens that still work; wait until one"
                        + " expires, or revoke them with 'aitta user alter --end-overlap'");
        return put(topology, user.build()).describe("user '%s' got a new token", before.getName());
    }

    /**
     * The user's old tokens after a rotation: the current token, and the earlier ones that have not expired. All of
     * them expire by {@code endMillis}, the end of the overlap.
     */
    private static List<OldToken> oldTokens(User user, long nowMillis, long endMillis) {
        var tokens = new ArrayList<OldToken>();
        for (OldToken old : user.getOldTokensList()) {
            if (old.getExpiresMillis() > nowMillis) {
                tokens.add(old.toBuilder()
                        .setExpiresMillis(Math.min(old.getExpiresMillis(), endMillis))
                        .build());
            }
        }
        tokens.add(OldToken.newBuilder()
                .setTokenHash(user.getTokenHash())
                .setExpiresMillis(
                        user.getExpiresMillis() == 0 ? endMillis : Math.min(user.getExpiresMillis(), endMillis))
                .build());
        return tokens;
    }

    private static TopologyBuilder revoke(Topology topology, RevokeUserRequest request) {
        checkName(request.getName());
        if (request.getIfExists() && topology.user(request.getName()).isEmpty()) {
            return topology.toBuilder();
        }
        String name = user(topology, request.getName()).getName();
        return topology.toBuilder().removeUser(name).describe("user '%s' was revoked", name);
    }

    private static TopologyBuilder put(Topology topology, User user) {
        long bytes = user.getSerializedSize()
                + topology.users().stream()
                        .filter(other -> !other.getName().equals(user.getName()))
                        .mapToLong(User::getSerializedSize)
                        .sum();
        rejectIf(
                bytes > ClusterLimits.MAX_BYTES_OF_USERS,
                ErrorReason.TOO_MANY_USERS,
                "all users together would have " + bytes + " bytes, and the limit is "
                        + ClusterLimits.MAX_BYTES_OF_USERS
                        + "; revoke users, or grant prefixes such as 'orders.*' instead of lists of tables");
        return topology.toBuilder().put(user);
    }

    private static User user(Topology topology, String name) {
        return topology.user(name)
                .orElseThrow(() -> new Validation.Rejected(
                        ErrorReason.USER_NOT_FOUND,
                        "the cluster has no user '" + name + "'; see 'aitta user list'. To change a user of the"
                                + " token file, edit that file on every node"));
    }

    private static void requireUnused(Topology topology, String hash) {
        for (User user : topology.users()) {
            if (user.getTokenHash().equals(hash)
                    || user.getOldTokensList().stream()
                            .anyMatch(old -> old.getTokenHash().equals(hash))) {
                throw new Validation.Rejected(
                        ErrorReason.USER_EXISTS,
                        "this is or was a token of user '" + user.getName() + "'; create a new token");
            }
        }
    }

    // ---- the fields of a request --------------------------------------------------------------------------------

    private static void checkName(String name) {
        check("name", () -> UserSyntax.checkName(name));
    }

    private static void checkCredential(CreateUserRequest request) {
        if (request.getCertificate().isEmpty()) {
            checkHash(request.getTokenHash());
            checkExpiry(request.getExpiresMillis());
            return;
        }
        check("certificate", () -> UserSyntax.checkIdentity(request.getCertificate()));
        rejectField(
                !request.getTokenHash().isEmpty() || request.getExpiresMillis() != 0,
                ErrorReason.BAD_USER,
                "certificate",
                "a user with a certificate has no token, so give neither token_hash nor expires_millis");
    }

    /** An expiry in the past is accepted, so that a restore brings an expired token back as expired. */
    private static void checkExpiry(long millis) {
        rejectField(
                millis < 0 || millis > UserSyntax.MAX_EXPIRY_MILLIS,
                ErrorReason.BAD_USER,
                "expires_millis",
                "an expiry is a Unix time in milliseconds before the year 10000, not " + Long.toUnsignedString(millis));
    }

    private static void checkHash(String hash) {
        check("token_hash", () -> UserSyntax.checkHash(hash));
    }

    private static void checkGrants(List<String> grants) {
        rejectField(
                grants.isEmpty(),
                ErrorReason.BAD_USER,
                "grants",
                "a user needs at least one grant, such as 'read-only' or 'read-write:orders'");
        long characters = grants.stream().mapToLong(String::length).sum();
        rejectField(
                characters > MAX_GRANT_CHARACTERS,
                ErrorReason.BAD_USER,
                "grants",
                "the grants of a user have at most " + MAX_GRANT_CHARACTERS + " characters, not " + characters
                        + "; use prefixes such as 'orders.*' instead of lists of tables");
        check("grants", () -> grants.forEach(UserSyntax::checkGrant));
    }

    private static void check(String field, Runnable syntax) {
        try {
            syntax.run();
        } catch (IllegalArgumentException wrong) {
            rejectField(true, ErrorReason.BAD_USER, field, Exceptions.messageOf(wrong));
        }
    }
}
