/**
 * Stores backups in Amazon S3 or a compatible server. Start with {@link io.aitta.tools.s3.S3Storage}, which implements
 * {@code BackupStorage}. {@code S3Clients} configures the connection from environment variables. No other package uses
 * the AWS SDK.
 */
package io.aitta.tools.s3;
