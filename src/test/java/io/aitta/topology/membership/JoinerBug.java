package io.aitta.topology.membership;

import io.aitta.orchestrator.FailoverAgent.Holdings;
import io.aitta.topology.membership.JoinerWorld.Run;
import java.util.List;

/** The bugs that can be planted in a {@link JoinerWorld}. */
enum JoinerBug {
    NONE,
    PARTS_DO_NOT_MERGE,
    FORMER_NODES_DO_NOT_STOP,
    SURVIVORS_GET_NO_TOPOLOGY,
    STARVED_NODES_JUDGE,

    // Against the first promise.
    /** As in release 0.2.0, only the majority of {@code _meta} decides whether a failover is needed. */
    ONLY_META_COUNTS,
    /** As in release 0.2.0, a node reports its replicas only as a member. */
    ONLY_MEMBERS_REPORT,
    FENCED_NODES_COUNT_AS_VOTING,

    // Against the second promise.
    /** As in release 0.2.0, only a node that begins the cluster waits for the other regions. */
    JOINING_LIFTS_THE_FENCE,
    FENCED_NODES_VOUCH,
    EMPTY_NODES_TESTIFY;

    /** What a node does instead of an action. */
    List<JoinerAction> performed(JoinerAction action, Run run) {
        if (this == PARTS_DO_NOT_MERGE && action instanceof JoinerAction.RestartToMerge
                || this == FORMER_NODES_DO_NOT_STOP && action instanceof JoinerAction.Stop
                || this == SURVIVORS_GET_NO_TOPOLOGY && action instanceof JoinerAction.OfferSuccessor) {
            return List.of();
        } else if (this == JOINING_LIFTS_THE_FENCE && action instanceof JoinerAction.Join) {
            run.isFenced = false;
        } else if (action instanceof JoinerAction.Greet greet) {
            var sent = greet.greeting();
            return List.of(new JoinerAction.Greet(
                    greet.address(),
                    new JoinerGreeting(
                            sent.announcement(),
                            sent.request(),
                            sent.replicationPort(),
                            sent.clusterVersion(),
                            sent.maxVersion(),
                            sent.hasData() || this == EMPTY_NODES_TESTIFY,
                            sent.formerClusters(),
                            sent.abstains() && this != FENCED_NODES_VOUCH)));
        }
        return List.of(action);
    }

    /** What a node reports to a failover instead of its holdings. */
    Holdings reported(Holdings held, Run run) {
        return new Holdings(
                this == ONLY_MEMBERS_REPORT && !run.isUp,
                held.replicas(),
                held.topology(),
                held.successorId(),
                this == FENCED_NODES_COUNT_AS_VOTING ? !run.isUp : held.isPassive(),
                held.directory());
    }
}
