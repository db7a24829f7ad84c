/**
 * Sends writes and all kinds of reads to a replica that may serve them, on this node or another one. Start at
 * {@link io.aitta.partition.routing.PartitionRouter}.
 */
package io.aitta.partition.routing;
