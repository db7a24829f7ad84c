package io.aitta.kv.leases;

import com.google.protobuf.ByteString;

/** What the node's topology says about the leases of a partition, at the time of each call. Thread-safe. */
public interface LeaseRules {
    /** For a partition in service, none of whose mutexes was destroyed. */
    LeaseRules RUNNING = new LeaseRules() {
        @Override
        public boolean isRunning() {
            return true;
        }

        @Override
        public boolean mayHold(ByteString mutex, String claim) {
            return true;
        }
    };

    /**
     * False while renewals go elsewhere: to {@code _meta} before cluster version 8, or to the previous generation during a load. No time
     * runs out then, and no mutex is granted.
     */
    boolean isRunning();

    /** False while another claim may still believe that it holds the mutex, although the row that said so was destroyed. */
    boolean mayHold(ByteString mutex, String claim);
}
