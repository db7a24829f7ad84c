package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.record.v1.PinOperation;
import io.aitta.proto.record.v1.PinnedParts;
import io.aitta.proto.v1.TurnNumber;
import java.util.List;
import java.util.Optional;
import java.util.function.IntFunction;

/**
 * The operations that take and close a snapshot of a table. A {@link Pin} in a log entry makes each replica keep its state after
 * that entry, under the pin's name.
 *
 * <p>If one partition has all slots of the snapshot, its primary logs the pin as soon as none of their keys is locked. Otherwise
 * the coordinator locks all partitions, and each logs the pin with its lock. No partition changes until the turn has ended, so
 * these states were current together, and have all or nothing of each transaction.
 */
public final class Pins {
    private Pins() {}

    /** @param pin has a random name and a lifetime. With a timeout, the snapshot must be {@linkplain #renew renewed} */
    public static byte[] take(Pin.Builder pin, SlotRange slots) {
        return take(pin, slots, List.of());
    }

    /** @param closes from {@link #closing} or {@link #closingAll}. Each partition that logs the pin logs them first */
    public static byte[] take(Pin.Builder pin, SlotRange slots, List<Pin> closes) {
        return encode(PinOperation.newBuilder()
                .setPin(pin)
                .setSlots(SlotRanges.encode(slots))
                .addAllCloses(closes));
    }

    /** For each partition of the snapshot. It extends no lifetime, and brings back no state that is gone. */
    public static byte[] renew(ByteString name, int timeoutMillis) {
        return encode(
                PinOperation.newBuilder().setPin(Pin.newBuilder().setName(name).setTimeoutMillis(timeoutMillis)));
    }

    /** For each partition of the snapshot. It is safe to apply twice. */
    public static byte[] close(ByteString name) {
        return close(closing(name));
    }

    /** @param closing from {@link #closing} or {@link #closingAll} */
    public static byte[] close(Pin closing) {
        return encode(PinOperation.newBuilder().setPin(closing));
    }

    /**
     * Undoes a {@link #take} whose outcome is unknown, under whichever name a turn has run it. Send it as that operation was sent,
     * so that it cannot overtake it.
     */
    public static byte[] undo(ByteString name, SlotRange slots) {
        return encode(PinOperation.newBuilder().setPin(closingAll(name)).setSlots(SlotRanges.encode(slots)));
    }

    /** The pin that closes a snapshot. */
    public static Pin closing(ByteString name) {
        return Pin.newBuilder().setName(name).build();
    }

    /** The pin that closes all snapshots whose names begin with the prefix. */
    public static Pin closingAll(ByteString prefix) {
        return Pin.newBuilder().setName(prefix).setClosedPrefix(prefix).build();
    }

    /** Whether a pin takes a snapshot, instead of renewing or closing one. */
    public static boolean opens(Pin pin) {
        return pin.getLifetimeMillis() != 0;
    }

    private static byte[] encode(PinOperation.Builder pin) {
        return Operations.encode(Operation.newBuilder().setPin(pin), null);
    }

    /**
     * The operation as one turn runs it. A turn that is not committed may leave pins in some partitions. The next attempt must
     * have another name, or it would mix these states with later ones.
     */
    public static Operation inTurn(Operation operation, TurnNumber turn) {
        var renamed = operation.toBuilder();
        var pin = renamed.getPinBuilder().getPinBuilder();
        pin.setName(pin.getName().concat(turn.toByteString()));
        return renamed.build();
    }

    /**
     * Adds a pin to an entry, unless the partition has no room for its snapshot.
     *
     * @param limit see {@link EvaluatorSettings#pinRejection}
     * @return why the pin was not added
     */
    static Optional<String> log(Pin pin, Effects.Builder entry, IntFunction<Optional<String>> limit) {
        Optional<String> rejection = opens(pin) ? limit.apply(1 + openedBy(entry)) : Optional.empty();
        if (rejection.isEmpty()) {
            entry.addPins(pin);
        }
        return rejection;
    }

    /** By how much an entry changes the number of snapshots, if each of its closes finds one. */
    private static int openedBy(Effects.Builder entry) {
        int opened = 0;
        for (int i = 0; i < entry.getPinsCount(); i++) {
            var pin = entry.getPins(i);
            opened += opens(pin) ? 1 : pin.getTimeoutMillis() == 0 ? -1 : 0;
        }
        return opened;
    }

    /** The caller logs the pin. */
    static void run(PinOperation operation, WriteView keys, Outcome.Builder outcome) {
        if (operation.hasSlots()) {
            var slots = SlotRanges.decode(operation.getSlots());
            WrongPartition.check(slots, keys.slots());
            // The coordinator may have acknowledged a write of a locked key.
            if (keys.rows().locked().containsAny(key -> slots.contains(KeySlots.slotOf(key)))) {
                throw new KeyLocked();
            }
        }
        outcome.setPinned(operation.getPin().getName());
        if (opens(operation.getPin())) {
            outcome.setParts(PinnedParts.newBuilder()
                    .addSlots(SlotRanges.encode(keys.slots()))
                    .setTimeMillis(keys.clockMillis()));
        }
    }
}
