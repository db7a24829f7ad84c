/** The counters and the log of role changes, which the replicas of a node share. This package knows no replica. */
package io.aitta.partition.replica.resources;
