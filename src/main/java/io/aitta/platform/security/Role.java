package io.aitta.platform.security;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** The permissions of a token. Each role includes those before it. */
public enum Role {
    /** May see the state of the cluster and its tables, but no key or value. */
    MONITOR,
    /** May also read and watch keys. */
    READ_ONLY,
    /** May also write keys. */
    READ_WRITE,
    /** May also create, alter and drop tables. With this role for all tables, may also administer the cluster. */
    ADMIN;

    /** Returns the role's name in a token file, such as {@code read-only}. */
    public String word() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    boolean includes(Role other) {
        return compareTo(other) >= 0;
    }

    static Optional<Role> of(String word) {
        return Arrays.stream(values()).filter(role -> role.word().equals(word)).findFirst();
    }
}
