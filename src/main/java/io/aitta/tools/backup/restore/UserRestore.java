package io.aitta.tools.backup.restore;

import io.aitta.client.AittaException;
import io.aitta.common.OutsideText;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.User;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** Creates the users of a backup in another cluster, and counts them. For one use by one thread. */
final class UserRestore {
    private final RestoreTarget target;
    private final Consumer<String> warnings;
    private final Runnable canStopped;
    private int wanted;
    private int restored;

    /** @param canStopped is called before each user, and may throw to abort */
    UserRestore(RestoreTarget target, Consumer<String> warnings, Runnable canStopped) {
        this.target = target;
        this.warnings = warnings;
        this.canStopped = canStopped;
    }

    /**
     * @param fromCluster the id of the cluster that was backed up
     * @param isTrusted whether the backup is authenticated, or the operator has asked for its users
     */
    void restore(List<User> users, String fromCluster, boolean isTrusted) {
        if (!users.isEmpty() && target.isOrWas(fromCluster)) {
            warnings.accept("users are not restored into their own cluster, where revoked tokens would work again");
            return;
        }
        wanted = users.size();
        if (!users.isEmpty() && !isTrusted) {
            warnings.accept("users are not restored, because the backup is not encrypted, and anybody who can write to"
                    + " its location may have added or changed one. If you trust it, repeat the command with --resume"
                    + " --with-users. It has: "
                    + OutsideText.line(users.stream().map(User::getName).collect(Collectors.joining(", "))));
            return;
        }
        for (User user : users) {
            canStopped.run();
            try {
                create(user);
            } catch (AittaException.Rejected rejected) {
                if (rejected.reason() == ErrorReason.AUTHENTICATION_OFF) {
                    warnings.accept(
                            "users are not restored: " + rejected.getMessage()
                                    + ", and repeat the restore with --overwrite. --tables-only does without users and scripts");
                    return;
                } else if (rejected.reason() != ErrorReason.USER_EXISTS) {
                    throw rejected;
                }
                warnings.accept(
                        "user '" + user.getName() + "' is not restored: " + rejected.getMessage()
                                + ". To get the backup's user instead, revoke this one and repeat the restore with --overwrite");
            }
        }
    }

    private void create(User user) {
        target.createUser(user);
        restored++;
        if (user.getOldTokensCount() > 0) {
            warnings.accept("user '" + user.getName() + "' was rotating its token; only the newest one is restored");
        }
    }

    /** The number of users that now exist as they were in the backup. */
    int restored() {
        return restored;
    }

    /** The number of users that the cluster has rejected, or that were not trusted. */
    int leftOut() {
        return wanted - restored;
    }
}
