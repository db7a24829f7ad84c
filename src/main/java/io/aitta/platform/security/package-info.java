/**
 * Authentication, permissions and encryption: tokens and their roles, quotas, the audit log, and TLS for the node's
 * ports. Tokens come from a file, and from the users that the node passes in with each topology.
 * A node does not open unprotected ports to other machines unless this is explicitly permitted. Start at
 * {@link io.aitta.platform.security.Security}.
 */
package io.aitta.platform.security;
