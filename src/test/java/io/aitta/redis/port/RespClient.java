package io.aitta.redis.port;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * A client for the Redis protocol. It returns texts and statuses as strings, numbers, lists, null, and errors as
 * strings that begin with a dash.
 */
public final class RespClient implements AutoCloseable {
    private final Socket socket;
    private final InputStream in;

    public RespClient(InetSocketAddress address) {
        this(new Socket(), address);
    }

    /** @param socket not yet connected */
    public RespClient(Socket socket, InetSocketAddress address) {
        this.socket = socket;
        try {
            socket.connect(address);
            // Longer than the default deadline, at which a node replies with an error.
            socket.setSoTimeout(20_000);
            in = new BufferedInputStream(socket.getInputStream());
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    public Object call(String... words) {
        send(words);
        return reply();
    }

    public void send(String... words) {
        var request = new StringBuilder("*" + words.length + "\r\n");
        for (String word : words) {
            request.append('$')
                    .append(word.length())
                    .append("\r\n")
                    .append(word)
                    .append("\r\n");
        }
        write(request.toString());
    }

    /** Sends each character as one byte. */
    public void write(String bytes) {
        try {
            socket.getOutputStream().write(bytes.getBytes(StandardCharsets.ISO_8859_1));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    public Object reply() {
        String line = line();
        String rest = line.substring(1);
        return switch (line.charAt(0)) {
            case '+', ',' -> rest;
            case '-' -> line;
            case ':' -> Long.parseLong(rest);
            case '$', '=' -> rest.equals("-1") ? null : bytes(Integer.parseInt(rest));
            case '_' -> null;
            case '*', '~', '>' -> rest.equals("-1") ? null : list(Integer.parseInt(rest));
            case '%' -> list(2 * Integer.parseInt(rest));
            default -> throw new AssertionError("no reply begins with " + line);
        };
    }

    private List<Object> list(int size) {
        var list = new ArrayList<>();
        for (int i = 0; i < size; i++) {
            list.add(reply());
        }
        return list;
    }

    private String bytes(int length) {
        try {
            var bytes = new byte[length + 2];
            if (in.readNBytes(bytes, 0, bytes.length) < bytes.length) {
                throw new IOException("the connection was closed within a reply");
            }
            return new String(bytes, 0, length, StandardCharsets.ISO_8859_1);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** Reads a line and returns it without the line break. */
    String line() {
        try {
            var line = new ByteArrayOutputStream();
            for (int next = in.read(); next != '\r'; next = in.read()) {
                if (next < 0) {
                    throw new IOException("the connection was closed after '" + line + "'");
                }
                line.write(next);
            }
            in.read();
            return line.toString(StandardCharsets.ISO_8859_1);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** Whether the other side has closed the connection, and nothing more came. */
    public boolean isClosed() {
        try {
            return in.read() < 0;
        } catch (SocketTimeoutException stillOpen) {
            return false;
        } catch (IOException reset) {
            return true;
        }
    }

    /** Closes the connection for requests only. Replies can still be read. */
    void endRequests() {
        try {
            socket.shutdownOutput();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    @Override
    public void close() {
        try {
            socket.close();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
