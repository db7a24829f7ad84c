package io.aitta.platform.security;

import com.google.protobuf.ByteString;
import io.aitta.common.OutsideText;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.OldToken;
import io.aitta.proto.v1.User;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Accepts the tokens of a token file, and the tokens and certificates of the cluster's users. Both can be replaced at any time, which also
 * applies to open connections. The file takes precedence, so that no change to the cluster's users can lock out an
 * administrator who is listed in the file.
 *
 * <p>Tokens are looked up by their SHA-256. A timing attack on the lookup can therefore reveal something about a hash,
 * but nothing about a token.
 */
public final class TokenAuthorizer implements Authorizer {
    private static final String BEARER = "Bearer ";

    /**
     * All tokens that are accepted at one time.
     *
     * @param byHash {@code users} by the hashes of their tokens, or by the identities of their certificates
     * @param knowsUsers whether the cluster's users are known; false until the node has a topology
     */
    private record Accepted(TokenFile file, List<User> users, Map<String, TokenEntry> byHash, boolean knowsUsers) {
        Optional<TokenEntry> holderOf(String hash) {
            return file.holderOf(hash).or(() -> Optional.ofNullable(byHash.get(hash)));
        }

        boolean isInFile(String hash) {
            return file.holderOf(hash).isPresent();
        }
    }

    private final LongSupplier wallMillis;
    private volatile Accepted accepted;
    private volatile BooleanSupplier areUsersCurrent = () -> true;

    /** Starts with a cluster that has no users. */
    public TokenAuthorizer(TokenFile tokens) {
        this(tokens, true, System::currentTimeMillis);
    }

    /**
     * @param knowsUsers whether the cluster's users are already known. If not, tokens that are not in the file get the
     *     retryable error STARTING until {@link #replaceUsers} is called
     */
    TokenAuthorizer(TokenFile tokens, boolean knowsUsers, LongSupplier wallMillis) {
        this.accepted = new Accepted(tokens, List.of(), Map.of(), knowsUsers);
        this.wallMillis = wallMillis;
    }

    /** Replaces the tokens of the file. */
    public synchronized void replace(TokenFile tokens) {
        accepted = new Accepted(tokens, accepted.users(), accepted.byHash(), accepted.knowsUsers());
    }

    /** Replaces the users of the cluster. Cheap if they are the same as before. */
    public synchronized void replaceUsers(List<User> users) {
        if (accepted.knowsUsers() && accepted.users().equals(users)) {
            return;
        }
        var byHash = new HashMap<String, TokenEntry>();
        for (User user : users) {
            var entry = TokenEntry.of(user);
            byHash.put(user.getCertificate().isEmpty() ? user.getTokenHash() : user.getCertificate(), entry);
            for (OldToken old : user.getOldTokensList()) {
                byHash.put(old.getTokenHash(), entry.expiringAt(old.getExpiresMillis()));
            }
        }
        accepted = new Accepted(accepted.file(), List.copyOf(users), byHash, true);
    }

    /**
     * Rejects the cluster's users, also on open connections, whenever this node may have missed a revocation. The error is the
     * retryable STARTING, so that clients try another node. The token file is not affected.
     *
     * @param areCurrent is called for each request, and must not block
     */
    void acceptUsersWhile(BooleanSupplier areCurrent) {
        areUsersCurrent = areCurrent;
    }

    @Override
    public List<User> tokenFileUsers() {
        return accepted.file().users();
    }

    @Override
    public List<User> clusterUsers() {
        return accepted.users();
    }

    @Override
    public Principal caller(@Nullable String authorization) {
        if (authorization == null || authorization.isBlank()) {
            throw new AccessDenied(
                    ErrorReason.NO_TOKEN, "this node requires a token: send the header 'authorization: Bearer TOKEN'");
        }
        if (!authorization.regionMatches(true, 0, BEARER, 0, BEARER.length())) {
            throw new AccessDenied(
                    ErrorReason.NO_TOKEN, "the header 'authorization' must be the word Bearer, a space and a token");
        }
        String token = authorization.substring(BEARER.length()).strip();
        if (token.isEmpty() || token.length() > Tokens.MAX_CHARACTERS) {
            throw unknown();
        }
        return principal(Tokens.hashed(token), null);
    }

    @Override
    public Principal caller(@Nullable String authorization, @Nullable TlsConnection connection) {
        var certificate = authorization != null || connection == null ? null : connection.certificate();
        if (certificate == null) {
            return caller(authorization);
        }
        return principal(certificate.identity().orElseThrow(() -> unknown(certificate)), certificate);
    }

