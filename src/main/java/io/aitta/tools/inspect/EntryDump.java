package io.aitta.tools.inspect;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.common.Invariant;
import io.aitta.kv.ByteText;
import io.aitta.kv.rows.RequestRows;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Locks;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/**
 * A log entry, or another row of a binlog, in human-readable form. Values are not shown, only their sizes.
 *
 * @param index the log index; 0 if the row does not concern an entry
 * @param kind noop, data, membership, bootstrap, ballot, vote lost, checkpoint, retention or snapshot
 * @param what one line for each change, or one line with the details
 */
public record EntryDump(String partition, long row, long index, long term, String kind, List<String> what) {
    static List<EntryDump> of(String partition, long row, BinlogEvent event) {
        if (event instanceof BinlogEvent.WithEntries appended) {
            return appended.entries().stream()
                    .map(entry -> of(partition, row, entry))
                    .toList();
        }
        if (event instanceof BinlogEvent.BallotCast ballot) {
            String vote = ballot.votedFor().map(node -> "voted for " + node).orElse("no vote");
            return one(partition, row, LogIndex.ZERO, ballot.term(), "ballot", vote);
        }
        if (event instanceof BinlogEvent.VoteLost lost) {
            String why = "the disk was reset to an older state: " + lost.primary() + " had acknowledgements up to "
                    + lost.acknowledged();
            return one(partition, row, LogIndex.ZERO, Term.ZERO, "vote lost", why);
        }
        if (event instanceof BinlogEvent.Bootstrapped bootstrapped) {
            return one(partition, row, LogIndex.ZERO, Term.ZERO, "bootstrap", bootstrapped.membership());
        }
        if (event instanceof BinlogEvent.CheckpointTaken taken) {
            return one(
                    partition, row, taken.index(), taken.term(), "checkpoint", "kept from entry " + taken.keepFrom());
        }
        if (event instanceof BinlogEvent.HistoryTrimmed trimmed) {
            String what =
                    trimmed.to().equals(LogIndex.ZERO) ? "nothing removed" : "removed up to entry " + trimmed.to();
            return one(partition, row, LogIndex.ZERO, Term.ZERO, "retention", what);
        }
        var installed = (BinlogEvent.SnapshotInstalled) event;
        return one(partition, row, installed.index(), installed.term(), "snapshot", installed.membership());
    }

    private static List<EntryDump> one(
            String partition, long row, LogIndex index, Term term, String kind, Object what) {
        return List.of(new EntryDump(partition, row, index.value(), term.value(), kind, List.of(what.toString())));
    }

    private static EntryDump of(String partition, long row, Entry entry) {
        String kind = "noop";
        List<String> what = List.of();
        if (entry.command() instanceof Command.Data data) {
            kind = "data";
            what = describe(BinlogInspection.effects(entry, data));
        } else if (entry.command() instanceof Command.ChangeMembership change) {
            kind = "membership";
            what = List.of(change.membership().toString());
        } else {
            Invariant.checkKind(entry.command(), entry.command() instanceof Command.Noop);
        }
        return new EntryDump(partition, row, entry.index().value(), entry.term().value(), kind, what);
    }

    private static List<String> describe(Effects effects) {
        var lines = new ArrayList<String>();
        effects.getChangesList().forEach(change -> lines.add(describe(change)));
        effects.getMarkersList().forEach(name -> lines.add("marker " + quoted(name)));
        if (effects.hasAppliedWrites()) {
            var applied = effects.getAppliedWrites();
            lines.add(applied.getChanges() + " of these changes are the write set of " + describe(applied.getTurn()));
        }
        if (effects.hasLocks()) {
            lines.add(describe(effects.getLocks()));
        }
        return lines.isEmpty() ? List.of("no changes") : lines;
    }

    private static String describe(Locks locks) {
        String keys = locks.getKeysList().stream().map(EntryDump::quoted).collect(Collectors.joining(", "));
        return "lock " + (locks.getAll() ? "all keys" : keys.isEmpty() ? "nothing" : keys) + " for "
                + describe(locks.getTurn());
    }

    private static String describe(TurnNumber turn) {
        return "turn " + turn.getTerm() + "." + turn.getCounter();
    }

    private static String describe(Change change) {
        String key = quoted(change.getKey());
        if (change.getIsSuperseded()) {
            return "notify of a superseded change of " + key;
        }
        return switch (change.getKind()) {
            case SET -> "set " + key + " to " + change.getValue().size() + " bytes";
            case DELETE -> "delete " + key;
            case EXPIRED -> "delete " + key + ", which has expired";
            case EXPIRY_CHANGED ->
                change.getExpiresAtMillis() == 0
                        ? "persist " + key
                        : "expire " + key + " at " + Instant.ofEpochMilli(change.getExpiresAtMillis());
            case RANGE_DELETED -> "delete_range " + key + " to " + quoted(change.getTo());
            case FIELDS_CHANGED ->
                "change " + change.getFieldsCount() + " rows of the " + ValueTypes.name(change.getType()) + " " + key
                        + (change.getDeletedRangesCount() == 0 ? "" : ", and delete ranges of its rows")
                        + (change.getUnpackedFieldsCount() == 0
                                ? ""
                                : ", and unpack " + change.getUnpackedFieldsCount() + " other rows");
            case KIND_UNSPECIFIED, UNRECOGNIZED -> describeHidden(change, key);
        };
    }

    /** Describes a change that watchers do not see. */
    private static String describeHidden(Change change, String key) {
        if (change.hasRequest()) {
            return "remember the outcome of a request id for " + key;
        } else if (change.hasRequestPeriod()) {
            return "the period of request ids is " + change.getRequestPeriod().getAgeMillis() + " ms old";
        } else if (RequestRows.forgets(change)) {
            return "forget old request ids";
        }
        return change.hasFollowing()
                ? "set the position in the import from Redis: "
                        + TextFormat.printer().shortDebugString(change.getFollowing())
                : "remove a stale expiry of " + key;
    }

    private static String quoted(ByteString key) {
        return "'" + ByteText.QUOTED.write(key) + "'";
    }
}
