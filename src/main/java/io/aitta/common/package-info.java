/**
 * Identifiers, limits, backoff and text formats that all layers share. Start with {@link io.aitta.common.PartitionId} and
 * {@link io.aitta.common.KeyHash}, which maps keys to partitions. {@link io.aitta.common.SizeLimits} has the size
 * limits that depend on each other, and {@link io.aitta.common.Feature} says what may be used at which cluster version.
 */
package io.aitta.common;
