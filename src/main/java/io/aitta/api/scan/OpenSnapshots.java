package io.aitta.api.scan;

import com.google.common.hash.Hashing;
import io.aitta.api.OpenPages;
import io.aitta.partition.replica.PinnedStates;
import io.aitta.proto.record.v1.OpenPage;
import io.aitta.proto.record.v1.OpenPage.Entry;
import io.aitta.proto.record.v1.OpenQuery;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.v1.SnapshotInfo;
import java.util.HexFormat;
import java.util.concurrent.TimeUnit;

/** Lists the snapshots of which this node keeps a state. */
public final class OpenSnapshots {
    private OpenSnapshots() {}

    public static OpenPage page(PinnedStates pinned, OpenQuery query) {
        String wanted = query.getSnapshotId();
        var entries = pinned.openIn(query.getTable(), query.getTableEpoch(), System.nanoTime()).stream()
                .map(OpenSnapshots::entryOf)
                .filter(entry -> wanted.isEmpty() || entry.getSnapshot().getId().equals(wanted));
        return OpenPages.first(entries, query).build();
    }

    private static Entry entryOf(PinnedStates.Open open) {
        Pin pin = open.pin();
        // A hash, because any user of the table who knew the name could close the snapshot.
        String id = HexFormat.of()
                .toHexDigits(
                        Hashing.sha256().hashBytes(pin.getName().toByteArray()).asLong());
        var info = SnapshotInfo.newBuilder()
                .setId(id)
                .setSinceMillis(pin.getSinceMillis())
                .setRemainingMillis(TimeUnit.NANOSECONDS.toMillis(open.remainingNanos()))
                .setForWatch(pin.getTimeoutMillis() != 0);
        if (pin.hasOwner()) {
            info.setOwner(pin.getOwner());
        }
        return Entry.newBuilder()
                .setCursor(OpenPages.cursor(pin.getSinceMillis(), id))
                .setSnapshot(info)
                .setPinName(pin.getName())
                .build();
    }
}
