package io.aitta.partition.transport;

import com.google.common.collect.Sets;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.health.Fault;
import io.aitta.platform.health.Heartbeat;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Append;
import io.aitta.proto.record.v1.AppendReply;
import io.aitta.proto.record.v1.PeerBatchRecord;
import io.aitta.proto.record.v1.PeerEnvelope;
import io.aitta.proto.record.v1.PeerHeartbeat;
import io.aitta.proto.record.v1.PreVote;
import io.aitta.proto.record.v1.PreVoteReply;
import io.aitta.proto.record.v1.RequestVote;
import io.aitta.proto.record.v1.Resigned;
import io.aitta.proto.record.v1.SnapshotOffer;
import io.aitta.proto.record.v1.TransferNow;
import io.aitta.proto.record.v1.VoteReply;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.ReadProbe;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.JournalFormatException;
import io.aitta.storage.rocksdb.DiskSpace;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The encoding of messages between replicas ({@code aitta.record.v1.PeerBatchRecord}). Stateless. */
public final class PeerCodec {
    /** Bounds what the deltas of a faulty peer can accumulate. It is far above the size of any cluster. */
    private static final int MAX_REACHABLE = 1 << 15;

    static final int RECORD_VERSION = 1;

    private PeerCodec() {}

    /** The bytes for {@link #decode}. */
    public static byte[] encode(MessageBatch batch) {
        return record(batch).toByteArray();
    }

    /** Converts a batch to its protobuf message. The data of the log entries is shared, not copied. */
    static PeerBatchRecord record(MessageBatch batch) {
        var record = PeerBatchRecord.newBuilder()
                .setRecordVersion(RECORD_VERSION)
                .setFromNode(batch.from().value())
                .setToNode(batch.to().value())
                .setSentMillis(batch.clocks().wallMillis())
                .setConfirmedMillis(batch.clocks().confirmedMillis())
                .setSentNanos(batch.sentNanos())
                .setEchoNanos(batch.echoNanos())
                .setSpace(PeerBatchRecord.DiskSpace.valueOf(batch.space().name()));
        for (var next : batch.envelopes()) {
            record.addEnvelopes(PeerEnvelope.newBuilder()
                    .setTable(next.partition().table())
                    .setTableEpoch(next.partition().tableEpoch())
                    .setPartition(next.partition().partition())
                    .setMessage(encode(next.message())));
        }
        switch (batch.probe()) {
            case null -> {}
            case ReadProbe.Request request -> record.setProbeRequest(ProbeCodec.encode(request));
            case ReadProbe.Response response -> record.setProbeResponse(ProbeCodec.encode(response));
        }
        return record.build();
    }

    /** @throws JournalFormatException if the bytes are not a batch of a known version */
    public static MessageBatch decode(byte[] bytes) {
        try {
            return decode(PeerBatchRecord.parseFrom(bytes));
        } catch (InvalidProtocolBufferException e) {
            throw new JournalFormatException(
                    "message batch of " + bytes.length + " bytes does not decode: " + e.getMessage());
        }
    }

    static MessageBatch decode(PeerBatchRecord record) {
        if (record.getRecordVersion() != RECORD_VERSION) {
            throw new JournalFormatException("message batch of version " + record.getRecordVersion()
                    + ", this release reads version " + RECORD_VERSION);
        }
        var envelopes = new ArrayList<MessageBatch.Envelope>(record.getEnvelopesCount());
        for (var envelope : record.getEnvelopesList()) {
            envelopes.add(new MessageBatch.Envelope(
                    new PartitionId(envelope.getTable(), envelope.getTableEpoch(), envelope.getPartition()),
                    decode(envelope.getMessage())));
        }
        return new MessageBatch(
                new NodeId(record.getFromNode()),
                new NodeId(record.getToNode()),
                new NodeClock.Reading(record.getSentMillis(), record.getConfirmedMillis()),
                record.getSentNanos(),
                record.getEchoNanos(),
                record.getSpace() == PeerBatchRecord.DiskSpace.UNRECOGNIZED
                        ? DiskSpace.ENOUGH
                        : DiskSpace.valueOf(record.getSpace().name()),
                envelopes,
                switch (record.getProbeCase()) {
                    case PROBE_REQUEST -> ProbeCodec.request(record.getProbeRequest());
                    case PROBE_RESPONSE -> ProbeCodec.response(record.getProbeResponse());
                    case PROBE_NOT_SET -> null;
                });
    }

