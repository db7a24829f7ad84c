/**
 * What time it is. {@link io.aitta.platform.time.NodeClock} is a node's only source of time, and {@code ClusterTime} derives it from
 * the wall clocks of all nodes, which travel with their messages. docs/internals/time.md says which clock to use for what.
 */
package io.aitta.platform.time;
