package io.aitta.tools.s3;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.common.base.Splitter;
import com.google.common.primitives.Bytes;
import io.aitta.tools.backup.BackupStorage;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Function;

/** An S3 server on loopback, for the faults that a real one does not make on demand. It speaks HTTP itself, to cut at any byte. */
public final class FaultyS3 implements AutoCloseable {
    public enum Fault {
        NONE,
        INTERNAL_ERROR,
        SLOW_DOWN,
        /** A 409. As in Amazon's S3, a multipart upload cannot be completed afterwards. */
        CONFLICT,
        /** A proxy without a backend responds with 404. */
        PROXY_404,
        /** A proxy responds to a read with 200 and a page of its own, and to a write with 502. */
        PROXY_PAGE,
        /** The connection is closed before the request has any effect. */
        DROPPED,
        /** The request takes effect, and the response ends at a random byte. */
        CUT,
        /** The request takes effect, and the response lacks its body, or else its last line. */
        CUT_AFTER_HEADERS,
        /** A gateway times out, and the request takes effect a few requests later. */
        DELAYED,
        /** There is no response, until the client closes the connection. */
        SILENT,
        DENIED;

        /** Those that a client must outlast, and notices without waiting. */
        public static final List<Fault> PASSING = List.of(
                INTERNAL_ERROR, SLOW_DOWN, CONFLICT, PROXY_404, PROXY_PAGE, DROPPED, CUT, CUT_AFTER_HEADERS, DELAYED);
    }

    public record Request(String method, String key, Map<String, String> query, Map<String, String> headers) {}

    private static final int PAGE = 5;

    public final VirtualClock clock = new VirtualClock();
    public final List<String> warnings = new CopyOnWriteArrayList<>();

    /** Is called for one request at a time. */
    public volatile Function<Request, Fault> faults = request -> Fault.NONE;

    /** The status of the bucket's versioning, and its lifecycle rules in XML; empty for none. */
    volatile String versioning = "";

    volatile String rules = "";

    private final NavigableMap<String, byte[]> objects;
    private final Random random;
    private final Map<String, NavigableMap<Integer, byte[]>> uploads = new HashMap<>();
    private final Queue<Runnable> delayed = new ConcurrentLinkedQueue<>();
    private final ServerSocket listener = new ServerSocket(0, 100, InetAddress.getLoopbackAddress());
    private final Set<Socket> connections = ConcurrentHashMap.newKeySet();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private int lastUpload;

    /** @param objects the content of the bucket, which the server changes */
    public FaultyS3(NavigableMap<String, byte[]> objects, long seed) throws IOException {
        this.objects = objects;
        this.random = new Random(seed);
        threads.execute(this::accept);
    }

    Map<String, String> environment() {
        return Map.of(
                "AWS_ENDPOINT_URL", "http://127.0.0.1:" + listener.getLocalPort(),
                "AWS_ACCESS_KEY_ID", "key",
                "AWS_SECRET_ACCESS_KEY", "secret");
    }

    /** The real client for the whole bucket, whose pauses take no time. */
    public BackupStorage open() {
        return S3Storage.open("s3://bucket", environment(), warnings::add, clock, Duration.ofMinutes(1));
    }

    /** Ends the faults, and lets the delayed requests take effect. */
    public synchronized void recover() {
        faults = request -> Fault.NONE;
        while (!delayed.isEmpty()) {
            delayed.remove().run();
        }
    }

    private void accept() {
        try {
            while (true) {
                var socket = listener.accept();
                connections.add(socket);
                threads.execute(() -> serve(socket));
            }
        } catch (IOException closed) {
            threads.shutdown();
        }
    }

