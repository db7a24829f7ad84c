/** The counts of nodes, partitions and replicas. The nodes and the command line both compute them from the API's messages. */
package io.aitta.common.counts;
