package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.client.AittaException;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.CreateTableResponse;
import io.aitta.proto.v1.ListScriptsRequest;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.StoreScriptRequest;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.backup.BackupCreator;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.BackupSource;
import io.aitta.tools.backup.ClusterData;
import io.aitta.tools.backup.Manifest;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.transfer.ToolServices;
import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A directory with a backup of one empty table, which was dropped afterwards. */
@Timeout(60)
@Tag("slow")
class BackupCommandTest extends SingleNodeFixture {
    /** The time that the last call of each method had, in minutes. */
    private final Map<String, Long> minutes = new ConcurrentHashMap<>();

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint(), 1, server -> server.intercept(new DeadlineNote()));

    private final Shell shell = new Shell(proxy.endpoints());

    @TempDir
    private Path dir;

    @BeforeEach
    void backUp() throws Exception {
        createTable("users", 1);
        var source = new WithThreeReplicas(BackupSource.of(aitta.client(), Duration.ofSeconds(30)));
        var scope = Manifest.Scope.of("users");
        new BackupCreator(BackupRepository.in(dir), source, scope, now -> {}, trouble -> {}).run();
        dropTable("users");
    }

    @Test
    void verifyEndsItsProgressWithTheTotal() {
        var result = shell.run("backup", "verify", dir.toString(), "--progress");
        assertThat(result.status()).isZero();
        assertThat(result.out()).matches("1 backup, 1 file, \\d+ B: no corruption found\n");
        assertThat(result.err()).matches("1 rows?  0.0 MiB.*\n");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "backup list gs://bucket/x",
                "backup verify file:///backups",
                "restore https://example.com/x",
                "export s3://bucket/x.jsonl",
                "import s3://bucket/x.jsonl",
                "inspect store s3://bucket/x",
                "get key --token-file s3://bucket/x",
                "get key --ca https://example.com/ca.pem"
            })
    void aUrlIsNotTakenForALocalPath(String command) {
        var result = shell.run(command.split(" "));
        assertThat(result.err()).contains("is a URL", "local");
        assertThat(result.status()).isEqualTo(2);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "s3://",
                "s3:/bucket/x",
                "s3://key:secret@bucket/x",
                "s3://bucket//x",
                "s3://bucket/../x",
                "s3://host:9000/x"
            })
    void aMalformedS3LocationIsRejectedWithoutBeingRepeated(String location) {
        var result = shell.run("backup", "list", location);
        assertThat(result.err()).contains("s3://BUCKET/PREFIX").doesNotContain("secret");
        assertThat(result.status()).isEqualTo(2);
    }

    @Test
    void theChunksOfALargeStringAndTheElementsOfACollectionAreNotCountedAsKeys(@TempDir Path empty) {
        var table = aitta.client().table("default");
        table.set("large", "x".repeat(200_000)).await();
        table.execute("RPUSH", "list", "a", "b").await();
        var result = new Shell(endpoints()).run("backup", "create", empty.toString(), "-t", "default");
        assertThat(result.out()).as(result.err()).matches("backup 1 of 1 table: 2 keys, (\\d+ B|[12]\\S* KiB), .*\n");
    }

    @Test
    void invalidRequestsForScriptsAreRejected() {
        var backup = ToolServices.backup(aitta.client()).withDeadlineAfter(30, TimeUnit.SECONDS);
        assertThatThrownBy(() -> backup.listScripts(
                        ListScriptsRequest.newBuilder().setCursor("x").build()))
                .hasMessageContaining("cursor");
        var script = StoredScript.newBuilder().setSource(ByteString.copyFromUtf8("return +"));
        assertThatThrownBy(() -> backup.storeScript(
                        StoreScriptRequest.newBuilder().setScript(script).build()))
                .isInstanceOf(AittaException.Rejected.class)
                .hasMessageContaining("Error compiling script");
        script.setOwner("x".repeat(200));
        assertThatThrownBy(() -> backup.storeScript(
                        StoreScriptRequest.newBuilder().setScript(script).build()))
                .hasMessageContaining("too long");
    }

    /** The first call to a node gets a short time in any case, so the node is asked for something else before. */
    @Test
    void theTimeoutAppliesToAllRequestsToTheCluster() {
        // Saves the time of creating the table.
        proxy.stub(CreateTableRequest.class, CreateTableResponse.getDefaultInstance());
        var result = shell.withInput("table list\nbackup create " + dir + " -t nosuch\nrestore " + dir + "\n")
                .run("--timeout", "10m", "repl");
        assertThat(result.err())
                .contains("there is no table 'nosuch' in this cluster")
                .doesNotContain("replicas here")
                .contains("table 'users' does not get its learners in zone 'west'")
                .contains("only the table 'users' is restored")
                .hasLineCount(3);
        assertThat(result.out()).contains("restored 0 keys");
        for (String request : new String[] {"GetTopology", "ListTables"}) {
            assertThat(minutes.get("aitta.v1.Admin/" + request)).as(request).isPositive();
        }
    }

    /** Reports more replicas and zones than the one node can restore. */
    private record WithThreeReplicas(BackupSource real) implements BackupSource {
        @Override
        public List<List<String>> indexes(Table table) {
            return real.indexes(table);
        }

        @Override
        public Topology topology() {
            var topology = real.topology().toBuilder();
            topology.getTablesBuilderList()
                    .forEach(table -> table.setReplicas(3).putLearners("west", 1));
            return topology.build();
        }

        @Override
        public ClusterData clusterData() {
            return real.clusterData();
        }

        @Override
        public Instant now() {
            return real.now();
        }

        @Override
        public PartitionRead read(Table table, ReadPartitionRequest request) {
            return real.read(table, request);
        }
    }

    private final class DeadlineNote implements ServerInterceptor {
        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            var deadline = Context.current().getDeadline();
            if (deadline != null) {
                minutes.put(call.getMethodDescriptor().getFullMethodName(), deadline.timeRemaining(TimeUnit.MINUTES));
            }
            return next.startCall(call, headers);
        }
    }
}
