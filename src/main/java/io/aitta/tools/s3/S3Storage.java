package io.aitta.tools.s3;

import com.google.common.base.Strings;
import com.google.common.base.Throwables;
import com.google.common.util.concurrent.ThreadFactoryBuilder;
import io.aitta.common.Exceptions;
import io.aitta.platform.config.ConfigException;
import io.aitta.tools.backup.BackupException;
import io.aitta.tools.backup.BackupStorage;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import javax.net.ssl.SSLHandshakeException;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CompletedPart;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Request;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Response;
import software.amazon.awssdk.services.s3.model.NoSuchBucketException;
import software.amazon.awssdk.services.s3.model.S3Exception;
import software.amazon.awssdk.utils.Md5Utils;

/**
 * Backups below a prefix of an S3 bucket. Objects move in parts that are held in memory, so nothing is staged on disk,
 * and {@link Retries} can repeat each request. Several parts are in flight, because one connection to S3 carries less than
 * 100 MB/s. There are no locks: {@code If-None-Match} decides who gets a name.
 *
 * <p>Callers take a short or missing file for corrupt, and then cancel a restore or delete a backup. So only a complete response of S3
 * itself can end a file or a listing, or say that a file is missing.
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

    /** The errors after which the parts of a multipart upload must be sent again. */
    private static final Set<String> LOST_PARTS = Set.of("NoSuchUpload", "InvalidPart");

    private static final int PARTIAL_CONTENT = 206;
    private static final int NOT_FOUND = 404;
    private static final int CONFLICT = 409;
    private static final int PRECONDITION_FAILED = 412;
    private static final int RANGE_NOT_SATISFIABLE = 416;
    private static final int NOT_IMPLEMENTED = 501;

    private final S3Client s3;
    private final Retries retries;
    private final String bucket;
    private final ExecutorService transfers = Executors.newCachedThreadPool(new ThreadFactoryBuilder()
            .setNameFormat("aitta-s3-%d")
            .setDaemon(true)
            .build());

    /** The prefix of all object keys. It is empty, or ends with a slash. */
    private final String prefix;

    private S3Storage(S3Client s3, Retries retries, String bucket, String prefix) {
        this.s3 = s3;
        this.retries = retries;
        this.bucket = bucket;
        this.prefix = prefix;
    }

    /**
     * @param warnings is told when a request keeps failing; called from any thread
     * @throws ConfigException if the URL or the environment is invalid
     * @throws BackupException if the credentials or the region cannot be obtained now
     */
    public static BackupStorage open(String url, Map<String, String> environment, Consumer<String> warnings) {
        return open(url, environment, warnings, Retries.Clock.SYSTEM, S3Clients.READ_TIMEOUT);
    }

    static BackupStorage open(
            String url,
            Map<String, String> environment,
            Consumer<String> warnings,
            Retries.Clock clock,
            Duration readTimeout) {
        var parts = URL.matcher(url);
        if (!parts.matches() || (url + "/").matches(".*/\\.\\.?/.*")) {
            // The URL is not repeated, because it may have a password.
            throw new ConfigException(
                    "an S3 location is s3://BUCKET or s3://BUCKET/PREFIX. The names between the slashes"
                            + " have letters, digits and . _ - = + @. The server is named by AWS_ENDPOINT_URL");
        }
        var client = new S3Clients(environment, warnings, clock, readTimeout).create();
        return new S3Storage(client, new Retries(clock, warnings), parts.group(1), (parts.group(2) + "/").substring(1));
    }

    @Override
    public String locate(String name) {
        return ("s3://" + bucket + "/" + prefix + name).replaceFirst("/$", "");
    }

    @Override
    public List<String> list(String directory) {
        String below = directory.isEmpty() ? prefix : prefix + directory + "/";
        return keys(directory, below, "/").stream()
                .map(key -> key.substring(below.length()).replaceFirst("/$", ""))
                .toList();
    }

    /** @param delimiter ends the common prefixes that stand for the keys below them; null to list all keys */
    private List<String> keys(String directory, String below, @Nullable String delimiter) {
        var keys = new ArrayList<String>();
        var request =
                ListObjectsV2Request.builder().bucket(bucket).prefix(below).delimiter(delimiter);
        String token;
        do {
            var page = call("list", directory, () -> page(request.build()));
            page.contents().forEach(object -> keys.add(object.key()));
            page.commonPrefixes().forEach(common -> keys.add(common.prefix()));
            token = page.nextContinuationToken();
            request.continuationToken(token);
        } while (!Strings.isNullOrEmpty(token));
        return keys;
    }

    private ListObjectsV2Response page(ListObjectsV2Request request) {
        var page = s3.listObjectsV2(request);
        if (page.isTruncated() == null) {
            throw SdkClientException.create("the response is not a listing of S3");
        }
        return page;
    }

    @Override
    public boolean exists(String name) {
        return call("read", name, () -> isFound(name));
    }

    /** The response to a HEAD has no error code, so its 404 could also be that of a proxy. */
    private boolean isFound(String name) {
        return ifFound(() -> range(name, 0, 1)).isPresent();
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
            var bytes = s3.getObjectAsBytes(
                    get -> get.bucket(bucket).key(prefix + name).range(range));
            // A server may ignore the range. But a proxy's page about an outage may have the status 200 too.
            if (bytes.response().sdkHttpResponse().statusCode() != PARTIAL_CONTENT
                    && bytes.response().eTag() == null) {
                throw SdkClientException.create("the response is not an object of S3");
            }
            return bytes.asByteBuffer();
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
        keys(name, below, null).forEach(key -> delete(key.substring(prefix.length())));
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
    public Optional<String> advice() {
        try {
            return call("read the versioning of", "", new VersionedBucket(s3, bucket, prefix)::advice);
        } catch (BackupException unknown) {
            // The backups do not depend on these requests, so a server that cannot serve them must not fail a
            // verification.
            return Optional.of(Exceptions.messageOf(unknown));
        }
    }

    @Override
    public void stopRetrying() {
        retries.stop();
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

        private volatile boolean isClosed;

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
            if (isClosed) {
                // This ends the retries, for which close() waits.
                throw new CancellationException();
            }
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
         * Creates the object unless it exists, and returns whether it was created. If a response is lost, the repeated request finds
         * the object of the first one, and the result is false.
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
                    // An upload is also gone after an earlier attempt has completed it.
                    boolean mayExist = e.statusCode() == CONFLICT || e.statusCode() == NOT_FOUND;
                    if (e.statusCode() == PRECONDITION_FAILED || mayExist && isFound(name)) {
                        return false;
                    } else if (e.statusCode() == CONFLICT && uploadId != null) {
                        // Amazon's S3 does not complete such an upload any more.
                        throw new BackupException.UploadLost(sentence("write", name, e), e);
                    } else if (e.statusCode() != NOT_IMPLEMENTED) {
                        throw e;
                    }
                }
                // This server has no conditional writes. The check leaves a race of one round trip.
                boolean isAbsent = !isFound(name);
                if (isAbsent) {
                    request.accept(null);
                }
                return isAbsent;
            });
        }

        @Override
        public void close() {
            isClosed = true;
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
            if (e.statusCode() != NOT_FOUND || e instanceof NoSuchBucketException || Retries.isOfAnotherServer(e)) {
                throw e;
            }
            return Optional.empty();
        }
    }

    /** @param action the verb for the error message "cannot ACTION 'NAME'", such as "read" */
    private <T> T call(String action, String name, Supplier<T> request) {
        try {
            return retries.run(request, failure -> sentence(action, name, failure));
        } catch (SdkException e) {
            String sentence = sentence(action, name, e);
            if (e instanceof S3Exception rejected && LOST_PARTS.contains(Retries.codeOf(rejected))) {
                throw new BackupException.UploadLost(sentence, e);
            }
            throw ESSENTIAL_ACTIONS.contains(action) && isDenial(e)
                    ? new BackupException.Denied(sentence)
                    : new BackupException(sentence, e);
        }
    }

    private String sentence(String action, String name, SdkException failure) {
        return "cannot " + action + " '" + locate(name) + "': " + explain(failure);
    }

    private static boolean isDenial(SdkException failure) {
        return failure instanceof S3Exception rejected
                && (rejected.statusCode() == 401 || rejected.statusCode() == 403)
                && !Retries.isTemporary(rejected);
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
        String cause = Throwables.getRootCause(failure).toString().replace('\n', ' ');
        return Throwables.getCausalChain(failure).stream().anyMatch(SSLHandshakeException.class::isInstance)
                ? "TLS failed (" + cause + "); if the server has a private CA, set AWS_CA_BUNDLE to its PEM file"
                : "the request failed (" + cause + "); check that the server runs, and AWS_ENDPOINT_URL";
    }
}
