package io.aitta.api.grpc;

import com.google.api.AnnotationsProto;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import com.google.protobuf.Message;
import io.aitta.api.CommandService;
import io.aitta.api.ProtoOptions;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.proto.v1.Access;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.OptionsProto;
import io.grpc.health.v1.HealthProto;
import org.jspecify.annotations.Nullable;

/**
 * The permission that a method requires, as declared by its options in the .proto file. The gRPC port, streaming sessions
 * and the HTTP port all check requests here. The {@code require} methods throw
 * {@link io.aitta.platform.security.AccessDenied}. Immutable.
 */
public final class RpcPermission {
    private final String name;
    private final boolean isOpen;
    private final boolean isMutation;
    private final Access.Role role;
    /** The field of the request that names the table; null if there is none. */
    private final @Nullable FieldDescriptor table;

    /** Null if the method needs its role for the whole table. */
    private final @Nullable RequestKeys keys;

    private final boolean mayFlush;
    private final boolean keepsHolders;

    public RpcPermission(MethodDescriptor method) {
        var access = ProtoOptions.get(method, OptionsProto.access);
        this.name = method.getService().getName() + "/" + method.getName();
        // Load balancers call the standard health service without a token. Its .proto file does not have our options.
        this.isOpen = method.getFile().equals(HealthProto.getDescriptor());
        this.isMutation = !ProtoOptions.get(method, AnnotationsProto.http).hasGet() && !access.getUnaudited();
        this.role = access.getRole() == Access.Role.ROLE_UNSPECIFIED ? Access.Role.ROLE_ADMIN : access.getRole();
        this.table = method.getInputType().findFieldByName(access.getTable());
        if (table == null && !access.getTable().isEmpty()) {
            throw new IllegalStateException(name + " has no field " + access.getTable());
        }
        var found = access.getByKey() ? new RequestKeys(method.getInputType()) : null;
        this.keys = found != null && found.isComplete() ? found : null;
        this.mayFlush = access.getFlush();
        this.keepsHolders = access.getKeepsHolders();
    }

    /** The display name of the method, such as {@code Admin/DropTable}. */
    String name() {
        return name;
    }

    boolean isOpen() {
        return isOpen;
    }

    /** Whether all requests are written to the audit log, not only rejected ones. */
    boolean isAudited() {
        return !isOpen && isMutation && role == Access.Role.ROLE_ADMIN;
    }

    /** The table whose keys a request reads or writes, and whose quota it uses; null if it uses none. */
    @Nullable
    String tableOfKeys(Message request) {
        return isForKeys() && !keepsHolders ? tableOf(request) : null;
    }

    /** Whether the method renews or frees what a client holds, and so passes before other requests. */
    public boolean keepsHolders() {
        return keepsHolders;
    }

    /** Limits a scan, count or watch to the caller's keys if that is possible. The result must still be checked. */
    public Message narrowed(Principal caller, Message request) {
        return keys != null && keys.selectsMany() && role == Access.Role.ROLE_READ_ONLY
                ? keys.narrowed(caller, tableOf(request), request)
                : request;
    }

    /** Checks any request, including a Redis command. */
    void require(Principal caller, Message request, CommandService commands) {
        if (request instanceof ExecuteRequest command) {
            commands.require(caller, command);
        } else {
            require(caller, request);
        }
    }

    /** Checks a request other than a Redis command. */
    public void require(Principal caller, Message request) {
        String named = tableOf(request);
        if (keys == null) {
            requireTable(caller, named);
        } else {
            keys.require(caller, needed(), named, request);
        }
        if (mayFlush && (keys == null || keys.maySelectAll(request)) || RequestKeys.mayDeleteAll(request)) {
            caller.requireFlush(named);
        }
    }

    /**
     * Checks as much as the table decides, so that the HTTP port can reject a request before it reads the body.
     *
     * @param named the table of the request; empty if it names none
     */
    public void requireTable(Principal caller, String named) {
        if (isOpen) {
            return;
        }
        if (role == Access.Role.ROLE_ANY_TOKEN && table == null) {
            caller.requireKnown();
        } else if (table == null || named.isEmpty() && !isForKeys()) {
            caller.requireEverywhere(needed());
        } else if (role == Access.Role.ROLE_ANY_TOKEN || role == Access.Role.ROLE_MONITOR) {
            if (role == Access.Role.ROLE_MONITOR
                    || caller.keys(Role.MONITOR, named).isEmpty()) {
                caller.requireDescribe(named);
            }
        } else if (keys != null) {
            caller.requireKeys(needed(), named);
        } else {
            caller.require(needed(), named);
        }
    }

    private boolean isForKeys() {
        return role == Access.Role.ROLE_READ_ONLY || role == Access.Role.ROLE_READ_WRITE;
    }

    private Role needed() {
        return switch (role) {
            case ROLE_ANY_TOKEN, ROLE_MONITOR -> Role.MONITOR;
            case ROLE_READ_ONLY -> Role.READ_ONLY;
            case ROLE_READ_WRITE -> Role.READ_WRITE;
            default -> Role.ADMIN;
        };
    }

    private String tableOf(Message request) {
        return table == null ? "" : (String) request.getField(table);
    }
}
