package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.MultiSetRequest;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.SetRequest;
import io.aitta.tools.cli.Shell;
import io.grpc.Status;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

@Timeout(60)
@Tag("slow")
class BenchCommandTest extends SingleNodeFixture {
    private static final String BRIEF = " --keys 50 --clients 4 --duration 200ms --warm-up 0";

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final Shell shell = new Shell(endpoints());
    private final Shell proxied = new Shell(proxy.endpoints());

    @Test
    void aWarmUpOfZeroMayHaveAUnit() {
        var result = shell.runLine("bench --keys 50 --clients 4 --duration 200ms --warm-up 0s");
        assertThat(result.status()).as(result.err()).isZero();
    }

    @Test
    void aRunReportsThroughputAndLatencies() {
        var result = shell.runLine("bench --workload a --verify --partitions 4" + BRIEF);
        assertThat(result.err()).isEmpty();
        assertThat(result.status()).isZero();
        assertThat(result.out())
                .contains(
                        "workload a: half reads, half updates\n50 keys of table bench, zipfian; values of 100 bytes\n",
                        "4 clients, 1 at once, by pipeline\n",
                        " operations/s: ",
                        "p99.99",
                        "\nread ",
                        "\nupdate ",
                        "\nno errors\n");
    }

    @Test
    void aRunInJsonReportsTheSameNumbers() throws Exception {
        var result = shell.runLine("-o json bench --workload f --target 200 --transport unary" + BRIEF);
        assertThat(result.status()).isZero();
        var json = new ObjectMapper().readTree(result.out());
        assertThat(json.get("workload").asText()).isEqualTo("f");
        assertThat(json.get("transport").asText()).isEqualTo("unary");
        assertThat(json.get("target").asDouble()).isEqualTo(200);
        assertThat(json.get("operations").asLong()).isPositive();
        assertThat(json.at("/latency_micros/read_modify_write/p99").asLong()).isPositive();
        assertThat(json.get("errors").size()).isZero();
    }

    @Test
    void progressIsPrintedEverySecondOnRequest() {
        var result =
                shell.runLine("bench --workload c --progress --keys 50 --clients 4 --duration 1200ms --warm-up 300ms");
        assertThat(result.err().lines()).anyMatch(line -> line.startsWith("warm-up"));
        assertThat(result.err().lines()).anyMatch(line -> line.matches("run +1 s .*/s .* done +p50 .* us .* 0 errors"));
    }

    @Test
    void aReadWorkloadLoadsTheKeysFirstUnlessThatIsDisabled() throws Exception {
        proxied.runLine("bench --workload read" + BRIEF);
        assertThat(keysWritten()).isEqualTo(50);
        proxied.runLine("bench --workload read --no-load --consistency eventual" + BRIEF);
        assertThat(keysWritten()).isEqualTo(50);
        assertThat(proxy.received(GetRequest.class))
                .last()
                .satisfies(got -> assertThat(((GetRequest) got.request()).getConsistency())
                        .isEqualTo(ReadConsistency.READ_CONSISTENCY_EVENTUAL));
        var empty = new ObjectMapper()
                .readTree(proxied.runLine("-t default -o json bench --workload read --no-load" + BRIEF)
                        .out());
        assertThat(empty.get("missing").asLong())
                .isEqualTo(empty.get("operations").asLong())
                .isPositive();
    }

    private int keysWritten() {
        return proxy.received(SetRequest.class).size()
                + proxy.received(MultiSetRequest.class).stream()
                        .mapToInt(got -> ((MultiSetRequest) got.request()).getEntriesCount())
                        .sum();
    }

    @Test
    void aBatchIsSentAsOneRequestOnlyWithMulti() {
        proxied.runLine("bench --workload write --batch 8" + BRIEF);
        assertThat(proxy.received(MultiSetRequest.class)).isEmpty();
        proxied.runLine("bench --workload write --batch 8 --multi" + BRIEF);
        assertThat(proxy.received(MultiSetRequest.class)).isNotEmpty();
    }

    @Test
    void theTableIsCreatedOnceAndThenMustMatchTheOptions() {
        assertThat(shell.runLine("-t big bench --workload write --partitions 7 --replicas 1" + BRIEF)
                        .status())
                .isZero();
        assertThat(shell.runLine("table describe big -o json").out()).contains("\"partitions\":7,\"replicas\":1");
        var other = shell.runLine("-t big bench --workload write --partitions 8" + BRIEF);
        assertThat(other.status()).isEqualTo(2);
        assertThat(other.err())
                .isEqualTo("aitta bench: --partitions is 8, but table 'big' exists already and has 7; drop it, or name "
                        + "another with -t\n");
    }

    @Test
    void lostKeysAreErrorsWithVerify() {
        shell.runLine("table create bench");
        var result = shell.runLine("bench --workload read --verify --no-load" + BRIEF);
        assertThat(result.out()).contains(" read LOST\n");
        assertThat(result.err()).contains("values were wrong or lost");
        assertThat(result.status()).isEqualTo(4);
    }

    /** At a prompt, the second Ctrl-C interrupts the thread that runs the command. */
    @Test
    void anInterruptWhileKeysAreLoadedIsNotAnInternalError() {
        var caller = new AtomicReference<>(Thread.currentThread());
        proxy.stub(SetRequest.class, request -> {
            Optional.ofNullable(caller.getAndSet(null)).ifPresent(Thread::interrupt);
            throw Status.UNAVAILABLE.asRuntimeException();
        });
        var result = proxied.runLine("bench --workload read" + BRIEF);
        assertThat(Thread.interrupted()).as("the prompt sees it").isTrue();
        result.fails(130, "aitta bench: interrupted\n");
    }

    static Stream<Arguments> wrongLines() {
        return Stream.of(
                Arguments.of("--token-file /no/such", "--token-file (or AITTA_TOKEN_FILE): '/no/such' cannot be read"),
                Arguments.of("--ca /no/such", "--ca (or AITTA_CA): "),
                Arguments.of("--workload g", "--workload is one of a, b, c, d, e, f, write, read, not 'g'"),
                Arguments.of("--transport tcp", "--transport is one of pipeline, unary, not 'tcp'"),
                Arguments.of(
                        "--distribution normal", "--distribution is one of uniform, zipfian, latest, not 'normal'"),
                Arguments.of("--clients 0", "--clients must be 1 to 100000, not 0"),
                Arguments.of("--batch many", "'many' is not an int"),
                Arguments.of(
                        "--clients 2000 --batch 1000", "--clients times --batch must be 1 to 1000000, not 2000000"),
                Arguments.of("--keys 0", "--keys must be 1 to"),
                Arguments.of("--value-size 8 --verify", "--value-size must be 16 to"),
                Arguments.of("--target 0", "--target must be above 0"),
                Arguments.of("--target NaN", "--target must be above 0"),
                Arguments.of("--duration 0", "'0' is not a time"),
                Arguments.of("--warm-up long", "'long' is not a time"),
                Arguments.of("--workload f --ack fast", "workload f does not go with --ack fast"),
                Arguments.of("--ack slow", "--ack is quorum or fast, not 'slow'"));
    }

    @ParameterizedTest(name = "aitta bench {0}")
    @MethodSource("wrongLines")
    void badInputIsNamed(String words, String message) {
        var result = shell.runLine("bench " + words);
        assertThat(result.err()).contains(message).hasLineCount(1);
        assertThat(result.status()).isEqualTo(2);
    }
}
