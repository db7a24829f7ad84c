/**
 * Notices files of the store and the journal that another program has deleted or replaced. Start with
 * {@link io.aitta.storage.files.LiveFiles}.
 */
package io.aitta.storage.files;
