package io.aitta.partition.transport;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.dataformat.cbor.databind.CBORMapper;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.EnumDescriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.typesafe.config.ConfigFactory;
import io.aitta.ReleaseFixtures;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.config.CborMessage;
import io.aitta.platform.health.Heartbeat;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.DataProto;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.SearchProto;
import io.aitta.proto.record.v1.StreamProto;
import io.aitta.proto.record.v1.TopologyRecord;
import io.aitta.raft.PeerMessage;
import io.aitta.storage.rocksdb.DiskSpace;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.serialization.Serialization;
import org.apache.pekko.serialization.SerializationExtension;
import org.apache.pekko.serialization.Serializers;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Reads the messages between the nodes of each release ({@link ReleaseFixtures}), and encodes them again. Nothing may be
 * lost on the way, so each release understands what the other sends. A line of {@code peer-messages.txt} has a kind, which
 * for Pekko is the class name, and the bytes.
 */
@Tag("slow")
class PeerFixturesTest {
    private static final String RAFT = "raft";
    private static final String HEARTBEAT = "heartbeat";
    private static final HexFormat HEX = HexFormat.of();
    private static final CBORMapper CBOR = new CBORMapper();

    /** The fields and messages that release 0.7.0 neither writes nor reads. Their numbers are reserved. */
    private static final List<String> RESERVED = List.of(".PrimaryUsage.HotSlot");

    private static ActorTestKit kit;
    private static Serialization pekko;

    @BeforeAll
    static void start() throws IOException {
        kit = ActorTestKit.create(
                "fixtures",
                ConfigFactory.parseString("pekko.actor.provider = local").withFallback(ConfigFactory.load()));
        pekko = SerializationExtension.get(kit.system().classicSystem());
        if (ReleaseFixtures.areToBeWritten()) {
            Files.write(ReleaseFixtures.ofThisRelease().resolve("peer-messages.txt"), messages());
            Files.write(ReleaseFixtures.ofThisRelease().resolve("record-fields.txt"), recordFields());
        }
    }

    @AfterAll
    static void stop() {
        kit.shutdownTestKit();
    }

    @ParameterizedTest
    @MethodSource("io.aitta.ReleaseFixtures#ofPeers")
    void everyMessageIsReadAndWrittenAsBefore(Path release) throws Exception {
        var lines = Files.readAllLines(release.resolve("peer-messages.txt"));
        assertThat(lines).hasSizeGreaterThan(20);
        for (String line : lines) {
            String kind = line.split(" ")[0];
            byte[] bytes = HEX.parseHex(line.split(" ")[1]);
            switch (kind) {
                case RAFT ->
                    assertThat(PeerCodec.encode(PeerCodec.decode(bytes)))
                            .as(line)
                            .isEqualTo(bytes);
                case HEARTBEAT ->
                    assertThat(PeerCodec.encode(PeerCodec.decodeHeartbeat(bytes, null), null))
                            .as(line)
                            .isEqualTo(bytes);
                default -> {
                    int serializer = pekko.serializerFor(Class.forName(kind)).identifier();
                    Object message = pekko.deserialize(bytes, serializer, kind).get();
                    hasAllOf(
                            CBOR.readTree(bytes),
                            CBOR.readTree(pekko.serialize(message).get()),
                            kind);
                }
            }
        }
    }

    /** More properties are allowed, because an older release ignores them. */
    private static void hasAllOf(JsonNode old, JsonNode now, String path) {
        if (old.isObject()) {
            old.fieldNames().forEachRemaining(name -> hasAllOf(old.get(name), now.path(name), path + "." + name));
        } else if (old.isArray()) {
            for (int i = 0; i < old.size(); i++) {
                hasAllOf(old.get(i), now.path(i), path + "." + i);
            }
        } else {
            assertThat(now).as(path).isEqualTo(old);
        }
    }

