package io.aitta.storage.journal;

import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnsafeByteOperations;
import com.google.protobuf.WireFormat;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.Appended;
import io.aitta.proto.record.v1.BallotCast;
import io.aitta.proto.record.v1.BinlogRecord;
import io.aitta.proto.record.v1.CheckpointTaken;
import io.aitta.proto.record.v1.DurableState;
import io.aitta.proto.record.v1.GroupBootstrapped;
import io.aitta.proto.record.v1.HistoryTrimmed;
import io.aitta.proto.record.v1.LogEntry;
import io.aitta.proto.record.v1.Membership;
import io.aitta.proto.record.v1.MembershipAt;
import io.aitta.proto.record.v1.SnapshotInstalled;
import io.aitta.proto.record.v1.TermRun;
import io.aitta.proto.record.v1.VoteLost;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PersistentState;
import io.aitta.raft.RaftLog;
import io.aitta.raft.Term;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.zip.CRC32C;

/**
 * Encodes and decodes binlog events and checkpoints ({@code aitta.record.v1}). The data of log entries is treated as
 * opaque bytes. Stateless.
 */
public final class BinlogCodec {
    /** The version of {@code BinlogRecord} and {@code DurableState}. A reader rejects other versions. */
    static final int RECORD_VERSION = 1;

    /** The size of the checksum field: a tag of one byte and the checksum. */
    private static final int CHECKSUM_BYTES = 1 + Integer.BYTES;

    private static final byte CHECKSUM_TAG = (BinlogRecord.CHECKSUM_FIELD_NUMBER << 3) | WireFormat.WIRETYPE_FIXED32;

    private BinlogCodec() {}

    public static byte[] encode(BinlogEvent event) {
        var record = BinlogRecord.newBuilder().setRecordVersion(RECORD_VERSION);
        switch (event) {
            case BinlogEvent.Bootstrapped bootstrapped ->
                record.setBootstrapped(GroupBootstrapped.newBuilder().setMembership(encode(bootstrapped.membership())));
            case BinlogEvent.BallotCast ballot ->
                record.setBallotCast(BallotCast.newBuilder()
                        .setTerm(ballot.term().value())
                        .setVotedFor(ballot.votedFor().map(NodeId::value).orElse(""))
                        .setLeaseNanos(ballot.leaseNanos()));
            case BinlogEvent.VoteLost lost -> record.setVoteLost(encode(lost));
            case BinlogEvent.Appended appended ->
                record.setAppended(Appended.newBuilder().addAllEntries(encode(appended.entries())));
            case BinlogEvent.CheckpointTaken taken ->
                record.setCheckpointTaken(CheckpointTaken.newBuilder()
                        .setIndex(taken.index().value())
                        .setTerm(taken.term().value())
                        .setKeepFrom(taken.keepFrom().value()));
            case BinlogEvent.SnapshotInstalled installed ->
                record.setSnapshotInstalled(SnapshotInstalled.newBuilder()
                        .setIndex(installed.index().value())
                        .setTerm(installed.term().value())
                        .setMembership(encode(installed.membership())));
            case BinlogEvent.HistoryFetched fetched ->
                record.setHistoryFetched(Appended.newBuilder().addAllEntries(encode(fetched.entries())));
            case BinlogEvent.HistoryTrimmed trimmed ->
                record.setHistoryTrimmed(HistoryTrimmed.newBuilder()
                        .setToIndex(trimmed.to().value())
                        .setNowMillis(trimmed.nowMillis()));
        }
        return withChecksum(record.build());
    }

    /**
     * Serializes a record with its checksum as the first field, so that the checksum can be found even if the other
     * fields are corrupt.
     */
    private static byte[] withChecksum(BinlogRecord record) {
        int size = record.getSerializedSize();
        var bytes = new byte[CHECKSUM_BYTES + size];
        try {
            record.writeTo(CodedOutputStream.newInstance(bytes, CHECKSUM_BYTES, size));
            CodedOutputStream.newInstance(bytes, 0, CHECKSUM_BYTES)
                    .writeFixed32(BinlogRecord.CHECKSUM_FIELD_NUMBER, checksum(bytes));
        } catch (IOException e) {
            throw new UncheckedIOException("the computed size of a record is too small", e);
        }
        return bytes;
    }

