package io.aitta.api.grpc;

import static io.aitta.decoders.Hostile.bytes;
import static io.aitta.decoders.Hostile.hex;
import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.UnknownFieldSet;
import io.aitta.api.ApiException;
import io.aitta.api.RequestRecorder;
import io.aitta.api.TestCalls;
import io.aitta.decoders.Hostile;
import io.aitta.decoders.Meter;
import io.aitta.proto.v1.Admin;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.Backup;
import io.aitta.proto.v1.BackupProto;
import io.aitta.proto.v1.Kv;
import io.aitta.proto.v1.KvProto;
import io.aitta.proto.v1.LoadProto;
import io.aitta.proto.v1.Loads;
import io.aitta.redis.DataCommands;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The decoders of the gRPC port, for {@code DecodersTest}. */
public final class GrpcDecoders {
    private static final RequestRecorder RECORDER = new RequestRecorder(TestCalls.METRICS, DataCommands.TABLE);
    private static final List<Rpc> METHODS = Stream.of(
                    Rpc.allOf(KvProto.getDescriptor(), Kv.class, call -> null, RECORDER),
                    Rpc.allOf(AdminProto.getDescriptor(), Admin.class, call -> null, RECORDER),
                    Rpc.allOf(BackupProto.getDescriptor(), Backup.class, call -> null, RECORDER),
                    Rpc.allOf(LoadProto.getDescriptor(), Loads.class, call -> null, RECORDER))
            .flatMap(List::stream)
            .toList();

    private static final String DISTINCT_UNKNOWN_FIELDS = IntStream.range(1_000, 101_000)
            .mapToObj(number -> field(number, ""))
            .collect(Collectors.joining());

    private GrpcDecoders() {}

    public static void messages(Hostile hostile, Meter meter) {
        for (var rpc : METHODS) {
            String message = message(rpc.method.getInputType(), hostile);
            byte[] encoded = message.getBytes(ISO_8859_1);
            meter.check(rpc.method.getName() + " " + Hostile.shown(message), encoded.length, ApiException.class, () -> {
                if (!rpc.method.isClientStreaming()) {
                    UnknownFields.reject(rpc.decode(encoded, 0, Meter.reservation()));
                    return;
                }
                var memory = Meter.reservation();
                for (var calls = new CallReader(encoded); calls.hasNext(); ) {
                    calls.next(memory);
                }
            });
        }
    }

    /** A message that is hostile at a random depth. */
    private static String message(Descriptor type, Hostile hostile) {
        var fields = type.getFields().stream()
                .filter(field -> field.isRepeated() || field.getType() == FieldDescriptor.Type.MESSAGE)
                .toList();
        if (!fields.isEmpty() && hostile.random.nextInt(4) > 0) {
            var chosen = hostile.any(fields);
            return chosen.getType() == FieldDescriptor.Type.MESSAGE && hostile.random.nextBoolean()
                    ? field(chosen.getNumber(), message(chosen.getMessageType(), hostile))
                    : field(chosen.getNumber(), "").repeat(hostile.times(2, 1 << 20));
        }
        return switch (hostile.random.nextInt(4)) {
            case 0 -> DISTINCT_UNKNOWN_FIELDS;
            // Groups that begin within each other.
            case 1 -> hex("7b").repeat(hostile.times(1, 1 << 20));
            default ->
                hostile.binary(
                        RandomMessages.of(type, hostile.random).toByteString().toString(ISO_8859_1));
        };
    }

    private static String field(int number, String content) {
        ByteString value = bytes(content);
        var field = UnknownFieldSet.Field.newBuilder().addLengthDelimited(value).build();
        return field.toByteString(number).toString(ISO_8859_1);
    }

    /** A literal that enters HPACK's table, references to it, and a Huffman-coded value, within the size of a frame. */
    public static void headers(Hostile hostile, Meter meter) {
        String valid = hex("8386 40 0161 7f811e") + "v".repeat(3_968) + hex("be".repeat(4_000) + "04 82 6107");
        String block = hostile.binary(valid);
        var frame = org.apache.pekko.util.ByteString.fromArray(block.getBytes(ISO_8859_1))
                .take(16 << 10);
        meter.check(
                "HPACK " + Hostile.shown(block),
                frame.size(),
                Http2Violation.class,
                () -> new HeaderBlockValidator().validate(frame));
    }
}
