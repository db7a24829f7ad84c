package io.aitta.partition.watch;

import io.aitta.core.NodeId;
import io.aitta.core.PartitionId;
import io.aitta.core.kv.KeySpan;
import io.aitta.partition.PartitionAccess.Reason;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * Reads the changes of a replica on another node from its {@link ChangeServer}. One question waits there for new changes, on
 * behalf of all watchers on this node. A few other questions read older changes at the same time.
 */
final class RemoteChanges implements ChangeSource {
    private static final int MAX_UNDER_WAY = 8;
    /** The number of unanswered questions after which the source counts as lost. */
    private static final int MAX_TRIES = 3;

    private record Question(
            long after, KeySpan span, int maxBytes, boolean waiting, Consumer<ChangeAccess.Answer> then) {}

    private final PartitionId partition;
    private final NodeId node;
    private final ChangeServer.Wiring wiring;
    private final ActorContext<ChangeTail.Command> tail;
    private final Consumer<ChangeAccess.Answer> onFollowed;
    private final Consumer<String> onUnavailable;
    private final ArrayDeque<Question> queued = new ArrayDeque<>();
    private int underWay;
    /** Null while no question waits. */
    private Question following;

    private boolean hasAnswered;
    private boolean isClosed;

    /**
     * @param onFollowed receives the results of {@link #follow}
     * @param onUnavailable called if this source cannot answer; it closes the source
     */
    RemoteChanges(
            PartitionId partition,
            NodeId node,
            ChangeServer.Wiring wiring,
            ActorContext<ChangeTail.Command> tail,
            Consumer<ChangeAccess.Answer> onFollowed,
            Consumer<String> onUnavailable) {
        this.partition = partition;
        this.node = node;
        this.wiring = wiring;
        this.tail = tail;
        this.onFollowed = onFollowed;
        this.onUnavailable = onUnavailable;
    }

    @Override
    public NodeId node() {
        return node;
    }

    /** A replica that gets no new entries refuses to be followed, which closes this source. */
    @Override
    public boolean isLive() {
        return hasAnswered;
    }

    boolean isFollowing() {
        return following != null;
    }

    @Override
    public void look(long after, KeySpan span, int maxBytes, Consumer<ChangeAccess.Answer> then) {
        queued.add(new Question(after, span, maxBytes, false, then));
        askQueued();
    }

    @Override
    public void follow(long after) {
        if (following == null || following.after() != after) {
            following = new Question(after, KeySpan.ALL, ChangeTail.READ_BYTES, true, onFollowed);
            ask(following, 1);
        }
    }

    private void askQueued() {
        while (!queued.isEmpty() && underWay < MAX_UNDER_WAY) {
            underWay++;
            ask(queued.poll(), 1);
        }
    }

    private void ask(Question question, int attempt) {
        var answer = wiring.calls()
                .<ChangeAccess.Answer>ask(
                        node,
                        ChangeServer.NAME,
                        wiring.timeouts().silence(),
                        replyTo -> new ChangeServer.Pull(
                                partition,
                                question.after(),
                                question.span(),
                                question.maxBytes(),
                                question.waiting(),
                                replyTo));
        tail.pipeToSelf(answer, (found, failure) -> new ChangeTail.Arrived(() -> take(question, found, attempt)));
    }

    private void take(Question question, Optional<ChangeAccess.Answer> answer, int attempt) {
        if (isClosed || question.waiting() && question != following) {
            return;
        }
        if (answer.isEmpty() && !wiring.calls().isReachable(node)) {
            onUnavailable.accept("it cannot be reached");
        } else if (answer.isEmpty() && question.waiting()) {
            // There may have been no changes. The tail asks again if anybody still waits for some.
            following = null;
        } else if (answer.isEmpty() && attempt < MAX_TRIES) {
            ask(question, attempt + 1);
        } else if (answer.isEmpty()) {
            onUnavailable.accept("no answer to " + attempt + " questions");
        } else if (answer.get() instanceof ChangeAccess.Answer.Refused refused && !concernsOnly(question, refused)) {
            onUnavailable.accept(refused.refusal().message());
        } else {
            hasAnswered = true;
            if (question.waiting()) {
                following = null;
            } else {
                underWay--;
            }
            question.then().accept(answer.get());
            askQueued();
        }
    }

    /** Whether only the old changes that this question needs are unreadable. Newer ones may be readable. */
    private static boolean concernsOnly(Question question, ChangeAccess.Answer.Refused refused) {
        return refused.refusal().reason() == Reason.NO_PRIMARY
                && !question.waiting()
                && question.after() != ChangeQuestion.INDEX_ONLY;
    }

    @Override
    public void close() {
        isClosed = true;
        queued.clear();
        following = null;
    }
}
