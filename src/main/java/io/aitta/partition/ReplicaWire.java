package io.aitta.partition;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.MessageLite;
import io.aitta.core.Sizes;
import io.aitta.journal.JournalFormatException;
import io.aitta.metrics.Stages;
import io.aitta.partition.PartitionAccess.ReadLevel;
import io.aitta.partition.PartitionAccess.Reason;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorRefResolver;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.serialization.SerializerWithStringManifest;

/**
 * Serializes requests to replicas, and their answers, for transport between nodes. Fields follow each other: numbers as
 * varints, byte strings with their length first. Of a deadline, the remaining time is sent, because nodes have different clocks.
 * The manifest names the kind of message and the version of its layout, so a changed layout needs a new manifest. Bound in
 * application.conf.
 */
public final class ReplicaWire extends SerializerWithStringManifest {
    /** Messages that this serializer encodes. */
    interface Message {}

    /** The approximate size of operations in a message to another node. A frame can hold twice as much. */
    public static final int MESSAGE_BYTES = Sizes.MESSAGE;

    /** The maximum bytes that a message needs for each operation, in addition to the operation itself. */
    static final int OPERATION_OVERHEAD = 5;

    /** Sent with every message, so it must never change. */
    private static final int IDENTIFIER = 74_002;

    private static final String WRITE = "w2";
    private static final String READ = "r3";
    private static final String WRITTEN = "d3";
    private static final String ORDERED = "o1";
    private static final String VALUES = "v2";
    private static final String REFUSED = "n1";
    private static final String UNKNOWN = "u1";

    private static final int STRONG = 0;
    private static final int SESSION = 1;
    private static final int EVENTUAL = 2;

    /** The approximate size of a message in bytes, without its parts. */
    private static final int ROOM = 160;

    private final ExtendedActorSystem system;
    private ActorRefResolver refs;

    public ReplicaWire(ExtendedActorSystem system) {
        this.system = system;
    }

    @Override
    public int identifier() {
        return IDENTIFIER;
    }

    @Override
    public String manifest(Object message) {
        if (message instanceof Replica.Write) {
            return WRITE;
        } else if (message instanceof Replica.Read) {
            return READ;
        } else if (message instanceof Replica.Written) {
            return WRITTEN;
        } else if (message instanceof Replica.Ordered) {
            return ORDERED;
        } else if (message instanceof Replica.ReadValues) {
            return VALUES;
        } else if (message instanceof Replica.Refused) {
            return REFUSED;
        } else if (message instanceof Replica.OutcomesUnknown) {
            return UNKNOWN;
        }
        throw new IllegalArgumentException("no message to or from a replica: " + message.getClass());
    }

    @Override
    public byte[] toBinary(Object message) {
        var bytes = new ByteArrayOutputStream(ROOM + size(message));
        var out = CodedOutputStream.newInstance(bytes);
        try {
            write(message, out);
            out.flush();
        } catch (IOException e) {
            throw new UncheckedIOException("writing to memory failed", e);
        }
        return bytes.toByteArray();
    }

    @Override
    public Object fromBinary(byte[] bytes, String manifest) {
        var in = CodedInputStream.newInstance(bytes);
        try {
            var message = read(in, manifest);
            if (!in.isAtEnd()) {
                throw new JournalFormatException("a message of kind " + manifest + " has bytes left over");
            }
            return message;
        } catch (IOException e) {
            throw new JournalFormatException("a message of kind " + manifest + " and " + bytes.length
                    + " bytes does not decode: " + e.getMessage());
        }
    }

    private static int size(Object message) {
        if (message instanceof Replica.Write write) {
            return sizeOf(write.operations());
        } else if (message instanceof Replica.Read read) {
            return read.gets().stream()
                    .mapToInt(get -> 3 + get.getSerializedSize())
                    .sum();
        } else if (message instanceof Replica.ReadValues values) {
            return values.outcomes().stream()
                    .mapToInt(outcome -> 5 + outcome.getSerializedSize())
                    .sum();
        } else if (message instanceof Replica.Written written) {
            return written.outcomes().stream()
                    .mapToInt(run -> 20 + sizeOf(run.outcomes()))
                    .sum();
        }
        return ROOM;
    }

    private static int sizeOf(List<byte[]> all) {
        int size = 0;
        for (var bytes : all) {
            size += 3 + bytes.length;
        }
        return size;
    }

    // ---- writing ------------------------------------------------------------------------------------------------

    private void write(Object message, CodedOutputStream out) throws IOException {
        if (message instanceof Replica.Write write) {
            out.writeUInt64NoTag(write.group());
            out.writeUInt32NoTag(write.first());
            out.writeBoolNoTag(write.fast());
            out.writeSInt64NoTag(write.deadlineNanos() - System.nanoTime());
            write(write.replyTo(), out);
            out.writeUInt32NoTag(write.hops());
            write(write.operations(), out);
        } else if (message instanceof Replica.Read read) {
            write(read.level(), out);
            out.writeSInt64NoTag(read.deadlineNanos() - System.nanoTime());
            write(read.replyTo(), out);
            out.writeUInt64NoTag(read.correlation());
            out.writeUInt32NoTag(read.hops());
            writeMessages(read.gets(), out);
        } else if (message instanceof Replica.Written written) {
            out.writeUInt64NoTag(written.index());
            out.writeUInt32NoTag(written.outcomes().size());
            for (var run : written.outcomes()) {
                out.writeUInt64NoTag(run.group());
                out.writeUInt32NoTag(run.first());
                write(run.outcomes(), out);
            }
            if (written.stages() != null) {
                write(written.stages(), out);
            }
        } else if (message instanceof Replica.Ordered ordered) {
            out.writeUInt64NoTag(ordered.index());
            writeRanges(ordered.ranges(), out);
        } else if (message instanceof Replica.ReadValues values) {
            out.writeUInt64NoTag(values.correlation());
            out.writeUInt64NoTag(values.index());
            out.writeBoolNoTag(values.strong());
            writeMessages(values.outcomes(), out);
        } else if (message instanceof Replica.Refused refused) {
            out.writeStringNoTag(refused.reason().name());
            out.writeStringNoTag(refused.message());
            writeRanges(refused.ranges(), out);
        } else if (message instanceof Replica.OutcomesUnknown unknown) {
            out.writeStringNoTag(unknown.message());
            writeRanges(unknown.ranges(), out);
        }
    }