    @ParameterizedTest
    @MethodSource("io.aitta.ReleaseFixtures#ofPeers")
    void aPekkoMessageOfANewerReleaseMayHaveMoreProperties(Path release) throws Exception {
        String kind = "io.aitta.orchestrator.OrchestratorReply$Done";
        String line = Files.readAllLines(release.resolve("peer-messages.txt")).stream()
                .filter(one -> one.startsWith(kind + " "))
                .findFirst()
                .orElseThrow();
        byte[] bytes = HEX.parseHex(line.split(" ")[1]);
        byte[] newer =
                CBOR.writeValueAsBytes(CBOR.readTree(bytes).withObject("").put("newer", 1));
        int serializer = pekko.serializerFor(Class.forName(kind)).identifier();
        assertThat(pekko.deserialize(newer, serializer, kind).get())
                .isEqualTo(pekko.deserialize(bytes, serializer, kind).get());
    }

    /** This covers the messages that are plain protobuf: requests, responses, snapshots, reports and the topology. */
    @ParameterizedTest
    @MethodSource("io.aitta.ReleaseFixtures#ofPeers")
    void noFieldOfARecordIsRemovedOrChanged(Path release) throws IOException {
        var removed = new ArrayList<>(Files.readAllLines(release.resolve("record-fields.txt")));
        assertThat(removed).isNotEmpty();
        removed.removeAll(recordFields());
        removed.removeIf(line -> RESERVED.stream().anyMatch(line::contains));
        assertThat(removed).isEmpty();
    }

    private static List<String> messages() {
        var samples = new SampleMessages(kit.system().deadLetters());
        var lines = new ArrayList<String>();
        for (Object message : samples.allOf(PeerMessage.class)) {
            var envelope = new MessageBatch.Envelope(new PartitionId("t", 3, 1), (PeerMessage) message);
            var batch = new MessageBatch(
                    new NodeId("n1"),
                    new NodeId("n2"),
                    new NodeClock.Reading(1_000, 0),
                    0,
                    0,
                    DiskSpace.ENOUGH,
                    List.of(envelope));
            lines.add(RAFT + " " + HEX.formatHex(PeerCodec.encode(batch)));
        }
        lines.add(HEARTBEAT + " " + HEX.formatHex(PeerCodec.encode((Heartbeat) samples.of(Heartbeat.class), null)));
        new ClassFileImporter()
                        .withImportOption(location -> !location.contains("/io/aitta/proto/"))
                        .importUrl(CborMessage.class
                                .getProtectionDomain()
                                .getCodeSource()
                                .getLocation())
                        .stream()
                        .filter(type -> type.isRecord() && type.isAssignableTo(CborMessage.class))
                        .sorted(Comparator.comparing(JavaClass::getName))
                        .map(type -> samples.of(type.reflect()))
                        .forEach(message -> lines.add(Serializers.manifestFor(pekko.findSerializerFor(message), message)
                                + " " + HEX.formatHex(pekko.serialize(message).get())));
        return lines;
    }

    private static List<String> recordFields() {
        var lines = new ArrayList<String>();
        for (FileDescriptor file : List.of(
                Operation.getDescriptor().getFile(),
                DataProto.getDescriptor(),
                LeaseOperation.getDescriptor().getFile(),
                SearchProto.getDescriptor(),
                StreamProto.getDescriptor(),
                NodeReport.getDescriptor().getFile(),
                TopologyRecord.getDescriptor().getFile())) {
            add(file.getMessageTypes(), file.getEnumTypes(), lines);
        }
        return lines;
    }

    private static void add(List<Descriptor> messages, List<EnumDescriptor> enums, List<String> lines) {
        enums.forEach(
                type -> type.getValues().forEach(value -> lines.add(value.getFullName() + " " + value.getNumber())));
        for (Descriptor message : messages) {
            message.getFields()
                    .forEach(field -> lines.add(field.getFullName() + " " + field.getNumber() + " "
                            + (field.isRepeated() ? "repeated " : "")
                            + (field.toProto().hasTypeName() ? field.toProto().getTypeName() : field.getType())));
            add(message.getNestedTypes(), message.getEnumTypes(), lines);
        }
    }
}