    /** @param previous the previous heartbeat on the connection, to encode only the changes of its reachable nodes; or null */
    static byte[] encode(Heartbeat heartbeat, @Nullable Heartbeat previous) {
        var record = PeerHeartbeat.newBuilder()
                .setHearsYou(heartbeat.hearsYou())
                .setHasJoined(heartbeat.hasJoined())
                .setExcludesYou(heartbeat.excludesYou())
                .setFsyncMillis(heartbeat.fsyncMillis())
                .setIsStarved(heartbeat.isStarved())
                .setIsDelta(previous != null);
        Set<NodeId> before = previous == null ? Set.of() : previous.reachable();
        // While the sender's view does not change, both sets are the same object, so the comparison costs nothing.
        if (!before.equals(heartbeat.reachable())) {
            Sets.difference(heartbeat.reachable(), before).forEach(node -> record.addReachable(node.value()));
            Sets.difference(before, heartbeat.reachable()).forEach(node -> record.addNoLongerReachable(node.value()));
        }
        heartbeat.fault().ifPresent(fault -> {
            // On the wire, STOPPING and REPLICA_STUCK are REJOINING, with a field that tells them apart.
            boolean isStopping = fault.kind() == Fault.Kind.STOPPING;
            var kind = isStopping || !fault.stuck().isEmpty() ? Fault.Kind.REJOINING : fault.kind();
            record.setFaultKind(kind.name()).setFaultMessage(fault.message()).setIsStopping(isStopping);
            fault.stuck()
                    .forEach(stuck -> record.addStuckBuilder()
                            .setTable(stuck.partition().table())
                            .setTableEpoch(stuck.partition().tableEpoch())
                            .setPartition(stuck.partition().partition())
                            .setRequest(stuck.request()));
        });
        return record.build().toByteArray();
    }

    /**
     * @param previous the previous heartbeat on the connection; null if there is none
     * @throws IllegalArgumentException if a node id or the kind of fault is not valid, or a delta has no previous heartbeat
     */
    static Heartbeat decodeHeartbeat(byte[] bytes, @Nullable Heartbeat previous) throws InvalidProtocolBufferException {
        var record = PeerHeartbeat.parseFrom(bytes);
        return new Heartbeat(
                record.getHearsYou(),
                record.getHasJoined(),
                record.getExcludesYou(),
                reachableOf(record, previous),
                record.getFaultKind().isEmpty()
                        ? Optional.empty()
                        : Optional.of(new Fault(faultKindOf(record), record.getFaultMessage(), stuckOf(record))),
                record.getFsyncMillis(),
                record.getIsStarved());
    }

    private static Set<NodeId> reachableOf(PeerHeartbeat record, @Nullable Heartbeat previous) {
        Set<NodeId> before = Set.of();
        if (record.getIsDelta()) {
            if (previous == null) {
                throw new IllegalArgumentException("the first heartbeat of a connection must list all reachable nodes");
            }
            before = previous.reachable();
        }
        if (record.getReachableCount() == 0 && record.getNoLongerReachableCount() == 0) {
            return before;
        }
        var reachable = new HashSet<>(before);
        record.getReachableList().forEach(node -> reachable.add(new NodeId(node)));
        record.getNoLongerReachableList().forEach(node -> reachable.remove(new NodeId(node)));
        if (reachable.size() > MAX_REACHABLE) {
            throw new IllegalArgumentException("heartbeats report more than " + MAX_REACHABLE + " reachable nodes");
        }
        return Collections.unmodifiableSet(reachable);
    }

    private static List<Fault.StuckReplica> stuckOf(PeerHeartbeat record) {
        return record.getStuckList().stream()
                .map(stuck -> new Fault.StuckReplica(
                        new PartitionId(stuck.getTable(), stuck.getTableEpoch(), stuck.getPartition()),
                        stuck.getRequest()))
                .toList();
    }

    private static Fault.Kind faultKindOf(PeerHeartbeat record) {
        if (record.getStuckCount() > 0) {
            return Fault.Kind.REPLICA_STUCK;
        }
        return record.getIsStopping() ? Fault.Kind.STOPPING : Fault.Kind.valueOf(record.getFaultKind());
    }

