package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import java.util.Optional;

/** Whether the replicas of this node may take part in their Raft groups. Thread-safe. */
public final class Participation {
    private final LocalReplicas replicas;

    private volatile boolean suspended;
    private volatile boolean fenced;
    private volatile boolean isDiskRestored;
    private volatile Optional<String> writeRejection = Optional.empty();

    public Participation(LocalReplicas replicas) {
        this.replicas = replicas;
    }

    /**
     * Takes the replicas out of their groups: they send no messages, so they neither vote nor acknowledge entries, they
     * accept no admin commands, and no further replica starts.
     */
    public void suspend() {
        suspended = true;
    }

    public void resume() {
        suspended = false;
    }

    public boolean isSuspended() {
        return suspended;
    }

    /**
     * Makes the primaries reject writes until the node restarts. {@link #suspend} is not enough for that, because the
     * only voter of a group commits without messages. Writes to {@code _meta} pass, because a backup needs them.
     *
     * @param why a message for clients
     */
    public void rejectWrites(String why) {
        writeRejection = Optional.of(why);
    }

    /** Why the primaries reject writes; empty if they take writes. */
    public Optional<String> writeRejection() {
        return writeRejection;
    }

    /**
     * Fences the replicas, because a failover may have replaced the cluster. They start and serve eventual reads, but
     * send no messages and start no elections, not even as the only voter. Call it before any replica is a primary.
     */
    public void fence() {
        fenced = true;
    }

    public void liftFence(NodeId self) {
        fenced = false;
        // Any input makes a replica set its election timer again.
        replicas.all().forEach(replica -> replica.actor().tell(new ReplicaLog.Reachability(self)));
    }

    public boolean isFenced() {
        return fenced;
    }

    /** Whether a replica has found, since this process started, that the disk was restored to an earlier state. */
    boolean isDiskRestored() {
        return isDiskRestored;
    }

    void reportRestoredDisk() {
        isDiskRestored = true;
    }
}
