package io.aitta.redis.search.lucene;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.IndexCommit;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import org.apache.lucene.codecs.CodecUtil;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexFormatTooOldException;
import org.apache.lucene.index.SegmentInfos;
import org.apache.lucene.store.IOContext;
import org.apache.lucene.store.NIOFSDirectory;
import org.apache.lucene.store.NoLockFactory;
import org.apache.lucene.util.Version;

/** Reads and verifies the last commit of an index, and encodes what Aitta records in it. */
final class Commits {

    /** Raise this number whenever a key would become another document than before. All indexes are then built again. */
    private static final int FORMAT = 3;

    private static final String USER_DATA = "aitta";

    private Commits() {}

    static IndexCommit initial(ByteString name) {
        return IndexCommit.newBuilder().setFormat(FORMAT).setName(name).build();
    }

    static Map<String, String> userData(IndexCommit commit) {
        return Map.of(USER_DATA, Base64.getEncoder().encodeToString(commit.toByteArray()));
    }

    /**
     * Reads every file of the last commit, and checks its checksum. Lucene itself does that only when it merges, and a
     * query over a corrupt file could miss documents without an error.
     *
     * @return empty if there is no commit, or if it has another format or name
     * @throws IOException if a file is corrupt or missing
     */
    static Optional<IndexCommit> readVerified(Path path, ByteString name) throws IOException {
        try (var directory = new NIOFSDirectory(path, NoLockFactory.INSTANCE)) {
            if (!DirectoryReader.indexExists(directory)) {
                return Optional.empty();
            }
            var segments = SegmentInfos.readLatestCommit(directory, Version.LATEST.major);
            var commit = IndexCommit.parseFrom(
                    Base64.getDecoder().decode(segments.getUserData().getOrDefault(USER_DATA, "")));
            if (commit.getFormat() != FORMAT || !commit.getName().equals(name)) {
                return Optional.empty();
            }
            for (String file : segments.files(false)) {
                try (var input = directory.openInput(file, IOContext.READONCE)) {
                    CodecUtil.checksumEntireFile(input);
                }
            }
            return Optional.of(commit);
        } catch (IndexFormatTooOldException ofEarlierLucene) {
            // Its tokenizer and stemmers may have made other terms of the same text.
            return Optional.empty();
        }
    }

    /** The size of the files in a directory; 0 if it does not exist. */
    static long bytesIn(Path path) {
        File[] files = path.toFile().listFiles();
        return files == null ? 0 : Arrays.stream(files).mapToLong(File::length).sum();
    }
}
