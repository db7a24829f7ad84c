package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import io.aitta.kv.rows.RowReader;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.cold.IoThreads;
import io.aitta.storage.rocksdb.DiskLatency;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/** Sets aside random requests of a {@link ShellWorld}. Their rows are really loaded, while other entries are applied. */
final class SimulatedColdReads extends ColdReads {

    private final ShellWorld world;
    private final Executor process;

    /** @param process runs work unless the process is paused or has ended */
    SimulatedColdReads(ShellWorld world, Executor process) {
        super(new DiskLatency(), 32);
        this.world = world;
        this.process = process;
    }

    /** The miss comes last, so that a write has the most to undo. A replica that may not serve a read reads no rows. */
    @Override
    public <T> T withoutWaiting(Supplier<T> work) {
        T result = work.get();
        if (!Optional.empty().equals(result) && world.random.nextInt(6) == 0) {
            throw new RowReader.NotCached();
        }
        return result;
    }

    @Override
    public Executor executor(IoThreads.Priority priority) {
        return work -> {
            long longest = world.isQuiet() || world.random.nextInt(50) > 0 ? 2 * MILLI : 300 * MILLI;
            world.time.after(world.random.nextLong(longest), () -> process.execute(work));
        };
    }
}
