/**
 * Reads the backup formats that are no longer written, and converts them to today's as they are read. It never changes a
 * location, and knows only JSON trees and bytes.
 *
 * <ul>
 *   <li>{@link io.aitta.tools.backup.legacy.Format4} has the files of release 0.1.0.
 *   <li>{@link io.aitta.tools.backup.legacy.ChainedManifests} has the incremental backups of releases 0.1.0 and 0.2.0.
 * </ul>
 *
 * <p>Later releases have only added JSON fields, whose records say what a missing value means.
 */
package io.aitta.tools.backup.legacy;
