package io.aitta.platform.internals;

import java.io.IOException;
import java.nio.channels.FileChannel;
import org.h2.store.fs.FilePath;
import org.h2.store.fs.FilePathWrapper;
import org.jspecify.annotations.Nullable;

/**
 * H2's file system {@code sealed:}, which makes synced data survive a power failure: see {@link ChecksummedFile}. It
 * can wrap any other file system of H2. A number may follow ({@code sealed:3:}): H2 identifies databases by name, and
 * the number distinguishes a reopened database. In the path, {@code ;} and {@code %} are percent-encoded, because a
 * semicolon would end the path in a JDBC URL. Public, with a public constructor, because H2 creates the instances.
 */
public final class ChecksummedFilePath extends FilePathWrapper {
    private static final String SCHEME = "sealed";

    /** Registers {@code sealed:} with H2. Idempotent. */
    static void register() {
        FilePath.register(new ChecksummedFilePath());
    }

    /** Returns the JDBC URL, without options, of the database at {@code path} in another file system of H2. */
    static String jdbcUrl(long number, String path) {
        return "jdbc:h2:" + SCHEME + ":" + number + ":" + encode(path);
    }

    private static String encode(String path) {
        return path.replace("%", "%25").replace(";", "%3B");
    }

    private static String decode(String path) {
        return path.replace("%3B", ";").replace("%25", "%");
    }

    @Override
    public String getScheme() {
        return SCHEME;
    }

    @Override
    protected String getPrefix() {
        return name == null ? SCHEME + ":" : name.substring(0, prefixLength(name));
    }

    @Override
    public @Nullable FilePathWrapper wrap(@Nullable FilePath base) {
        return base == null ? null : getPath(getPrefix() + encode(base.toString()));
    }

    @Override
    protected FilePath unwrap(String path) {
        return FilePath.get(decode(path.substring(prefixLength(path))));
    }

    private static int prefixLength(String path) {
        int start = SCHEME.length() + 1;
        int end = start;
        while (end < path.length() && Character.isDigit(path.charAt(end))) {
            end++;
        }
        return end > start && end < path.length() && path.charAt(end) == ':' ? end + 1 : start;
    }

    @Override
    public FileChannel open(String mode) throws IOException {
        FileChannel file = getBase().open(mode);
        if (!name.endsWith(".mv.db")) {
            return file;
        }
        return new ChecksummedFile(getBase().toString(), file);
    }
}
