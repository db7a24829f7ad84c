package io.aitta.partition.replica.remote;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.NodeId;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.Selection.Mode;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.Requester;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanQuery.Keep;
import io.aitta.proto.record.v1.ReplicaRequest;
import io.aitta.proto.record.v1.ReplicaRequest.Read;
import io.aitta.proto.record.v1.ReplicaRequest.Write;
import io.aitta.raft.ReadConfirmations.Witness;
import io.aitta.raft.Term;
import java.util.List;
import java.util.Optional;

/** The encoding of requests to replicas. Decoding throws {@link IllegalArgumentException} for an unknown kind. */
public final class RequestCodec {
    private RequestCodec() {}

    /** Encodes a request. The caller must set the partition and the origin. */
    static ReplicaRequest.Builder encode(Replica.Request request, long nowNanos) {
        var encoded = ReplicaRequest.newBuilder()
                .setCorrelation(request.correlation())
                .setAgeNanos(nowNanos - request.sinceNanos())
                .setRemainingNanos(request.deadlineNanos() - nowNanos)
                .setHops(request.hops());
        if (request instanceof Replica.Read read) {
            return encoded.setRead(encode(read.query(), encode(read.level())));
        }
        var write = (Replica.Write) request;
        var operations = Write.newBuilder().setFast(write.fast()).addAllTags(write.tags());
        Optional.ofNullable(write.stamp()).ifPresent(operations::setStamp);
        write.operations().forEach(operation -> operations.addOperations(UnsafeByteOperations.unsafeWrap(operation)));
        write.deadlines().forEach(deadline -> operations.addExtraNanos(deadline - write.deadlineNanos()));
        return encoded.setWrite(operations);
    }

    static Replica.Request decode(ReplicaRequest request, NodeId sender, Requester origin, long nowNanos) {
        long since = nowNanos - request.getAgeNanos();
        long deadline = nowNanos + request.getRemainingNanos();
        if (!request.hasWrite()) {
            var read = request.getRead();
            var witness = read.getSenderTerm() == 0 ? null : new Witness(sender, new Term(read.getSenderTerm()));
            return new Replica.Read(
                    level(read),
                    since,
                    deadline,
                    origin,
                    request.getCorrelation(),
                    request.getHops(),
                    query(read),
                    witness);
        }
        var write = request.getWrite();
        var operations =
                write.getOperationsList().stream().map(ByteString::toByteArray).toList();
        return new Replica.Write(
                request.getCorrelation(),
                write.hasStamp() ? write.getStamp() : null,
                write.getFast(),
                since,
                deadline,
                origin,
                request.getHops(),
                operations,
                write.getTagsCount() == operations.size() ? List.copyOf(write.getTagsList()) : List.of(),
                write.getExtraNanosCount() == operations.size()
                        ? write.getExtraNanosList().stream()
                                .map(extra -> deadline + extra)
                                .toList()
                        : List.of());
    }

    private static Read.Builder encode(ReadLevel level) {
        var read = Read.newBuilder();
        switch (level) {
            case ReadLevel.Session session -> read.setSessionIndex(session.index());
            case ReadLevel.Eventual eventual -> read.setMaxStalenessMillis(eventual.maxStalenessMillis());
            case ReadLevel.Live live -> read.setLiveIndex(live.index());
            case ReadLevel.Strong strong -> {
                if (strong.trustsLease()) {
                    read.setLease(true);
                }
            }
            case ReadLevel.Pinned _ -> throw new IllegalArgumentException("a snapshot is sent as part of the query");
        }
        return read;
    }

    private static ReadLevel level(Read read) {
        return switch (read.getLevelCase()) {
            case SESSION_INDEX -> new ReadLevel.Session(read.getSessionIndex());
            case MAX_STALENESS_MILLIS -> new ReadLevel.Eventual(read.getMaxStalenessMillis());
            case LIVE_INDEX -> new ReadLevel.Live(read.getLiveIndex());
            case LEASE -> ReadLevel.LEASE;
            case LEVEL_NOT_SET -> ReadLevel.STRONG;
        };
    }

    private static Read.Builder encode(Query query, Read.Builder read) {
        return switch (query) {
            case Query.Keys keys -> read.setKeys(Read.Keys.newBuilder().addAllGets(keys.gets()));
            case ScanQuery scan -> read.setScan(encode(scan));
            case Query.Search search ->
                read.setSearch(Read.Search.newBuilder()
                        .addAllArguments(search.arguments())
                        .setResp3(search.isResp3())
                        .setMaxReplyBytes(search.maxReplyBytes())
                        .addAllReadable(
                                search.readable().isAll()
                                        ? List.of()
                                        : search.readable().list()));
            case Query.Run run -> read.setRun(run.request());
            case Query.Count count -> read.setCount(encode(count.selection()));
            case Query.Changes changes ->
                read.setChanges(Read.Changes.newBuilder()
                        .setAfter(changes.after())
                        .setSpan(encode(changes.span()))
                        .setMaxBytes(changes.maxBytes())
                        .setLongPoll(changes.longPoll()));
            case Query.Release release -> read.setRelease(release.snapshot());
            case Query.AtSnapshot at ->
                read.setAtSnapshot(Read.AtSnapshot.newBuilder()
                        .setName(at.name())
                        .setIndex(at.index())
                        .setTimeMillis(at.timeMillis())
                        .setRead(encode(at.query(), Read.newBuilder())));
        };
    }

