package io.aitta.platform.internals;

import org.apache.pekko.persistence.AbstractPersistentActor;
import org.apache.pekko.persistence.JournalProtocol;
import org.apache.pekko.persistence.RecoveryCompleted;
import org.apache.pekko.persistence.SnapshotOffer;
import org.apache.pekko.persistence.SnapshotProtocol;
import org.jspecify.annotations.Nullable;
import scala.Option;
import scala.PartialFunction;
import scala.runtime.BoxedUnit;

/**
 * A persistent actor that handles its commands at all times. It differs from Pekko's in three ways:
 *
 * <ul>
 *   <li>Each incarnation recovers only when it calls {@link #recover}.
 *   <li>Commands are not stashed during the recovery.
 *   <li>If the journal fails, the actor is told, and not stopped. It can persist again only after a restart, which keeps its mailbox.
 * </ul>
 */
public abstract class RestartablePersistentActor extends AbstractPersistentActor {
    private final Class<?> commands;

    private boolean hasBegunRecovery;
    /** Why the recovery has failed; null if it has not. It is reported at the end, when Pekko returns the recovery's permit. */
    private @Nullable Throwable recoveryFailure;

    protected RestartablePersistentActor(Class<?> commands) {
        this.commands = commands;
    }

    /** @param restartedFor what the previous incarnation has thrown; null in the first one */
    protected abstract void onStart(@Nullable Throwable restartedFor);

    /** Gets the commands. After the recovery, it also gets the responses of the snapshot store. */
    protected abstract void onMessage(Object message);

    /** Gets the newest snapshot, if there is one, and then each later event. */
    protected abstract void onReplayed(Object payload, boolean isSnapshot);

    /** @param failure null if the whole journal was replayed */
    protected abstract void onRecovered(@Nullable Throwable failure);

    /** Called for each event that may not be durable. It may concern an earlier incarnation. */
    protected abstract void onWriteFailed(Throwable failure);

    /** Surrounds the handling of each message, also of those from the journal. */
    protected abstract void aroundMessage(Runnable handler);

    /** Begins the recovery. Call it at most once in an incarnation. */
    protected final void recover() {
        hasBegunRecovery = true;
        super.aroundPreStart();
    }

    /** False during the recovery: a restart would never return its permit, so the actor must stop instead. */
    protected final boolean mayRestart() {
        return !hasBegunRecovery || recoveryFinished();
    }

    @Override
    public final void aroundPreStart() {
        onStart(null);
    }

    @Override
    public final void aroundPostRestart(Throwable reason) {
        onStart(reason);
    }

    @Override
    public final void aroundReceive(PartialFunction<Object, BoxedUnit> receive, Object message) {
        aroundMessage(() -> dispatch(receive, message));
    }

    /** Ignores the journal's responses to an earlier incarnation, unless Pekko does. */
    private void dispatch(PartialFunction<Object, BoxedUnit> receive, Object message) {
        if (message instanceof JournalProtocol.WriteMessageFailure failure) {
            onWriteFailed(failure.cause());
        } else if (recoveryFinished()) {
            super.aroundReceive(receive, message);
        } else if (commands.isInstance(message)) {
            onMessage(message);
        } else if (hasBegunRecovery) {
            super.aroundReceive(receive, withoutFailure(message));
        }
    }

    /** Replaces a failure of the recovery by a response that lets Pekko end the recovery without further events. */
    private Object withoutFailure(Object message) {
        if (message instanceof SnapshotProtocol.LoadSnapshotFailed failed) {
            noteFailure(failed.cause());
            return new SnapshotProtocol.LoadSnapshotResult(Option.empty(), 0);
        }
        if (message instanceof JournalProtocol.ReplayMessagesFailure failed) {
            noteFailure(failed.cause());
            return new JournalProtocol.RecoverySuccess(0);
        }
        return message;
    }

    private void noteFailure(Throwable failure) {
        if (recoveryFailure == null) {
            recoveryFailure = failure;
        }
    }

    @Override
    public final void onPersistRejected(Throwable cause, Object event, long sequenceNumber) {
        onWriteFailed(cause);
    }

    @Override
    public final Receive createReceive() {
        return receiveBuilder().matchAny(this::onMessage).build();
    }

    @Override
    public final Receive createReceiveRecover() {
        return receiveBuilder()
                .match(RecoveryCompleted.class, completed -> onRecovered(recoveryFailure))
                .match(SnapshotOffer.class, offer -> replay(offer.snapshot(), true))
                .matchAny(event -> replay(event, false))
                .build();
    }

    private void replay(Object payload, boolean isSnapshot) {
        try {
            if (recoveryFailure == null) {
                onReplayed(payload, isSnapshot);
            }
        } catch (RuntimeException failure) {
            noteFailure(failure);
        }
    }
}
