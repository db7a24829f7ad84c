package io.aitta.storage.journal;

import com.typesafe.config.Config;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class H2JournalTest extends JournalContract {
    @TempDir
    Path directory;

    @Override
    Config config() {
        return Rig.h2(directory);
    }

    @Override
    void removeAll() {
        // JUnit deletes the whole directory.
    }
}
