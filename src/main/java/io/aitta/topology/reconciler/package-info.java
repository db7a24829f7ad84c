/**
 * Executes moves and primary transfers. Start at {@link io.aitta.topology.reconciler.Reconciler}, which turns the
 * reports of replica groups into commands for their primaries and for the topology.
 * {@link io.aitta.topology.reconciler.MoveSteps} has the steps of a move.
 */
package io.aitta.topology.reconciler;
