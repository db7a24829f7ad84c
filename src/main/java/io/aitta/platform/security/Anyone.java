package io.aitta.platform.security;

import com.google.protobuf.ByteString;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.User;
import java.util.function.BooleanSupplier;

/** The caller of a node that authenticates nobody. It may do everything while the node is open, and nothing afterwards. */
record Anyone(BooleanSupplier isOpen) implements Principal {
    @Override
    public String name() {
        return "anyone";
    }

    @Override
    public User describe() {
        requireKnown();
        return User.newBuilder().setName(name()).addGrants(Role.ADMIN.word()).build();
    }

    @Override
    public void requireKnown() {
        if (!isOpen.getAsBoolean()) {
            throw new AccessDenied(ErrorReason.NO_TOKEN, "the cluster has users now; connect again with a token");
        }
    }

    @Override
    public void require(Role role, String table, ByteString key) {
        requireKnown();
    }

    @Override
    public boolean has(Role role, String table, ByteString key) {
        return isOpen.getAsBoolean();
    }

    @Override
    public KeyPrefixes keys(Role role, String table) {
        requireKnown();
        return KeyPrefixes.ALL;
    }

    @Override
    public void requireFlush(String table) {
        requireKnown();
    }

    @Override
    public void requireScripts() {
        requireKnown();
    }
}
