/**
 * Lets all watchers of a partition on this node share one read of its changes. Start at
 * {@link io.aitta.partition.watch.ChangeAccess}. Nothing here knows which replica serves that read.
 */
package io.aitta.partition.watch;
