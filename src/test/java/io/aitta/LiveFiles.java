package io.aitta;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;

/** Looks at directories in use, where files come and go. */
public final class LiveFiles {
    private LiveFiles() {}

    /** The bytes of all files in a directory and below it. */
    public static long bytesIn(Path directory) {
        return bytesIn(directory, file -> true);
    }

    /** The bytes of some of these files. The filter gets each path relative to the directory. */
    public static long bytesIn(Path directory, Predicate<Path> filter) {
        return sizes(directory).entrySet().stream()
                .filter(file -> filter.test(directory.relativize(file.getKey())))
                .mapToLong(Map.Entry::getValue)
                .sum();
    }

    /** The number of files in a directory and below it. */
    public static int countIn(Path directory) {
        return sizes(directory).size();
    }

    /** Copies a directory as a loss of power would leave it. Whoever uses it may tidy up meanwhile, but write nothing new. */
    public static void copy(Path from, Path to) {
        Map<Path, Long> before;
        do {
            before = sizes(from);
            for (Path file : before.keySet()) {
                copyFile(file, to.resolve(from.relativize(file).toString()));
            }
        } while (!before.equals(sizes(from)));
        for (Path copied : sizes(to).keySet()) {
            if (!before.containsKey(from.resolve(to.relativize(copied).toString()))) {
                delete(copied);
            }
        }
    }

    private static void copyFile(Path from, Path to) {
        try {
            Files.createDirectories(to.getParent());
            Files.copy(from, to, StandardCopyOption.REPLACE_EXISTING);
        } catch (NoSuchFileException gone) {
            // Then the directory has changed, and is copied again.
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void delete(Path file) {
        try {
            Files.delete(file);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Map<Path, Long> sizes(Path directory) {
        var sizes = new TreeMap<Path, Long>();
        try {
            Files.walkFileTree(directory, new SimpleFileVisitor<>() {
                @Override
                public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) {
                    sizes.put(file, attributes.size());
                    return FileVisitResult.CONTINUE;
                }

                @Override
                public FileVisitResult visitFileFailed(Path file, IOException failure) throws IOException {
                    if (failure instanceof NoSuchFileException) {
                        return FileVisitResult.CONTINUE;
                    }
                    throw failure;
                }
            });
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return sizes;
    }
}
