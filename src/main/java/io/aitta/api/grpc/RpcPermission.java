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

/** The permission that a method requires, as declared by its options in the .proto file. Immutable. */
final class RpcPermission {
    private final String name;
    private final boolean isOpen;
    private final boolean isMutation;
    private final Access.Role role;
    /** The field of the request that names the table; null if there is none. */
    private final @Nullable FieldDescriptor table;

    RpcPermission(MethodDescriptor method) {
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
        return role == Access.Role.ROLE_READ_ONLY || role == Access.Role.ROLE_READ_WRITE ? tableOf(request) : null;
    }

    /** @throws io.aitta.platform.security.AccessDenied if {@code caller} lacks the permission for this request */
    void require(Principal caller, Message request, CommandService commands) {
        if (isOpen) {
            return;
        }
        if (role == Access.Role.ROLE_ANY_TOKEN
                && (table == null || tableOf(request).isEmpty())) {
            caller.requireKnown();
        } else if (role == Access.Role.ROLE_ANY_TOKEN) {
            caller.requireDescribe(tableOf(request));
        } else if (table == null) {
            caller.requireEverywhere(needed());
        } else if (request instanceof ExecuteRequest command) {
            commands.require(caller, command);
        } else {
            caller.require(needed(), tableOf(request));
        }
    }

    private Role needed() {
        return switch (role) {
            case ROLE_READ_ONLY -> Role.READ_ONLY;
            case ROLE_READ_WRITE -> Role.READ_WRITE;
            default -> Role.ADMIN;
        };
    }

    private String tableOf(Message request) {
        return (String) request.getField(table);
    }
}
