package io.aitta.tools.cli.command;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;

import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.common.SizeLimits;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/** Reads and writes values in files, and reads them from pipes. */
public final class ValueFiles {
    /** The maximum number of bytes that are read for a value. The cluster's limit may be lower. */
    public static final int MAX_BYTES = SizeLimits.MAX_VALUE;

    private ValueFiles() {}

    /** Describes a file error. The exception's own message is often just the file name. */
    public static String describe(IOException failure) {
        if (failure instanceof NoSuchFileException missing) {
            return "there is no " + Text.quote(missing.getFile());
        }
        if (failure instanceof AccessDeniedException denied) {
            return "the permission for " + Text.quote(denied.getFile()) + " is missing";
        }
        if (failure instanceof FileSystemException named && named.getReason() == null) {
            return Text.quote(named.getFile()) + " is in the way";
        }
        return Exceptions.messageOf(failure);
    }

    public static ByteString read(Path file) {
        try (InputStream in = Files.newInputStream(file)) {
            return read(in, "file " + Text.quote(file.toString()));
        } catch (NoSuchFileException e) {
            throw CommandException.badInput("there is no file " + Text.quote(file.toString()));
        } catch (IOException e) {
            throw CommandException.badInput("file " + Text.quote(file.toString()) + " cannot be read: " + describe(e));
        }
    }

    public static ByteString read(InputStream in, String name) {
        try {
            byte[] bytes = in.readNBytes(MAX_BYTES + 1);
            if (bytes.length > MAX_BYTES) {
                throw CommandException.badInput(
                        name + " holds more than 256 MiB; no value is that large, see aitta.limits.value-bytes");
            }
            return ByteString.copyFrom(bytes);
        } catch (IOException e) {
            throw CommandException.badInput(name + " cannot be read: " + e.getMessage());
        }
    }

    public static void write(Path file, ByteString value) {
        try (var out = Channels.newOutputStream(OwnerOnly.open(file, CREATE, WRITE, TRUNCATE_EXISTING))) {
            value.writeTo(out);
        } catch (IOException e) {
            throw CommandException.badInput(
                    "file " + Text.quote(file.toString()) + " cannot be written: " + describe(e));
        }
    }
}
