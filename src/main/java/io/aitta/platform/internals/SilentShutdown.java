package io.aitta.platform.internals;

import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.remote.RARP;
import org.apache.pekko.remote.RARP$;
import org.apache.pekko.remote.artery.ArteryTransport;

/**
 * Terminates a member of a cluster so that the other members see a crash. All of Pekko's own shutdown paths notify the
 * other members.
 */
public final class SilentShutdown {
    private SilentShutdown() {}

    /** Closes the connections to other members, and then stops all actors without a coordinated shutdown. Never blocks. */
    public static void begin(ActorSystem<?> system) {
        var remoting = (RARP) RARP$.MODULE$.get(system.classicSystem());
        ((ArteryTransport) remoting.provider().transport()).killSwitch().abort(ArteryTransport.ShutdownSignal$.MODULE$);
        // Any other termination waits for Artery's hook, which may never respond once its streams have been aborted.
        remoting.provider().rootGuardian().stop();
    }
}
