package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.reflect.Reflection;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.LoadedRun;
import io.aitta.proto.record.v1.OpenGeneration;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Seal;
import io.aitta.redis.DataCommands;
import java.util.List;
import org.junit.jupiter.api.Test;

class TrialsTest {
    /** A load's request is given a trial if it is waiting while the replica loads rows from the disk. */
    @Test
    void theTrialOfALoadsRequestReadsNothing() {
        var trials =
                new Trials(DataCommands.TABLE, ApplyStateRecord.getDefaultInstance(), EventOptions.NONE, 1, () -> 0);
        var rows = Reflection.newProxy(RowReader.class, (proxy, method, arguments) -> {
            throw new AssertionError("a row was read");
        });
        for (var operation : List.of(
                Operation.newBuilder().setSeal(Seal.newBuilder().setAllEpoch(1)),
                Operation.newBuilder().setRun(LoadedRun.getDefaultInstance()),
                Operation.newBuilder().setOpen(OpenGeneration.getDefaultInstance()))) {
            var trial = trials.ofWrite(operation.build().toByteArray(), Long.MAX_VALUE, WorkMemory.strict(0));
            assertThat(trial.run(rows, 1)).isEqualTo(Trial.End.INDEPENDENT);
        }
    }
}
