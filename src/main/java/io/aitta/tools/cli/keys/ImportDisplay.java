package io.aitta.tools.cli.keys;

import io.aitta.tools.cli.command.LoadDisplay;
import io.aitta.tools.transfer.load.TableImport;

/** Shows the progress and the failed keys of an import. */
record ImportDisplay(LoadDisplay ofLoads) implements TableImport.Listener {
    @Override
    public void failed(String sentence) {
        ofLoads.warn(sentence);
    }

    @Override
    public void working(String step, long done, long total) {
        ofLoads.progress().update(done, total, () -> step);
    }
}
