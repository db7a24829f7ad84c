package io.aitta.partition.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.platform.health.FakeHealth;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Node n1 calls an actor of n2, which is a probe here. */
@Timeout(60)
class NodeRpcClientTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final String ACTOR = "actor";
    private static final Duration LONG = Duration.ofSeconds(50);

    private record Request(String text, ActorRef<String> replyTo) {}

    private final Set<NodeId> reachable = ConcurrentHashMap.newKeySet();
    private final TestProbe<Request> there = KIT.createTestProbe();
    private final NodeRpcClient calls = new NodeRpcClient(
            N1,
            FakeHealth.where(reachable::contains),
            (node, actor) -> Optional.of(there.getRef().unsafeUpcast()),
            KIT.system());

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void eachRequestGetsItsOwnResponse() {
        reachable.add(N2);
        var first = ask(N2, "1", LONG);
        var second = ask(N2, "2", LONG);
        var requests = there.receiveSeveralMessages(2);
        requests.get(1).replyTo().tell("to " + requests.get(1).text());
        requests.get(0).replyTo().tell("to " + requests.get(0).text());
        assertThat(first.join()).contains("to 1");
        assertThat(second.join()).contains("to 2");
    }

    @Test
    void aRequestTimesOutAndALateResponseIsDropped() {
        reachable.add(N2);
        var late = ask(N2, "late", Duration.ofMillis(50));
        assertThat(late.join()).isEmpty();
        there.receiveMessage().replyTo().tell("too late");
        var next = ask(N2, "next", LONG);
        there.receiveMessage().replyTo().tell("in time");
        assertThat(next.join()).contains("in time");
        assertThat(late.join()).isEmpty();
    }

    @Test
    void noRequestIsSentToAnUnreachableNode() {
        assertThat(ask(N2, "anybody?", LONG).join()).isEmpty();
        there.expectNoMessage(Duration.ofMillis(50));
    }

    @Test
    void whenANodeIsLostItsCallsCompleteAndOthersContinue() {
        var n3 = new NodeId("n3");
        reachable.addAll(Set.of(N2, n3));
        var lost = ask(N2, "lost", LONG);
        var other = ask(n3, "other", LONG);
        reachable.remove(N2);
        calls.onHealthChanged(N2);
        assertThat(lost.join()).isEmpty();
        there.receiveMessage();
        there.receiveMessage().replyTo().tell("here");
        assertThat(other.join()).contains("here");
    }

    /** The loss is noticed while the request is on its way, and {@link NodeRpcClient#onHealthChanged} was called before. */
    @Test
    void aNodeThatIsLostWhileARequestBeginsDoesNotDelayTheRequest() {
        reachable.add(N2);
        var response = calls.<String>ask(N2, ACTOR, LONG, replyTo -> {
                    reachable.remove(N2);
                    return new Request("lost", replyTo);
                })
                .toCompletableFuture();
        assertThat(response.orTimeout(20, TimeUnit.SECONDS).join()).isEmpty();
    }

    @Test
    void localActorsAreCalledByNameWhetherOrNotTheNodeIsAMember() {
        KIT.spawn(
                Behaviors.<Request>receiveMessage(request -> {
                    request.replyTo().tell("my " + request.text());
                    return Behaviors.same();
                }),
                ACTOR);
        assertThat(ask(N1, "response", LONG).join()).contains("my response");
        assertThat(calls.canCall(N1)).isTrue();
    }

    private CompletableFuture<Optional<String>> ask(NodeId node, String text, Duration limit) {
        return calls.<String>ask(node, ACTOR, limit, replyTo -> new Request(text, replyTo))
                .toCompletableFuture()
                .orTimeout(20, TimeUnit.SECONDS);
    }
}
