package io.aitta.common;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import java.util.ArrayList;
import org.junit.jupiter.api.Test;

/** Checks that data of the maximum size fits into the message or row that has to hold it. */
class SizeLimitsTest {
    @Test
    void aMessageOfEntriesStaysSmallHoweverSmallTheEntriesAre() {
        for (int size : new int[] {0, 1, 100, 10_000, 800_000}) {
            var entries = new ArrayList<Entry>();
            long bytes = 0;
            while (true) {
                var entry = new Entry(
                        new LogIndex(Long.MAX_VALUE / 2 + entries.size()),
                        new Term(Long.MAX_VALUE / 2),
                        new Command.Data(new byte[size]));
                bytes += entry.size();
                if (bytes > SizeLimits.APPEND) {
                    break;
                }
                entries.add(entry);
            }
            assertThat(entries).isNotEmpty();
            assertThat(BinlogCodec.encode(new BinlogEvent.Appended(entries)))
                    .as("%d entries of %d bytes", entries.size(), size)
                    .hasSizeLessThanOrEqualTo(SizeLimits.MESSAGE);
        }
    }

    @Test
    void theFrameSizeMatchesPekkosConfiguration() {
        assertThat(ConfigFactory.parseResources("aitta/application.conf")
                        .getBytes("pekko.remote.artery.advanced.maximum-frame-size"))
                .isEqualTo((long) SizeLimits.FRAME);
    }
}
