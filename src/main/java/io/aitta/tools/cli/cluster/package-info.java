/**
 * The commands that show and administer a cluster, and the front ends of backup, restore, bench and inspect. Start with
 * {@link io.aitta.tools.cli.cluster.ClusterCommands}, which lists them, and their base class {@code AdminCliCommand}.
 * Commands that only send a request and print a line are defined in admin.proto: see {@code DerivedCommand}.
 */
package io.aitta.tools.cli.cluster;
