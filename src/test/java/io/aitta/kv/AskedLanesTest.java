package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.Release;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Wait;
import io.aitta.redis.DataCommands;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A primary pops only for nodes that are alive, and takes back what a node could not give to its client. */
class AskedLanesTest {
    private final MemoryPartition store = new MemoryPartition(1024, 8 << 20);
    private final Evaluator evaluator = store.evaluator().onNode("own").build();
    private final Map<String, Long> epochs = new HashMap<>();

    /** The nodes whose polls were answered without a delivery. */
    private final List<String> asked = new ArrayList<>();

    private final Map<String, List<String>> delivered = new HashMap<>();
    private long nowMillis = 1_000_000;
    private int waiters;

    @Test
    void aNodeThatWasJustHeardFromIsServedInTheEntryOfThePush() {
        block("n2", "blpop q 0");

        write("rpush q a");

        assertThat(delivered).isEqualTo(Map.of("n2", List.of("q", "a")));
    }

    @Test
    void theLocalNodeIsNeverAsked() {
        blockForLong("own", "blpop q 0");

        write("rpush q a");

        assertThat(delivered).containsOnlyKeys("own");
    }

    @Test
    void aSilentNodeIsAskedFirstAndKeepsItsPlace() {
        blockForLong("n2", "blpop q 0");
        blockForLong("own", "blpop q 0");

        write("rpush q a");
        assertThat(asked).containsExactly("n2");
        assertThat(block("n3", "blpop q 0").hasWaiting()).isTrue();
        assertThat(store.list("q")).containsExactly("a");

        poll("n2");
        assertThat(delivered).isEqualTo(Map.of("n2", List.of("q", "a")));
    }

    @Test
    void theNextWaiterIsServedIfTheNodeDoesNotRespond() {
        blockForLong("n2", "blpop q 0");
        blockForLong("own", "blpop q 0");
        write("rpush q a");

        evaluator.countSilence(Waiters.ASK_TIMEOUT_MILLIS);
        assertThat(evaluator.hasNews()).isFalse();
        evaluator.countSilence(1);
        assertThat(evaluator.hasNews()).isTrue();
        evaluate(List.of());

        assertThat(delivered).isEqualTo(Map.of("own", List.of("q", "a")));
    }

    @Test
    void aBacklogAsksAllNodesAtOnce() {
        List.of("own", "n2", "n3", "n4").forEach(node -> blockForLong(node, "blpop q 0"));

        write("rpush q a b c d");

        assertThat(asked).containsExactlyInAnyOrder("n2", "n3", "n4");
    }

    @Test
    void aReaderThatTakesNothingIsNotAsked() {
        blockForLong("n2", "xread block 0 streams s 0-0");

        write("xadd s 1-1 f v");

        assertThat(delivered).containsOnlyKeys("n2");
    }

    @ParameterizedTest
    @ValueSource(strings = {"del q", "ltrim q 1 -1", "set q text", "pexpire q 1", "flushdb"})
    void aSignalThatIsRemovedAtOnceStillReachesItsWaiter(String removal) {
        blockForLong("n2", "blpop q 0");
        write("rpush q a");

        write(removal);
        nowMillis += 10;
        poll("n2");

        assertThat(delivered).isEqualTo(Map.of("n2", List.of("q", "a")));
    }

    @Test
    void furtherPushesAndPopsDoNotPopForASilentNode() {
        blockForLong("n2", "blpop q 0");

        List.of("rpush q a", "rpush q b", "expire q 60", "lpop q", "lpop q").forEach(this::write);

        assertThat(delivered).isEmpty();
    }

    /** Since cluster version 2, even a trim that removes nothing is a change. */
    @Test
    void aCappedQueuePopsForASilentNodeOnlyElementsThatTheTrimWouldDiscard() {
        for (int i = 0; i < 4; i++) {
            blockForLong("n2", "brpop q 0");
        }

        List.of("lpush q a b c", "ltrim q 0 2").forEach(this::write);
        assertThat(store.list("q")).containsExactly("c", "b", "a");

        List.of("lpush q d", "ltrim q 0 2").forEach(this::write);
        assertThat(store.list("q")).containsExactly("d", "c", "b");
        poll("n2");
        assertThat(delivered).isEqualTo(Map.of("n2", List.of("q", "a")));
    }

