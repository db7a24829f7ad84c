package io.aitta.tools.s3;

import com.google.common.base.Throwables;
import com.google.common.util.concurrent.ThreadFactoryBuilder;
import io.aitta.platform.config.ConfigException;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupStorage;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import javax.net.ssl.SSLHandshakeException;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CompletedPart;
import software.amazon.awssdk.services.s3.model.NoSuchBucketException;
import software.amazon.awssdk.services.s3.model.S3Exception;
import software.amazon.awssdk.utils.Md5Utils;

/**
 * Backups below a prefix of an S3 bucket. Objects move in parts that are held in memory, so nothing is staged on disk,
 * and the SDK can retry each request. Several parts are in flight, because one connection to S3 carries less than
 * 100 MB/s. There are no locks: {@code If-None-Match} decides who gets a name.
 */
public final class S3Storage implements BackupStorage {
    private static final Pattern URL = Pattern.compile("s3://([A-Za-z0-9][A-Za-z0-9._-]{2,62})((?:/[\\w.=+@-]+)*)/?");

    /**
     * The size of the first 1,000 parts of an upload. S3 allows at most 10,000 parts, so each further 1,000 parts are
     * larger by this much, which allows for objects of 430 GiB. That limit only matters for a partition that is stored
     * as a single segment.
     */
    public static final int PART_BYTES = 8 << 20;

    /** The limit for the parts of one object that are sent or fetched in the background. */
    private static final int IN_FLIGHT_BYTES = 3 * PART_BYTES;

    /** A continuous backup that may only not delete still protects the data, so that must not end it. */
    private static final Set<String> ESSENTIAL_ACTIONS = Set.of("list", "read", "write");

    private static final int NOT_FOUND = 404;
    private static final int CONFLICT = 409;
    private static final int PRECONDITION_FAILED = 412;
    private static final int RANGE_NOT_SATISFIABLE = 416;
    private static final int NOT_IMPLEMENTED = 501;

    private final S3Client s3;
    private final String bucket;
    private final ExecutorService transfers = Executors.newCachedThreadPool(new ThreadFactoryBuilder()
            .setNameFormat("aitta-s3-%d")
            .setDaemon(true)
            .build());

    /** The prefix of all object keys. It is empty, or ends with a slash. */
    private final String prefix;

    private S3Storage(S3Client s3, String bucket, String prefix) {
        this.s3 = s3;
        this.bucket = bucket;
        this.prefix = prefix;
    }

    /** @throws ConfigException if the URL or the environment is invalid */
    public static BackupStorage open(String url, Map<String, String> environment) {
        var parts = URL.matcher(url);
        if (!parts.matches() || (url + "/").matches(".*/\\.\\.?/.*")) {
            // The URL is not repeated, because it may have a password.
            throw new ConfigException(
                    "an S3 location is s3://BUCKET or s3://BUCKET/PREFIX. The names between the slashes"
                            + " have letters, digits and . _ - = + @. The server is named by AWS_ENDPOINT_URL");
        }
        return new S3Storage(new S3Clients(environment).create(), parts.group(1), (parts.group(2) + "/").substring(1));
    }

    @Override
    public String locate(String name) {
        return ("s3://" + bucket + "/" + prefix + name).replaceFirst("/$", "");
    }

    @Override
    public List<String> list(String directory) {
        String below = directory.isEmpty() ? prefix : prefix + directory + "/";
        return call("list", directory, () -> {
            var keys = new ArrayList<String>();
            for (var page : s3.listObjectsV2Paginator(
                    list -> list.bucket(bucket).prefix(below).delimiter("/"))) {
                page.contents().forEach(object -> keys.add(object.key()));
                page.commonPrefixes().forEach(common -> keys.add(common.prefix()));
            }
            return keys.stream()
                    .map(key -> key.substring(below.length()).replaceFirst("/$", ""))
                    .toList();
        });
    }

    @Override
    public boolean exists(String name) {
        return call(
                        "read",
                        name,
                        () -> ifFound(
                                () -> s3.headObject(head -> head.bucket(bucket).key(prefix + name))))
                .isPresent();
    }

    @Override
    public InputStream read(String name) throws NoSuchFileException {
        var download = new Download(name);
        download.fetch();
        return download;
    }

    @Override
    public byte[] readStart(String name, int length) throws NoSuchFileException {
        var start = call("read", name, () -> ifFound(() -> range(name, 0, length)))
                .orElseThrow(() -> new NoSuchFileException(locate(name)));
        byte[] bytes = new byte[Math.min(length, start.remaining())];
        start.get(bytes);
        return bytes;
    }

    private ByteBuffer range(String name, long from, long length) {
        String range = "bytes=" + from + "-" + (from + length - 1);
        try {
            return s3.getObjectAsBytes(
                            get -> get.bucket(bucket).key(prefix + name).range(range))
                    .asByteBuffer();
        } catch (S3Exception e) {
            if (e.statusCode() != RANGE_NOT_SATISFIABLE) {
                throw e;
            }
            return ByteBuffer.allocate(0);
        }
    }

