/**
 * The control plane: it decides which node holds which replica, and drives the cluster toward that state.
 * {@code topology} is the model, {@code balancer} plans moves, {@code reconciler} executes them, and {@code membership}
 * forms the cluster. These four are pure; {@code singleton} runs them on Pekko. Start at
 * {@link io.aitta.orchestrator.singleton.Orchestrator}.
 */
package io.aitta.orchestrator;
