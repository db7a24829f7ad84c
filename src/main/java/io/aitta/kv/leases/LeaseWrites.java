package io.aitta.kv.leases;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.leases.LeaseTimers.Name;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.LeaseOperation;
import io.aitta.proto.record.v1.LeaseOutcome;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.record.v1.Tenure.State;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * Runs a {@link LeaseOperation}. A lease whose keys are few and in its own partition ends in one operation. Any other is first closed, so
 * that it takes no further key. One operation, usually of the table's coordinator, then deletes all its keys and its row. If that does not
 * follow, the timer of the closed row makes the primary's node send it.
 *
 * @param onCommit runs an action if the operation is not rolled back. The timers must follow only the rows that are kept
 */
public record LeaseWrites(KeySpace keys, LeaseTimers timers, Consumer<Runnable> onCommit) {
    /** A lease with more members is closed first, so that its deletion declares its keys, and can be divided. */
    private static final int MAX_KEYS_AT_ONCE = 1_000;

    private static final LeaseOutcome NOTHING_LEFT = LeaseOutcome.getDefaultInstance();

    /** The keys that an operation declares. */
    public static List<ByteString> keysOf(LeaseOperation operation) {
        var all = new ArrayList<>(List.of(LeaseKeys.of(operation.getId())));
        all.addAll(operation.getDelete().getKeysList());
        return all;
    }

    public LeaseOutcome run(LeaseOperation operation) throws Rejected {
        String id = operation.getId();
        var name = Name.ofLease(id);
        if (operation.hasGrant() || operation.hasCreate()) {
            return create(operation, name);
        } else if (operation.hasDelete()) {
            return delete(new LeaseMembers(keys, id), name, operation.getDelete());
        }
        LeaseMembers lease = LeaseMembers.find(keys, id).orElse(null);
        if (lease == null) {
            onCommit.accept(() -> timers.stop(name));
            return outcome(LeaseTimers.tenure(State.GONE));
        } else if (operation.hasUser() && !lease.isOf(operation.getUser())) {
            return outcome(LeaseTimers.tenure(State.FOREIGN));
        }
        return switch (operation.getStepCase()) {
            case RENEW -> outcome(renew(lease, name));
            case END -> end(lease, name, operation);

            case ADOPT -> adopt(lease);
            case CLOSE -> close(lease, name, lease.keys());
            case GRANT, CREATE, DELETE, STEP_NOT_SET -> throw new AssertionError(operation.getStepCase());
        };
    }

    private static LeaseOutcome outcome(Tenure tenure) {
        return LeaseOutcome.newBuilder().setTenure(tenure).build();
    }

    private LeaseOutcome create(LeaseOperation operation, Name name) throws Rejected {
        String id = operation.getId();
        var outcome = LeaseOutcome.newBuilder();
        if (keys.get(name.row()).isEmpty()) {
            var terms = operation.getGrant().toBuilder();
            if (operation.hasGrant()) {
                timers.admit(ErrorReason.LEASE_LIMIT);
                terms.setSinceMillis(keys.clockMillis());
            } else {
                terms.setLeaseMillis(LeaseIds.millisOfOld(id));
            }
            var stored = terms.build();
            new LeaseMembers(keys, id).save(stored);
            onCommit.accept(() -> timers.startLease(id, stored));
            outcome.setGranted(id);
        }
        return outcome.setVersion(keys.versionOf(name.row())).build();
    }

    private LeaseOutcome adopt(LeaseMembers lease) {
        if (lease.isOpen()) {
            lease.save(lease.terms());
        }
        return NOTHING_LEFT;
    }

    private Tenure renew(LeaseMembers lease, Name name) {
        Tenure tenure = timers.renewByWrite(name, LeaseTimers.userOf(lease.terms()));
        if (tenure.getState() == State.HELD) {
            if (timers.isValid(lease.terms().getAge())) {
                lease.save(lease.terms().toBuilder().clearAge().build());
            }
            long revision = keys.hasWritten() ? keys.version() : keys.revision();
            onCommit.accept(() -> timers.markAgeless(name, revision));
        }
        return tenure;
    }

    private LeaseOutcome end(LeaseMembers lease, Name name, LeaseOperation operation) {
        // A trial has no timers, and should find the rows that the end needs.
        boolean ends = !lease.isOpen()
                || keys.isTrial()
                || switch (operation.getEnd()) {
                    case REVOKED -> true;
                    case IF_OVER -> timers.isOver(name);
                    case IF_FRESH -> timers.endIfFresh(name);
                    case UNRECOGNIZED -> false;
                };
        if (!ends) {
            timers.takeAge(name, keys.version())
                    .ifPresent(age ->
                            lease.save(lease.terms().toBuilder().setAge(age).build()));
            return NOTHING_LEFT;
        }
        List<ByteString> members = lease.keys();
        if (operation.getOnlyCloses()
                || members.size() > MAX_KEYS_AT_ONCE
                || !members.stream().allMatch(key -> keys.slots().contains(KeyHash.slotOf(key.toByteArray())))) {
            return close(lease, name, members);
        }
        lease.deleteKeys(members);
        deleteRow(lease, name);
        return NOTHING_LEFT;
    }

    private LeaseOutcome close(LeaseMembers lease, Name name, List<ByteString> members) {
        lease.close();
        onCommit.accept(() -> timers.markClosed(name));
        return LeaseOutcome.newBuilder()
                .setVersion(keys.versionOf(name.row()))
                .addAllKeys(members)
                .build();
    }

    private LeaseOutcome delete(LeaseMembers lease, Name name, LeaseOperation.Deletion deletion) {
        if (keys.versionOf(name.row()) == deletion.getVersion()) {
            lease.deleteKeys(deletion.getKeysList());
            if (deletion.getIsLast()) {
                deleteRow(lease, name);
            }
        }
        return LeaseOutcome.newBuilder().setVersion(keys.versionOf(name.row())).build();
    }

    private void deleteRow(LeaseMembers lease, Name name) {
        lease.deleteRow();
        onCommit.accept(() -> timers.stop(name));
    }
}