    @Override
    public Upload create(String name) {
        return new PartUpload(name);
    }

    @Override
    public void delete(String name) {
        // Objects are deleted one at a time, because DeleteObjects needs a checksum on which servers do not agree.
        call(
                "delete",
                name,
                () -> ifFound(
                        () -> s3.deleteObject(delete -> delete.bucket(bucket).key(prefix + name))));
    }

    @Override
    public void deleteDirectory(String name) {
        String below = prefix + name + "/";
        // Abort the uploads first: once the directory's objects are gone, no listing shows the directory, so its
        // uploads would never be found again.
        abortUploads(name);
        call(
                        "list",
                        name,
                        () -> s3
                                .listObjectsV2Paginator(
                                        list -> list.bucket(bucket).prefix(below))
                                .contents()
                                .stream()
                                .toList())
                .forEach(object -> delete(object.key().substring(prefix.length())));
    }

    @Override
    public void abortUploads(String name) {
        String below = prefix + name + "/";
        call(
                        "list the uploads in",
                        name,
                        () ->
                                s3
                                        .listMultipartUploadsPaginator(
                                                list -> list.bucket(bucket).prefix(below))
                                        .uploads()
                                        .stream()
                                        .toList())
                .forEach(upload -> abort(upload.key().substring(prefix.length()), upload.uploadId()));
    }

    private void abort(String name, String uploadId) {
        call(
                "abort the upload of",
                name,
                () -> ifFound(() -> s3.abortMultipartUpload(
                        abort -> abort.bucket(bucket).key(prefix + name).uploadId(uploadId))));
    }

    @Override
    public Optional<Closeable> lock(String name) {
        return Optional.empty();
    }

    @Override
    public void close() {
        transfers.shutdownNow();
        s3.close();
    }

    /** Reads an object by ranges. A single response would time out while a restore waits for the cluster. */
    private final class Download extends InputStream {
        private final String name;
        private ByteBuffer part = ByteBuffer.allocate(0);
        private final ArrayDeque<CompletableFuture<Optional<ByteBuffer>>> ahead = new ArrayDeque<>();
        private long requested;
        private boolean hasMore = true;

        Download(String name) {
            this.name = name;
        }

        void fetch() throws NoSuchFileException {
            if (ahead.isEmpty()) {
                requestNext();
            }
            part = await(ahead.remove()).orElseThrow(() -> new NoSuchFileException(locate(name)));
            hasMore = part.remaining() == PART_BYTES;
            while (hasMore && ahead.size() < IN_FLIGHT_BYTES / PART_BYTES) {
                requestNext();
            }
        }

        private void requestNext() {
            long from = requested;
            requested += PART_BYTES;
            ahead.add(inBackground("read", name, () -> ifFound(() -> range(name, from, PART_BYTES))));
        }

        private boolean isAtEnd() throws NoSuchFileException {
            if (!part.hasRemaining() && hasMore) {
                fetch();
            }
            return !part.hasRemaining();
        }

        @Override
        public int read() throws NoSuchFileException {
            return isAtEnd() ? -1 : Byte.toUnsignedInt(part.get());
        }

        @Override
        public int read(byte[] into, int offset, int length) throws NoSuchFileException {
            if (length > 0 && isAtEnd()) {
                return -1;
            }
            int count = Math.min(length, part.remaining());
            part.get(into, offset, count);
            return count;
        }
    }

    /** Sends a small object in one request, and a larger one as a multipart upload. */
    private final class PartUpload implements Upload {
        private final String name;
        private final ByteArrayOutputStream buffer = new ByteArrayOutputStream();
        private final List<CompletableFuture<CompletedPart>> parts = new ArrayList<>();

        /** The id of the open multipart upload; null if none is open. */
        private @Nullable String uploadId;

        PartUpload(String name) {
            this.name = name;
        }

        @Override
        public void write(byte[] bytes) {
            for (int at = 0; at < bytes.length; ) {
                int free = PART_BYTES * (1 + parts.size() / 1_000) - buffer.size();
                if (free == 0) {
                    sendPart();
                }
                int count = Math.min(free, bytes.length - at);
                buffer.write(bytes, at, count);
                at += count;
            }
        }

        private void sendPart() {
            if (uploadId == null) {
                uploadId = call(
                                "write",
                                name,
                                () -> s3.createMultipartUpload(
                                        create -> create.bucket(bucket).key(prefix + name)))
                        .uploadId();
            }
            int maxInFlight = Math.max(1, IN_FLIGHT_BYTES / Math.max(PART_BYTES, buffer.size()));
            parts.subList(0, Math.max(0, parts.size() + 1 - maxInFlight)).forEach(S3Storage::await);
            byte[] bytes = buffer.toByteArray();
            int number = parts.size() + 1;
            String upload = uploadId;
            parts.add(inBackground("write", name, () -> upload(upload, number, bytes)));
            buffer.reset();
        }

