package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.record.v1.WakeUp;
import java.util.ArrayList;
import java.util.List;

/** Encodes the operations with which a blocking command waits for keys of several partitions: see {@link WakeUps}. */
public final class StandIns {
    /**
     * What waits for one key of a blocking command.
     *
     * @param operation the serialized blocking command that is woken when the key has an element
     * @param used the serialized operation that reports the wake-up as used
     */
    public record StandIn(ByteString key, byte[] operation, byte[] used) {}

    private StandIns() {}

    /**
     * One stand-in for each key for which a command waits.
     *
     * @param command a serialized blocking command with valid arguments
     * @param id unique for this call
     */
    public static List<StandIn> of(byte[] command, ByteString id, CommandTable commands) {
        var request = OperationType.decode(command, commands).orElseThrow().getRedis();
        var blocking = commands.blocking(request.getCommands(0)).orElseThrow();
        var keys = blocking.keys();
        var standIns = new ArrayList<StandIn>();
        for (int i = 0; i < keys.size(); i++) {
            // XREAD may name a stream twice, with different ids.
            if (blocking.group().isEmpty() || keys.indexOf(keys.get(i)) == i) {
                var single = commands.standIn(request.getCommands(0), blocking, i);
                var wakeUp = WakeUp.newBuilder().setId(id).setKey(keys.get(i));
                var operation = Operation.newBuilder()
                        .setRedis(request.toBuilder().setCommands(0, single))
                        .setWakeUp(wakeUp);
                standIns.add(new StandIn(
                        keys.get(i),
                        Operations.encode(operation, null),
                        Operations.encode(Operation.newBuilder().setWakeUpUsed(wakeUp), null)));
            }
        }
        return standIns;
    }

    /** The command as a transaction that is tried once. Its outcome has what is needed to put popped elements back. */
    public static byte[] attemptOf(byte[] command) {
        return Operations.with(command, Operation.newBuilder().setWait(Wait.getDefaultInstance()));
    }
}