    private static Query query(Read read) {
        var changes = read.getChanges();
        return switch (read.getQueryCase()) {
            case KEYS -> new Query.Keys(read.getKeys().getGetsList());
            case SCAN -> decode(read.getScan());
            case COUNT -> new Query.Count(decode(read.getCount()));
            case CHANGES ->
                new Query.Changes(
                        changes.getAfter(), decode(changes.getSpan()), changes.getMaxBytes(), changes.getLongPoll());
            case SEARCH ->
                new Query.Search(
                        read.getSearch().getArgumentsList(),
                        read.getSearch().getResp3(),
                        read.getSearch().getMaxReplyBytes(),
                        read.getSearch().getReadableCount() == 0
                                ? KeyPrefixes.ALL
                                : KeyPrefixes.of(read.getSearch().getReadableList()));
            case RUN -> new Query.Run(read.getRun());
            case RELEASE -> new Query.Release(read.getRelease());
            case AT_SNAPSHOT -> {
                var at = read.getAtSnapshot();
                yield new Query.AtSnapshot(at.getName(), at.getIndex(), at.getTimeMillis(), query(at.getRead()));
            }
            case QUERY_NOT_SET -> throw new IllegalArgumentException("a request of an unknown kind");
        };
    }

    private static Read.Scan.Builder encode(ScanQuery query) {
        var scan = Read.Scan.newBuilder()
                .setSelection(encode(query.selection()))
                .setMaxRows(query.maxRows())
                .setMaxBytes(query.maxBytes())
                .setKeysOnly(query.keysOnly())
                .setSnapshot(query.snapshot())
                .setRelaxed(query.relaxed())
                .setEverything(query.everything())
                .setIsNotKept(query.keep() == Keep.NEVER)
                .setIsNotKeptIfFull(query.keep() == Keep.UNLESS_FULL);
        Optional.ofNullable(query.tag()).ifPresent(scan::setTag);
        Optional.ofNullable(query.after()).ifPresent(scan::setAfter);
        return scan;
    }

    private static ScanQuery decode(Read.Scan scan) {
        return ScanQuery.of(
                        decode(scan.getSelection()),
                        scan.getEverything()
                                ? ScanQuery.Content.EVERYTHING
                                : scan.getKeysOnly() ? ScanQuery.Content.KEYS : ScanQuery.Content.VALUES,
                        scan.getMaxRows(),
                        scan.getMaxBytes())
                .withTag(scan.hasTag() ? scan.getTag() : null)
                .withAfter(scan.hasAfter() ? scan.getAfter() : null)
                .withSnapshot(scan.getSnapshot())
                .withRelaxed(scan.getRelaxed())
                .withKeep(
                        scan.getIsNotKept() ? Keep.NEVER : scan.getIsNotKeptIfFull() ? Keep.UNLESS_FULL : Keep.ALWAYS);
    }

    private static Read.Selection.Builder encode(Selection selection) {
        return Read.Selection.newBuilder()
                .setSpan(encode(selection.span()))
                .setSlots(SlotRanges.encode(selection.slots()))
                .setOrdered(selection.ordered())
                .setReverse(selection.reverse())
                .setFromRandomKey(selection.mode() == Mode.FROM_RANDOM_KEY)
                .setCounting(selection.mode() == Mode.COUNTING)
                .setLeases(selection.mode() == Mode.LEASES)
                .setSizesElements(selection.sizesElements());
    }

    private static Selection decode(Read.Selection selection) {
        return new Selection(decode(selection.getSpan()), SlotRanges.decode(selection.getSlots()), modeOf(selection));
    }

    private static Mode modeOf(Read.Selection selection) {
        if (selection.getOrdered()) {
            return selection.getReverse() ? Mode.DESCENDING : Mode.ASCENDING;
        } else if (selection.getFromRandomKey()) {
            return Mode.FROM_RANDOM_KEY;
        } else if (selection.getCounting()) {
            return Mode.COUNTING;
        } else if (selection.getLeases()) {
            return Mode.LEASES;
        }
        return selection.getSizesElements() ? Mode.SIZING_ELEMENTS : Mode.BY_BUCKET;
    }

    private static Read.Span.Builder encode(KeySpan span) {
        return Read.Span.newBuilder().setFrom(span.from()).setTo(span.to());
    }

    private static KeySpan decode(Read.Span span) {
        return new KeySpan(span.getFrom(), span.getTo());
    }
}