        private CompletedPart upload(String upload, int number, byte[] bytes) {
            var sent = s3.uploadPart(
                    part -> part.bucket(bucket)
                            .key(prefix + name)
                            .uploadId(upload)
                            .partNumber(number)
                            .contentMD5(Md5Utils.md5AsBase64(bytes)),
                    RequestBody.fromBytes(bytes));
            return CompletedPart.builder().partNumber(number).eTag(sent.eTag()).build();
        }

        @Override
        public boolean commit() {
            if (uploadId == null) {
                byte[] bytes = buffer.toByteArray();
                return ifAbsent(condition -> s3.putObject(
                        put -> put.bucket(bucket)
                                .key(prefix + name)
                                .contentMD5(Md5Utils.md5AsBase64(bytes))
                                .ifNoneMatch(condition),
                        RequestBody.fromBytes(bytes)));
            }
            sendPart();
            var sent = parts.stream().map(S3Storage::await).toList();
            boolean isCreated = ifAbsent(condition -> s3.completeMultipartUpload(complete -> complete.bucket(bucket)
                    .key(prefix + name)
                    .uploadId(uploadId)
                    .multipartUpload(upload -> upload.parts(sent))
                    .ifNoneMatch(condition)));
            if (isCreated) {
                uploadId = null;
            }
            return isCreated;
        }

        /**
         * Creates the object unless it exists, and returns whether it was created.
         *
         * @param request sends the request, with the given value of If-None-Match, or without that header if the value
         *     is null
         */
        private boolean ifAbsent(Consumer<@Nullable String> request) {
            return call("write", name, () -> {
                try {
                    request.accept("*");
                    return true;
                } catch (S3Exception e) {
                    // A conflict only says that another request for this name was in progress, which may have failed.
                    if (e.statusCode() == PRECONDITION_FAILED || e.statusCode() == CONFLICT && exists(name)) {
                        return false;
                    } else if (e.statusCode() != NOT_IMPLEMENTED) {
                        throw e;
                    }
                }
                // This server has no conditional writes. The check leaves a race of one round trip.
                boolean isAbsent = !exists(name);
                if (isAbsent) {
                    request.accept(null);
                }
                return isAbsent;
            });
        }

        @Override
        public void close() {
            if (uploadId != null) {
                // Wait for the parts in flight, whether they succeed or not, because S3 may keep a part that arrives
                // after the abort.
                parts.forEach(part -> part.handle((sent, failure) -> sent).join());
                abort(name, uploadId);
            }
        }
    }

    private <T> CompletableFuture<T> inBackground(String action, String name, Supplier<T> request) {
        return CompletableFuture.supplyAsync(() -> call(action, name, request), transfers);
    }

    private static <T> T await(CompletableFuture<T> transfer) {
        try {
            return transfer.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new BackupException("interrupted", e);
        } catch (ExecutionException e) {
            Throwable cause = Objects.requireNonNullElse(e.getCause(), e);
            Throwables.throwIfUnchecked(cause);
            throw new IllegalStateException(cause);
        }
    }

    private static <T> Optional<T> ifFound(Supplier<T> request) {
        try {
            return Optional.of(request.get());
        } catch (S3Exception e) {
            if (e.statusCode() != NOT_FOUND || e instanceof NoSuchBucketException) {
                throw e;
            }
            return Optional.empty();
        }
    }

    /** @param action the verb for the error message "cannot ACTION 'NAME'", such as "read" */
    private <T> T call(String action, String name, Supplier<T> request) {
        try {
            return request.get();
        } catch (SdkException e) {
            String sentence = "cannot " + action + " '" + locate(name) + "': " + explain(e);
            throw ESSENTIAL_ACTIONS.contains(action) && isDenial(e)
                    ? new BackupException.Denied(sentence)
                    : new BackupException(sentence, e);
        }
    }

    /** The SDK corrects a wrong local clock by the server's response, so that rejection is temporary. */
    private static boolean isDenial(SdkException failure) {
        return failure instanceof S3Exception rejected
                && (rejected.statusCode() == 401 || rejected.statusCode() == 403)
                && !rejected.isClockSkewException();
    }

    private String explain(SdkException failure) {
        if (failure instanceof NoSuchBucketException) {
            return "there is no bucket '" + bucket + "'; create it first";
        }
        if (failure instanceof S3Exception rejected) {
            var details = rejected.awsErrorDetails();
            return "the server responded with HTTP " + rejected.statusCode()
                    + (details.errorCode() == null
                            ? ""
                            : " (" + details.errorCode() + ": " + details.errorMessage() + ")")
                    + switch (rejected.statusCode()) {
                        case 401, 403 ->
                            "; check the credentials (AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or"
                                    + " the role), and their permissions";
                        case 301, 400, 404 -> "; check AWS_REGION and AWS_ENDPOINT_URL";
                        default -> "";
                    };
        }
        String cause = Throwables.getRootCause(failure).toString();
        return Throwables.getCausalChain(failure).stream().anyMatch(SSLHandshakeException.class::isInstance)
                ? "TLS failed (" + cause + "); if the server has a private CA, set AWS_CA_BUNDLE to its PEM file"
                : "the request failed (" + cause + "); check that the server runs, and AWS_ENDPOINT_URL";
    }
}
