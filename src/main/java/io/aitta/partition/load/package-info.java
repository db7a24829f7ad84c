/**
 * Replaces a whole table by building its next generation beside it. A restore, an import into an empty table and a merge are all
 * such <em>loads</em>. Start at {@link io.aitta.partition.load.TableLoads}, which a command drives through {@code TableLoader}.
 *
 * <pre>{@code
 * begin -> append sorted runs -> compare digests -> seal the old generation -> open the new one -> switch -> drop the old one
 * }</pre>
 *
 * <ul>
 *   <li><b>A run is an ordinary log entry</b>, so durability, failover and learners need no protocol of their own. Its rows are not
 *       evaluated, cached or shown to watchers. Replicas ingest them as files ({@code LoadedRows}).
 *   <li><b>The new generation is hidden.</b> It is in the topology ({@code LoadInfo}), but no route leads to it.
 *   <li><b>Versions and time never go back.</b> The new generation begins in a later recovery epoch, and is opened with the time of
 *       the seals, unless that time is wrong. It rejects older write sessions, so a retry cannot repeat a write of the old generation.
 *   <li><b>A load judges no expiry.</b> It carries every key with its expiry time, and the partition expires it after the switch.
 *   <li><b>A seal is an entry in each log of the old generation</b> ({@code PartitionLoad}), so it also stops the clients of a node
 *       with an old topology. A merge seals against writes before it copies. Every load ends strong reads before its switch.
 *   <li><b>For a client, the switch is only a pause.</b> Whatever a seal rejects has had no effect, so the ports repeat it in the new
 *       generation ({@code Routing.isPausedBySwitch}). The seal also ends the blocked commands, which the Redis port then repeats.
 *   <li><b>Only the switch destroys anything</b>, and it is one change of the topology ({@code LoadRules}). A cancellation is another,
 *       and needs no entry: a node ignores the seals that its topology has withdrawn.
 *   <li><b>No pause depends on the command.</b> The orchestrator aborts a switch that takes too long, and cancels a load whose
 *       command is silent ({@code LoadSupervisor}, {@code LoadHeartbeats}).
 * </ul>
 *
 * <p>All state is in the topology and in the logs, so any node can continue a load for any command.
 */
package io.aitta.partition.load;