    @ParameterizedTest
    @CsvSource({
        "rpush q a b c, blpop other q 0",
        "rpush q a b c, brpop q 0",
        "rpush q a b c, blmpop 0 1 q left count 2",
        "rpush q a b c, blmpop 0 2 other q right count 5",
        "zadd q 0.1 a 2 b inf c, bzpopmin q 0",
        "zadd q 0.1 a 2 b inf c, bzpopmax q 0",
        "zadd q -inf a 1e-7 b 3 c, bzmpop 0 1 q min count 5"
    })
    void puttingBackRestoresTheKeyAndItsExpiryTimeEvenOnAFullDisk(String fill, String pop) {
        write(fill);
        write("expire q 60");
        String read = fill.startsWith("zadd") ? "zrange q 0 -1 withscores" : "lrange q 0 -1";
        var before = List.of(write(read), write("pexpiretime q"));
        byte[] putBack = Operations.putBack(encode(pop), block("own", pop), DataCommands.TABLE)
                .orElseThrow();

        evaluator.rejectGrowth(Optional.of("the disk is full"));
        evaluate(List.of(putBack));

        assertThat(List.of(write(read), write("pexpiretime q"))).isEqualTo(before);
    }

    @Test
    void anElementIsNotPutBackAfterItsKeyWouldHaveExpired() {
        write("rpush q a");
        write("expire q 1");
        byte[] putBack = Operations.putBack(encode("blpop q 0"), block("own", "blpop q 0"), DataCommands.TABLE)
                .orElseThrow();

        nowMillis += 1_000;
        evaluate(List.of(putBack));

        assertThat(write("exists q").getRedis().getInteger()).isZero();
    }

    @Test
    void aMoveIsNotPutBack() {
        write("rpush q a");
        String move = "blmove q taken left right 0";

        assertThat(Operations.putBack(encode(move), block("own", move), DataCommands.TABLE))
                .isEmpty();
    }

    private void blockForLong(String node, String command) {
        block(node, command);
        nowMillis += 1_000;
    }

    private Outcome block(String node, String command) {
        var wait = Operation.newBuilder().setWait(laneOf(node).setWaiter(++waiters));
        var outcome = evaluate(List.of(Operations.with(encode(command), wait))).get(0);
        if (outcome.hasWaiting()) {
            epochs.put(node, outcome.getWaiting().getEpoch());
            poll(node);
        }
        return outcome;
    }

    private void poll(String node) {
        evaluator.poll(laneOf(node).setEpoch(epochs.get(node)).build(), nowMillis);
        evaluate(List.of());
    }

    private static Wait.Builder laneOf(String node) {
        return Wait.newBuilder()
                .setLane(ByteString.copyFromUtf8(node))
                .setNode(node)
                .setDeliveredBelow(1);
    }

    private Outcome write(String command) {
        return evaluate(List.of(encode(command))).get(0);
    }

    private static byte[] encode(String command) {
        var request = Commands.request(Commands.command((Object[]) command.split(" "))).toBuilder();
        request.getTableBuilder().setClusterVersion(Release.CURRENT.maxVersion());
        return Commands.write(request.build());
    }

    private List<Outcome> evaluate(List<byte[]> operations) {
        var result = evaluator.evaluate(operations, nowMillis, 1 << 20);
        assertThat(result.bugs()).isEmpty();
        store.apply(result.entry());
        evaluator.applied();
        result.deliveries().forEach((lane, response) -> {
            var outcomes = parse(response).getDeliveries().getOutcomesList();
            if (outcomes.isEmpty()) {
                asked.add(lane.toStringUtf8());
            } else {
                var reply = parse(outcomes.get(0).getOutcome().toByteArray()).getRedis();
                delivered.put(lane.toStringUtf8(), Commands.texts(reply));
            }
        });
        return result.outcomes().stream().map(AskedLanesTest::parse).toList();
    }

    private static Outcome parse(byte[] outcome) {
        try {
            return Outcome.parseFrom(outcome);
        } catch (InvalidProtocolBufferException corrupt) {
            throw new AssertionError(corrupt);
        }
    }
}
