package io.aitta.partition.replica;

import io.aitta.partition.replica.ReplicaLog.Command;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/** What the parts of one {@link ReplicaLog} actor share. Only that actor's thread may use it. */
record LogContext(
        ActorContext<Command> actor,
        TimerScheduler<Command> timers,
        LocalReplica local,
        InFlightWrites inFlight,
        Proposer proposer) {}