    private void serve(Socket socket) {
        try (socket) {
            socket.setTcpNoDelay(true);
            var in = new BufferedInputStream(socket.getInputStream());
            for (boolean isOpen = true; isOpen; ) {
                var request = read(in);
                int length = Integer.parseInt(request.headers.getOrDefault("Content-Length", "0"));
                byte[] body = in.readNBytes(length);
                if (body.length < length) {
                    return;
                }
                var outcome = decide(request, body);
                socket.getOutputStream().write(outcome.response);
                if (outcome.fault == Fault.SILENT) {
                    in.readAllBytes();
                }
                isOpen = !List.of(Fault.DROPPED, Fault.CUT, Fault.CUT_AFTER_HEADERS)
                        .contains(outcome.fault);
            }
        } catch (EOFException | SocketException closedByTheClient) {
            // That is how each connection without a fault ends.
        } catch (IOException e) {
            throw new IllegalStateException(e);
        } finally {
            connections.remove(socket);
        }
    }

    private static Request read(InputStream in) throws IOException {
        var words = Splitter.on(' ').splitToList(line(in));
        var headers = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
        for (String line = line(in); !line.isEmpty(); line = line(in)) {
            var parts = line.split(": ?", 2);
            headers.put(parts[0], parts[1]);
        }
        var url = URI.create(words.get(1));
        var query = new HashMap<String, String>();
        for (String parameter :
                Splitter.on('&').omitEmptyStrings().split(url.getQuery() == null ? "" : url.getQuery())) {
            var parts = parameter.split("=", 2);
            query.put(parts[0], parts.length == 1 ? "" : parts[1]);
        }
        return new Request(words.get(0), url.getPath().replaceFirst("/bucket/?", ""), query, headers);
    }

    private static String line(InputStream in) throws IOException {
        var line = new StringBuilder();
        for (int next = in.read(); next != '\n'; next = in.read()) {
            if (next < 0) {
                throw new EOFException();
            }
            line.append((char) next);
        }
        return line.toString().strip();
    }

    private record Outcome(Fault fault, byte[] response) {}

    private synchronized Outcome decide(Request request, byte[] body) {
        if (!delayed.isEmpty() && random.nextBoolean()) {
            delayed.remove().run();
        }
        Fault fault = faults.apply(request);
        byte[] response = switch (fault) {
            case NONE -> apply(request, body);
            case INTERNAL_ERROR -> error(500, "InternalError");
            case SLOW_DOWN -> error(503, "SlowDown");
            case DENIED -> error(403, "AccessDenied");
            case PROXY_404 -> response(404, "404 page not found");
            case PROXY_PAGE -> response(request.method.equals("GET") ? 200 : 502, "<html>Back soon</html>");
            case DROPPED, SILENT -> new byte[0];
            case CONFLICT -> {
                if (request.method.equals("POST")) {
                    uploads.remove(request.query.get("uploadId"));
                }
                yield error(409, "ConditionalRequestConflict");
            }
            case CUT -> {
                byte[] whole = apply(request, body);
                yield Arrays.copyOf(whole, random.nextInt(whole.length));
            }
            case CUT_AFTER_HEADERS -> {
                byte[] whole = apply(request, body);
                int headers = Bytes.indexOf(whole, "\r\n\r\n".getBytes(ISO_8859_1)) + 4;
                yield Arrays.copyOf(whole, headers < whole.length ? headers : "HTTP/1.1 200 -\r\n".length());
            }
            case DELAYED -> {
                delayed.add(() -> apply(request, body));
                yield response(504, "");
            }
        };
        return new Outcome(fault, response);
    }

