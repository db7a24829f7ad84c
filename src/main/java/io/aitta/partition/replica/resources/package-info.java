/**
 * What the replicas of a node share: {@link io.aitta.partition.replica.resources.NodeResources}. This package knows no
 * replica.
 */
package io.aitta.partition.replica.resources;