    private static io.aitta.proto.record.v1.PeerMessage encode(PeerMessage message) {
        var record = io.aitta.proto.record.v1.PeerMessage.newBuilder()
                .setTerm(message.term().value());
        switch (message) {
            case PeerMessage.Append append ->
                record.setAppend(Append.newBuilder()
                        .setSentNanos(append.sentNanos())
                        .setLeaseNanos(append.leaseNanos())
                        .setAcknowledged(append.acknowledged().value())
                        .setPreviousIndex(append.previousIndex().value())
                        .setPreviousTerm(append.previousTerm().value())
                        .addAllEntries(BinlogCodec.encode(append.entries()))
                        .setCommitIndex(append.commitIndex().value()));
            case PeerMessage.AppendReply reply ->
                record.setAppendReply(AppendReply.newBuilder()
                        .setSentNanos(reply.sentNanos())
                        .setAccepted(reply.accepted())
                        .setIndex(reply.index().value())
                        .setSnapshotRequest(reply.snapshotRequest()));
            case PeerMessage.PreVote preVote ->
                record.setPreVote(PreVote.newBuilder()
                        .setLastIndex(preVote.lastIndex().value())
                        .setLastTerm(preVote.lastTerm().value()));
            case PeerMessage.PreVoteReply reply ->
                record.setPreVoteReply(PreVoteReply.newBuilder()
                        .setGranted(reply.granted())
                        .setCommittedTerm(reply.committedTerm().value())
                        .setCommitted(reply.committed().value()));
            case PeerMessage.RequestVote request ->
                record.setRequestVote(RequestVote.newBuilder()
                        .setLastIndex(request.lastIndex().value())
                        .setLastTerm(request.lastTerm().value())
                        .setTransfer(request.transfer()));
            case PeerMessage.VoteReply reply ->
                record.setVoteReply(VoteReply.newBuilder().setGranted(reply.granted()));
            case PeerMessage.SnapshotOffer offer ->
                record.setSnapshotOffer(SnapshotOffer.newBuilder()
                        .setSentNanos(offer.sentNanos())
                        .setLeaseNanos(offer.leaseNanos())
                        .setIndex(offer.index().value())
                        .setSnapshotRequest(offer.snapshotRequest()));
            case PeerMessage.TransferNow _ -> record.setTransferNow(TransferNow.getDefaultInstance());
            case PeerMessage.Resigned _ -> record.setResigned(Resigned.getDefaultInstance());
        }
        return record.build();
    }

    private static PeerMessage decode(io.aitta.proto.record.v1.PeerMessage record) {
        var term = new Term(record.getTerm());
        return switch (record.getKindCase()) {
            case APPEND -> {
                var append = record.getAppend();
                yield new PeerMessage.Append(
                        term,
                        append.getSentNanos(),
                        append.getLeaseNanos(),
                        new LogIndex(append.getAcknowledged()),
                        new LogIndex(append.getPreviousIndex()),
                        new Term(append.getPreviousTerm()),
                        BinlogCodec.decode(append.getEntriesList()),
                        new LogIndex(append.getCommitIndex()));
            }
            case APPEND_REPLY ->
                new PeerMessage.AppendReply(
                        term,
                        record.getAppendReply().getSentNanos(),
                        record.getAppendReply().getAccepted(),
                        new LogIndex(record.getAppendReply().getIndex()),
                        record.getAppendReply().getSnapshotRequest());
            case PRE_VOTE ->
                new PeerMessage.PreVote(
                        term,
                        new LogIndex(record.getPreVote().getLastIndex()),
                        new Term(record.getPreVote().getLastTerm()));
            case PRE_VOTE_REPLY ->
                new PeerMessage.PreVoteReply(
                        term,
                        record.getPreVoteReply().getGranted(),
                        new Term(record.getPreVoteReply().getCommittedTerm()),
                        new LogIndex(record.getPreVoteReply().getCommitted()));
            case REQUEST_VOTE ->
                new PeerMessage.RequestVote(
                        term,
                        new LogIndex(record.getRequestVote().getLastIndex()),
                        new Term(record.getRequestVote().getLastTerm()),
                        record.getRequestVote().getTransfer());
            case VOTE_REPLY ->
                new PeerMessage.VoteReply(term, record.getVoteReply().getGranted());
            case SNAPSHOT_OFFER ->
                new PeerMessage.SnapshotOffer(
                        term,
                        record.getSnapshotOffer().getSentNanos(),
                        record.getSnapshotOffer().getLeaseNanos(),
                        new LogIndex(record.getSnapshotOffer().getIndex()),
                        record.getSnapshotOffer().getSnapshotRequest());
            case TRANSFER_NOW -> new PeerMessage.TransferNow(term);
            case RESIGNED -> new PeerMessage.Resigned(term);
            case KIND_NOT_SET -> throw new JournalFormatException("peer message of an unknown kind");
        };
    }
}
