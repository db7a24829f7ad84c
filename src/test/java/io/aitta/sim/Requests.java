package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.history.Response;
import io.aitta.raft.LogIndex;
import java.util.Optional;

/** Requests from clients to a replica, which responds to each of them once or never. */
final class Requests {
    private Requests() {}

    interface Write {
        byte[] batch();

        void done(Response response, LogIndex index);

        /** The write has not been done, and never will be. */
        void rejected();
    }

    interface Read {
        String key();

        /** @param applied the last index that the responding store had applied */
        void done(Optional<String> value, NodeId node, LogIndex applied);

        void rejected();
    }
}