    private byte[] apply(Request request, byte[] body) {
        if (request.key.isEmpty()) {
            return ofBucket(request.query);
        } else if (request.query.containsKey("uploads")) {
            uploads.put(Integer.toString(++lastUpload), new TreeMap<>());
            return response(200, xml("InitiateMultipartUploadResult", xml("UploadId", lastUpload)));
        } else if (request.query.containsKey("uploadId")) {
            return ofUpload(request, body);
        } else if (request.method.equals("PUT")) {
            return objects.putIfAbsent(request.key, body) == null
                    ? response(200, "")
                    : error(412, "PreconditionFailed");
        } else if (request.method.equals("DELETE")) {
            objects.remove(request.key);
            return response(204, "");
        }
        byte[] object = objects.get(request.key);
        if (object == null) {
            return error(404, "NoSuchKey");
        } else if (request.method.equals("HEAD")) {
            return response(200, versioning.isEmpty() ? "" : "x-amz-version-id: 1\r\n", new byte[0]);
        }
        var range = Splitter.on('-').splitToList(request.headers.get("Range").substring("bytes=".length()));
        int from = Integer.parseInt(range.get(0));
        int to = Math.min(object.length, Integer.parseInt(range.get(1)) + 1);
        return from >= to ? error(416, "InvalidRange") : response(206, "", Arrays.copyOfRange(object, from, to));
    }

    private byte[] ofUpload(Request request, byte[] body) {
        String id = request.query.get("uploadId");
        var parts = uploads.get(id);
        if (parts == null) {
            return error(404, "NoSuchUpload");
        } else if (request.method.equals("PUT")) {
            parts.put(Integer.parseInt(request.query.get("partNumber")), body);
            return response(200, "ETag: \"part\"\r\n", new byte[0]);
        }
        uploads.remove(id);
        if (request.method.equals("DELETE")) {
            return response(204, "");
        }
        return objects.putIfAbsent(request.key, Bytes.concat(parts.values().toArray(byte[][]::new))) == null
                ? response(200, xml("CompleteMultipartUploadResult", ""))
                : error(412, "PreconditionFailed");
    }

    private byte[] ofBucket(Map<String, String> query) {
        if (query.containsKey("uploads")) {
            return response(200, xml("ListMultipartUploadsResult", xml("IsTruncated", false)));
        } else if (query.containsKey("versioning")) {
            return response(200, xml("VersioningConfiguration", versioning.isEmpty() ? "" : xml("Status", versioning)));
        } else if (query.containsKey("lifecycle")) {
            return rules.isEmpty()
                    ? error(404, "NoSuchLifecycleConfiguration")
                    : response(200, xml("LifecycleConfiguration", rules));
        }
        String prefix = query.getOrDefault("prefix", "");
        var names = new TreeSet<String>();
        for (String key : objects.keySet()) {
            int slash = query.containsKey("delimiter") ? key.indexOf('/', prefix.length()) : -1;
            if (key.startsWith(prefix)) {
                names.add(slash < 0 ? key : key.substring(0, slash + 1));
            }
        }
        var rest = new ArrayList<>(names.tailSet(query.getOrDefault("continuation-token", "")));
        var page = new StringBuilder(xml("IsTruncated", rest.size() > PAGE));
        page.append(rest.size() > PAGE ? xml("NextContinuationToken", rest.get(PAGE)) : "");
        rest.stream()
                .limit(PAGE)
                .forEach(name -> page.append(
                        name.endsWith("/")
                                ? xml("CommonPrefixes", xml("Prefix", name))
                                : xml("Contents", xml("Key", name))));
        return response(200, xml("ListBucketResult", page));
    }

    private static String xml(String element, Object content) {
        return "<" + element + ">" + content + "</" + element + ">";
    }

    private static byte[] error(int status, String code) {
        return response(status, xml("Error", xml("Code", code)));
    }

    private static byte[] response(int status, String body) {
        return response(status, "", body.getBytes(ISO_8859_1));
    }

    private static byte[] response(int status, String headers, byte[] body) {
        String head = "HTTP/1.1 " + status + " -\r\n" + headers + "Content-Length: " + body.length + "\r\n\r\n";
        return Bytes.concat(head.getBytes(ISO_8859_1), body);
    }

    @Override
    public void close() throws IOException {
        listener.close();
        for (Socket socket : connections) {
            socket.close();
        }
    }
}
