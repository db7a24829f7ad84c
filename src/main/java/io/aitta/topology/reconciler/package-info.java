/**
 * Executes moves and primary transfers. Start at {@link io.aitta.topology.reconciler.Reconciler}, which turns the
 * reports of replica groups into commands for their primaries and for the topology.
 * {@link io.aitta.topology.reconciler.MoveSteps} has the steps of a move.
 *
 * <p>The topology is the desired state. {@code Reconciler} compares it with what the groups report, and each move
 * continues with the step that the group's membership shows to be next. No step is recorded, so any later orchestrator
 * can continue:
 *
 * <pre>{@code
 * add a learner -> snapshot -> catch up -> promote to voter -> transfer the primary, if it moves -> remove the old replica
 * }</pre>
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>When a partition splits, and whether it may: {@code SplitPolicy}, from what {@code UsageMeter} and
 *       {@code ReplicaCost} measure; {@code SplitRules}.
 *   <li>What the balancer remembers, and how long a partition rests: {@code CostHistory}.
 *   <li>When the replicas of a lost node are replaced: {@code NodeUptimes}.
 *   <li>When a move without progress ends: {@code StalledMoves}.
 *   <li>When a load's switch is aborted, or the load of a dead command is cancelled: {@code LoadSupervisor}.
 * </ul>
 */
package io.aitta.topology.reconciler;
