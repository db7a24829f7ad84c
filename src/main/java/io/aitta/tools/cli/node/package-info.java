/**
 * Runs nodes from the command line, and manages their JVM options and CDS archives. Start with
 * {@link io.aitta.tools.cli.node.ServeCommand}, which runs one node in this process; {@link io.aitta.tools.cli.node.LocalCluster}
 * runs those of a quickstart as child processes.
 */
package io.aitta.tools.cli.node;