    private static int checksum(byte[] bytes) {
        var crc = new CRC32C();
        crc.update(bytes, CHECKSUM_BYTES, bytes.length - CHECKSUM_BYTES);
        return (int) crc.getValue();
    }

    private static void checkChecksum(byte[] bytes) {
        if (bytes.length < CHECKSUM_BYTES
                || bytes[0] != CHECKSUM_TAG
                || ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).getInt(1) != checksum(bytes)) {
            throw JournalFormatException.corrupt(
                    "binlog record of " + bytes.length + " bytes does not have the checksum with which it was written");
        }
    }

    /** @throws JournalFormatException if the bytes are corrupt, or are not an event of a known version */
    public static BinlogEvent decodeEvent(byte[] bytes) {
        try {
            checkChecksum(bytes);
            var record = BinlogRecord.parseFrom(bytes);
            checkVersion(record.getRecordVersion(), "binlog record");
            return switch (record.getEventCase()) {
                case BOOTSTRAPPED ->
                    new BinlogEvent.Bootstrapped(decode(record.getBootstrapped().getMembership()));
                case BALLOT_CAST ->
                    new BinlogEvent.BallotCast(
                            new Term(record.getBallotCast().getTerm()),
                            node(record.getBallotCast().getVotedFor()),
                            record.getBallotCast().getLeaseNanos());
                case VOTE_LOST -> decode(record.getVoteLost());
                case APPENDED ->
                    new BinlogEvent.Appended(decode(record.getAppended().getEntriesList()));
                case CHECKPOINT_TAKEN ->
                    new BinlogEvent.CheckpointTaken(
                            new LogIndex(record.getCheckpointTaken().getIndex()),
                            new Term(record.getCheckpointTaken().getTerm()),
                            new LogIndex(record.getCheckpointTaken().getKeepFrom()));
                case SNAPSHOT_INSTALLED ->
                    new BinlogEvent.SnapshotInstalled(
                            new LogIndex(record.getSnapshotInstalled().getIndex()),
                            new Term(record.getSnapshotInstalled().getTerm()),
                            decode(record.getSnapshotInstalled().getMembership()));
                case HISTORY_FETCHED ->
                    new BinlogEvent.HistoryFetched(
                            decode(record.getHistoryFetched().getEntriesList()));
                case HISTORY_TRIMMED ->
                    new BinlogEvent.HistoryTrimmed(
                            new LogIndex(record.getHistoryTrimmed().getToIndex()),
                            record.getHistoryTrimmed().getNowMillis());
                case EVENT_NOT_SET -> throw new JournalFormatException("binlog record without an event");
            };
        } catch (InvalidProtocolBufferException e) {
            throw JournalFormatException.corrupt(
                    "binlog record of " + bytes.length + " bytes does not decode: " + e.getMessage());
        }
    }

    public static byte[] encode(BinlogState state) {
        var durable = state.durable();
        var log = durable.log();
        var record = DurableState.newBuilder()
                .setRecordVersion(RECORD_VERSION)
                .setTerm(durable.term().value())
                .setVotedFor(durable.votedFor().map(NodeId::value).orElse(""))
                .setBaseIndex(log.base().value())
                .setBaseTerm(log.baseTerm().value())
                .setBaseMembership(encode(log.baseMembership()))
                .setCheckpointIndex(durable.checkpoint().value())
                .setSequenceNumber(state.sequenceNumber())
                .setLeaseNanos(durable.ballot().leaseNanos());
        durable.voteLost().ifPresent(lost -> record.setVoteLost(encode(lost)));
        for (var run : log.runs()) {
            record.addRuns(TermRun.newBuilder()
                    .setFirstIndex(run.first().value())
                    .setLastIndex(run.last().value())
                    .setTerm(run.term().value())
                    .setBytes(run.bytes()));
        }
        log.memberships()
                .forEach((index, membership) -> record.addMemberships(
                        MembershipAt.newBuilder().setIndex(index.value()).setMembership(encode(membership))));
        state.history().save(record);
        return record.build().toByteArray();
    }

    /** @throws JournalFormatException if the bytes are not a state of a known version */
    public static BinlogState decodeState(byte[] bytes) {
        try {
            var record = DurableState.parseFrom(bytes);
            checkVersion(record.getRecordVersion(), "checkpointed state");
            var runs = new ArrayList<RaftLog.Run>();
            for (var run : record.getRunsList()) {
                runs.add(new RaftLog.Run(
                        new LogIndex(run.getFirstIndex()),
                        new LogIndex(run.getLastIndex()),
                        new Term(run.getTerm()),
                        run.getBytes()));
            }
            var memberships = new TreeMap<LogIndex, io.aitta.raft.Membership>();
            for (var change : record.getMembershipsList()) {
                memberships.put(new LogIndex(change.getIndex()), decode(change.getMembership()));
            }
            var durable = PersistentState.restored(
                    new BinlogEvent.BallotCast(
                            new Term(record.getTerm()), node(record.getVotedFor()), record.getLeaseNanos()),
                    record.hasVoteLost() ? Optional.of(decode(record.getVoteLost())) : Optional.empty(),
                    new LogIndex(record.getCheckpointIndex()),
                    new LogIndex(record.getBaseIndex()),
                    new Term(record.getBaseTerm()),
                    decode(record.getBaseMembership()),
                    runs,
                    memberships);
            return new BinlogState(durable, History.restored(record), record.getSequenceNumber());
        } catch (InvalidProtocolBufferException e) {
            throw JournalFormatException.corrupt(
                    "checkpointed state of " + bytes.length + " bytes does not decode: " + e.getMessage());
        }
    }

    public static Membership encode(io.aitta.raft.Membership membership) {
        var record = Membership.newBuilder();
        membership.voters().forEach(node -> record.addVoters(node.value()));
        membership.learners().forEach(node -> record.addLearners(node.value()));
        return record.build();
    }

    public static io.aitta.raft.Membership decode(Membership record) {
        return new io.aitta.raft.Membership(
                record.getVotersList().stream().map(NodeId::new).toList(),
                record.getLearnersList().stream().map(NodeId::new).toList());
    }

    public static List<LogEntry> encode(List<Entry> entries) {
        var records = new ArrayList<LogEntry>(entries.size());
        for (var entry : entries) {
            var record = LogEntry.newBuilder()
                    .setIndex(entry.index().value())
                    .setTerm(entry.term().value());
            if (entry.command() instanceof Command.Data data) {
                record.setData(UnsafeByteOperations.unsafeWrap(data.batch()));
            } else if (entry.command() instanceof Command.ChangeMembership change) {
                record.setMembership(encode(change.membership()));
            } else {
                Invariant.checkKind(entry.command(), entry.command() instanceof Command.Noop);
                record.setNoop(true);
            }
            records.add(record.build());
        }
        return records;
    }

    /** @throws JournalFormatException if an entry contains an unknown command */
    public static List<Entry> decode(List<LogEntry> records) {
        var entries = new ArrayList<Entry>(records.size());
        for (var record : records) {
            Command command = switch (record.getCommandCase()) {
                case DATA -> new Command.Data(record.getData().toByteArray());
                case MEMBERSHIP -> new Command.ChangeMembership(decode(record.getMembership()));
                case NOOP -> Command.NOOP;
                case COMMAND_NOT_SET ->
                    throw new JournalFormatException("log entry " + record.getIndex() + " holds an unknown command");
            };
            entries.add(new Entry(new LogIndex(record.getIndex()), new Term(record.getTerm()), command));
        }
        return entries;
    }

    private static VoteLost encode(BinlogEvent.VoteLost lost) {
        return VoteLost.newBuilder()
                .setPrimary(lost.primary().value())
                .setTerm(lost.term().value())
                .setAcknowledged(lost.acknowledged().value())
                .setHasSnapshot(lost.hasSnapshot())
                .build();
    }

    private static BinlogEvent.VoteLost decode(VoteLost record) {
        return new BinlogEvent.VoteLost(
                new NodeId(record.getPrimary()),
                new Term(record.getTerm()),
                new LogIndex(record.getAcknowledged()),
                record.getHasSnapshot());
    }

    private static void checkVersion(int version, String what) {
        if (version != RECORD_VERSION) {
            throw new JournalFormatException(
                    what + " of version " + version + ", this release reads version " + RECORD_VERSION);
        }
    }

    private static Optional<NodeId> node(String value) {
        return value.isEmpty() ? Optional.empty() : Optional.of(new NodeId(value));
    }
}