    private static void write(Stages stages, CodedOutputStream out) throws IOException {
        out.writeUInt64NoTag(stages.queueNanos());
        out.writeUInt64NoTag(stages.journalNanos());
        out.writeUInt64NoTag(stages.replicationNanos());
        out.writeUInt64NoTag(stages.applyNanos());
    }

    private static void write(List<byte[]> all, CodedOutputStream out) throws IOException {
        out.writeUInt32NoTag(all.size());
        for (var bytes : all) {
            out.writeByteArrayNoTag(bytes);
        }
    }

    private static void writeRanges(List<Replica.Range> ranges, CodedOutputStream out) throws IOException {
        out.writeUInt32NoTag(ranges.size());
        for (var range : ranges) {
            out.writeUInt64NoTag(range.request());
            out.writeUInt32NoTag(range.first());
            out.writeUInt32NoTag(range.count());
        }
    }

    private static void writeMessages(List<? extends MessageLite> all, CodedOutputStream out) throws IOException {
        out.writeUInt32NoTag(all.size());
        for (var message : all) {
            out.writeMessageNoTag(message);
        }
    }

    private static void write(ReadLevel level, CodedOutputStream out) throws IOException {
        if (level instanceof ReadLevel.Session session) {
            out.writeUInt32NoTag(SESSION);
            out.writeUInt64NoTag(session.index());
        } else if (level instanceof ReadLevel.Eventual eventual) {
            out.writeUInt32NoTag(EVENTUAL);
            out.writeUInt64NoTag(eventual.maxStalenessMillis());
        } else {
            out.writeUInt32NoTag(STRONG);
        }
    }

    private void write(ActorRef<?> ref, CodedOutputStream out) throws IOException {
        out.writeStringNoTag(refs().toSerializationFormat(ref));
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** The components of the messages are in the order in which they are sent, and Java evaluates arguments in this order. */
    private Object read(CodedInputStream in, String manifest) throws IOException {
        long now = System.nanoTime();
        return switch (manifest) {
            case WRITE ->
                new Replica.Write(
                        in.readUInt64(),
                        in.readUInt32(),
                        in.readBool(),
                        now,
                        now + in.readSInt64(),
                        readRef(in),
                        in.readUInt32(),
                        readBytes(in));
            case READ ->
                new Replica.Read(
                        readLevel(in),
                        now,
                        now + in.readSInt64(),
                        readRef(in),
                        in.readUInt64(),
                        in.readUInt32(),
                        readAll(in, one -> GetOperation.parser().parseFrom(one.readByteBuffer())));
            case WRITTEN ->
                new Replica.Written(
                        in.readUInt64(),
                        readAll(in, one -> new Replica.Outcomes(one.readUInt64(), one.readUInt32(), readBytes(one))),
                        // Only slow writes have the duration of each stage.
                        in.isAtEnd()
                                ? null
                                : new Stages(in.readUInt64(), in.readUInt64(), in.readUInt64(), in.readUInt64()));
            case ORDERED -> new Replica.Ordered(in.readUInt64(), readRanges(in));
            case VALUES ->
                new Replica.ReadValues(
                        in.readUInt64(), in.readUInt64(), in.readBool(), readAll(in, one -> GetOutcome.parser()
                                .parseFrom(one.readByteBuffer())));
            case REFUSED -> new Replica.Refused(Reason.valueOf(in.readString()), in.readString(), readRanges(in));
            case UNKNOWN -> new Replica.OutcomesUnknown(in.readString(), readRanges(in));
            default -> throw new JournalFormatException("unknown kind of message: '" + manifest + "'");
        };
    }

    private static ReadLevel readLevel(CodedInputStream in) throws IOException {
        int kind = in.readUInt32();
        return switch (kind) {
            case STRONG -> ReadLevel.STRONG;
            case SESSION -> new ReadLevel.Session(in.readUInt64());
            case EVENTUAL -> new ReadLevel.Eventual(in.readUInt64());
            default -> throw new JournalFormatException("unknown read level: " + kind);
        };
    }

    private static List<byte[]> readBytes(CodedInputStream in) throws IOException {
        return readAll(in, CodedInputStream::readByteArray);
    }

    private static List<Replica.Range> readRanges(CodedInputStream in) throws IOException {
        return readAll(in, one -> new Replica.Range(one.readUInt64(), one.readUInt32(), one.readUInt32()));
    }

    private interface Reader<T> {
        T read(CodedInputStream in) throws IOException;
    }

    private static <T> List<T> readAll(CodedInputStream in, Reader<T> reader) throws IOException {
        int count = in.readUInt32();
        var all = new ArrayList<T>();
        for (int i = 0; i < count; i++) {
            all.add(reader.read(in));
        }
        return all;
    }

    private ActorRef<Replica.Answer> readRef(CodedInputStream in) throws IOException {
        return refs().resolveActorRef(in.readString());
    }

    /** Resolved at the first use, because it does not exist while the actor system creates its serializers. */
    private ActorRefResolver refs() {
        if (refs == null) {
            refs = ActorRefResolver.get(Adapter.toTyped(system));
        }
        return refs;
    }
}
