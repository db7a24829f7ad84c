package io.aitta.storage.journal;

/** For replicas with a fake log. Their actors must still name plugins that exist. */
public final class NoBinlogs extends Binlogs {
    public NoBinlogs() {
        super(null);
    }

    @Override
    public Plugins pluginsOf(String persistenceId) {
        return new Plugins("pekko.persistence.journal.inmem", "pekko.persistence.no-snapshot-store");
    }
}
