/**
 * Notices files of the store and the journal that another program has deleted or replaced, and restores them from open
 * descriptors. Start with {@link io.aitta.storage.files.LiveFiles}.
 */
package io.aitta.storage.files;