    /** @param hash the hash of a token, or else the identity of {@code certificate} */
    private Principal principal(String hash, @Nullable ClientCertificate certificate) {
        Accepted now = accepted;
        var found = new Lookup(now, now.holderOf(hash), now.isInFile(hash));
        if (found.holder().isEmpty() && !now.knowsUsers()) {
            throw new AccessDenied(
                    ErrorReason.STARTING,
                    "this node is starting and does not know the cluster's users yet; try again, or ask another node");
        }
        return new TokenPrincipal(hash, certificate, found);
    }

    private static AccessDenied unknown(ClientCertificate certificate) {
        return new AccessDenied(
                ErrorReason.UNKNOWN_CERTIFICATE,
                certificate
                        .identity()
                        .map(identity -> "no user has the certificate identity '" + OutsideText.line(identity, 600)
                                + "'; see 'aitta user list', and --certificate of 'aitta user create'")
                        .orElse(CertificateIdentity.RULES));
    }

    private static AccessDenied unknown() {
        return new AccessDenied(
                ErrorReason.UNKNOWN_TOKEN,
                "this node does not know the token; it may have been revoked, or belong to another cluster");
    }

    private record Lookup(Accepted in, Optional<TokenEntry> holder, boolean isInFile) {}

    private record TableKeys(TokenEntry holder, String table, KeyPrefixes readable, KeyPrefixes writable) {}

    private final class TokenPrincipal implements Principal {
        private final String hash;
        private final String name;
        private volatile Lookup found;
        /** The grants at the last call of {@link #takeRemovedGrants}. */
        private volatile List<Grant> reported;

        /** The last result of {@link #keys}. Sorting the prefixes for each request would add 10 % to a pipelined GET. */
        private volatile @Nullable TableKeys lastKeys;

        /** Null if the caller has sent a token. */
        private final @Nullable ClientCertificate certificate;

        TokenPrincipal(String hash, @Nullable ClientCertificate certificate, Lookup found) {
            this.hash = hash;
            this.certificate = certificate;
            this.found = found;
            var holder = valid(found);
            this.name = holder.name();
            this.reported = holder.grants();
        }

        private TokenEntry holder() {
            Accepted now = accepted;
            Lookup last = found;
            if (last.in() != now) {
                // Treat the token as revoked if it now belongs to another name. This caller would otherwise get the new
                // permissions while acting under the old name.
                last = new Lookup(
                        now, now.holderOf(hash).filter(holder -> holder.name().equals(name)), now.isInFile(hash));
                found = last;
            }
            return valid(last);
        }

        private TokenEntry valid(Lookup last) {
            if (certificate != null) {
                certificate.requireValid(wallMillis.getAsLong());
            }
            if (last.holder().isEmpty()) {
                throw certificate == null ? unknown() : unknown(certificate);
            }
            TokenEntry holder = last.holder().get();
            if (holder.expiresMillis() != TokenEntry.NEVER && wallMillis.getAsLong() >= holder.expiresMillis()) {
                throw AccessDenied.expired(holder.name(), Instant.ofEpochMilli(holder.expiresMillis()));
            }
            if (!last.isInFile() && !areUsersCurrent.getAsBoolean()) {
                throw new AccessDenied(
                        ErrorReason.STARTING,
                        "this node is starting or is cut off from most of the cluster, and cannot tell whether the user"
                                + " was revoked; ask another node, or use a token of the node's token file");
            }
            return holder;
        }

        @Override
        public String name() {
            return name;
        }

        @Override
        public void requireKnown() {
            holder();
        }

        @Override
        public List<Grant> takeRemovedGrants() {
            var before = reported;
            var now = holder().grants();
            reported = now;
            return before.equals(now)
                    ? List.of()
                    : before.stream().filter(grant -> !now.contains(grant)).toList();
        }

        @Override
        public User describe() {
            return holder().describe();
        }

        @Override
        public boolean has(Role role, String table, ByteString key) {
            try {
                return holder().has(role, table, key);
            } catch (AccessDenied revoked) {
                return false;
            }
        }

        @Override
        public void require(Role role, String table, ByteString key) {
            holder().require(role, table, key);
        }

        @Override
        public KeyPrefixes keys(Role role, String table) {
            var holder = holder();
            if (role == Role.ADMIN || role == Role.MONITOR || holder.has(role, table)) {
                return holder.keys(role, table);
            }
            var known = lastKeys;
            if (known == null || known.holder() != holder || !known.table().equals(table)) {
                known = new TableKeys(
                        holder, table, holder.keys(Role.READ_ONLY, table), holder.keys(Role.READ_WRITE, table));
                lastKeys = known;
            }
            return role == Role.READ_ONLY ? known.readable() : known.writable();
        }

        @Override
        public void requireFlush(String table) {
            holder().requireFlush(table);
        }

        @Override
        public void requireScripts() {
            holder().requireScripts();
        }
    }
}
