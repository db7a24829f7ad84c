package io.aitta.api.grpc;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.ClientConnection;
import io.aitta.api.CommandService;
import io.aitta.api.PermissionStage;
import io.aitta.api.RequestContext;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.AuditLog;
import io.aitta.platform.security.Authorizer;
import io.aitta.platform.security.PortSecurity;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Quotas;
import io.aitta.platform.security.TlsConnection;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExecuteRequest;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.apache.pekko.NotUsed;
import org.apache.pekko.http.javadsl.model.HttpHeader;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.stream.javadsl.Source;
import org.jspecify.annotations.Nullable;

/**
 * Authenticates the callers of the gRPC port, checks the permission and the quota of each request, and writes
 * rejections and administrative changes to the audit log. Thread-safe.
 */
final class GrpcAuthorizer {
    private final Authorizer access;
    private final AuditLog audit;
    private final Quotas quotas;
    private final CommandService commands;

    GrpcAuthorizer(PortSecurity protection, CommandService commands) {
        this.commands = commands;
        this.access = protection.access();
        this.audit = protection.audit();
        this.quotas = protection.quotas();
    }

    /**
     * Identifies the caller.
     *
     * @param permission the permission that the called method needs
     * @throws ApiException if the caller is unknown and the method requires authentication
     */
    CallerPermissions authenticate(RpcPermission permission, HttpRequest request) {
        if (permission.isOpen()) {
            return new CallerPermissions(permission, null, "");
        }
        return new CallerPermissions(permission, caller(request, permission.name()), AuditLog.from(request));
    }

    /**
     * Identifies the caller.
     *
     * @throws ApiException if the caller is unknown
     */
    Principal caller(HttpRequest request, String action) {
        String authorization = null;
        for (HttpHeader header : request.getHeaders()) {
            if (header.lowercaseName().equals("authorization")) {
                authorization = header.value();
            }
        }
        try {
            return access.caller(authorization, TlsConnection.of(request));
        } catch (AccessDenied denied) {
            throw rejected("-", AuditLog.from(request), action, denied);
        }
    }

    /** @throws ApiException if the caller's token has been revoked */
    void requireKnown(Principal caller, String from, String action) {
        try {
            caller.requireKnown();
        } catch (AccessDenied denied) {
            throw rejected(caller.name(), from, action, denied);
        }
    }

    /**
     * Counts a request against the quotas of its user and its table.
     *
     * @throws ApiException if the quota is exhausted
     */
    void takeQuota(String user, RpcPermission what, Message request) {
        String table = quotas.isEmpty() ? null : what.tableOfKeys(request);
        if (table == null) {
            return;
        }
        quotas.take(user, table, keys(request), request.getSerializedSize()).ifPresent(exceeded -> {
            throw ApiException.of(
                            ErrorReason.QUOTA_EXCEEDED,
                            exceeded.subject() + " exceed its quota per second; try again later")
                    .withRetryMillis(exceeded.waitMillis());
        });
    }

    /** The number of keys, compares and operations in a request; 1 if it has none. */
    private int keys(Message request) {
        if (request instanceof ExecuteRequest command) {
            return Math.max(1, commands.keyCount(command));
        }
        int keys = 0;
        for (FieldDescriptor field : request.getDescriptorForType().getFields()) {
            keys += field.isRepeated() ? request.getRepeatedFieldCount(field) : 0;
        }
        return Math.max(1, keys);
    }

    private ApiException rejected(String who, String from, String action, AccessDenied denied) {
        audit.rejected(who, from, "grpc " + action, denied.reason().name(), denied.logged());
        return ApiException.of(denied);
    }

    /** The identity and permissions of the caller of one call or streaming session. Thread-safe. */
    final class CallerPermissions {
        private final RpcPermission permission;
        /** The authenticated caller; null if the method requires no authentication. */
        private final @Nullable Principal caller;

        private final String from;

        private CallerPermissions(RpcPermission permission, @Nullable Principal caller, String from) {
            this.permission = permission;
            this.caller = caller;
            this.from = from;
        }

        /** The caller's name; empty if the method requires no authentication. */
        String name() {
            return caller == null ? "" : caller.name();
        }

        Call identify(Call call) {
            return caller == null ? call : call.by(caller);
        }

        void describeIn(RequestContext context) {
            context.setClient(from, "");
            context.setUser(name());
        }

        Principal authenticatedCaller() {
            return requireNonNull(caller, "the method requires no authentication");
        }

        /** Whether the caller may lose its permissions while its stream is open. */
        boolean isRevocable() {
            return caller != null && access != Authorizer.OPEN;
        }

        /** Makes the connection count as authenticated for as long as the caller's token is valid. */
        void authenticate(ClientConnection connection) {
            if (caller != null) {
                connection.authenticate(caller.name(), caller::isKnown);
            }
        }

        /** Fails a stream when the caller loses the permission for its request. */
        <T> Source<T, NotUsed> whilePermitted(Source<T, NotUsed> stream, Message request) {
            return isRevocable() ? stream.via(new PermissionStage<T>(() -> require(permission, request))) : stream;
        }

        /** @throws ApiException if the caller's token has been revoked */
        void requireKnown() {
            GrpcAuthorizer.this.requireKnown(authenticatedCaller(), from, permission.name());
        }

        /**
         * Checks the permission for a request and its quotas.
         *
         * @param needed the permission that the request's method needs; each call of a streaming session has its own
         * @return the request to execute: see {@link RpcPermission#narrowed}
         * @throws ApiException if the caller lacks the permission, or the quota is exhausted
         */
        Message admit(RpcPermission needed, Message request) {
            if (access.isOpen() && quotas.isEmpty()) {
                return request;
            }
            Message narrowed;
            try {
                narrowed = caller == null ? request : needed.narrowed(caller, request);
            } catch (AccessDenied revoked) {
                throw rejected(name(), from, needed.name(), revoked);
            }
            require(needed, narrowed);
            takeQuota(name(), needed, narrowed);
            return narrowed;
        }

        private void require(RpcPermission needed, Message request) {
            if (caller == null) {
                return;
            }
            try {
                needed.require(caller, request, commands);
            } catch (AccessDenied denied) {
                throw rejected(caller.name(), from, needed.name(), denied);
            }
        }

        /** Handles a request. If the permission is audited, the outcome is written to the audit log. */
        CompletionStage<? extends Message> audited(
                Message request, Supplier<CompletionStage<? extends Message>> response) {
            if (!permission.isAudited()) {
                return response.get();
            }
            try {
                return response.get().whenComplete((done, failure) -> requested(request, failure));
            } catch (RuntimeException failure) {
                requested(request, failure);
                throw failure;
            }
        }

        private void requested(Message request, @Nullable Throwable failure) {
            audit.requested(
                    name(),
                    from,
                    "grpc " + permission.name(),
                    AuditLog.text(request),
                    failure == null ? "done" : ApiException.of(failure).reason().name());
        }
    }
}
