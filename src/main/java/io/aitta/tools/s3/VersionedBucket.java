package io.aitta.tools.s3;

import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.ExpirationStatus;
import software.amazon.awssdk.services.s3.model.LifecycleRule;
import software.amazon.awssdk.services.s3.model.LifecycleRuleFilter;
import software.amazon.awssdk.services.s3.model.S3Exception;

/**
 * Finds out whether a bucket keeps the objects below a prefix for ever after they were deleted. Retention does not delete their versions
 * itself, because versioning is how an owner protects backups from stolen credentials.
 *
 * @param prefix empty, or ends with a slash
 */
record VersionedBucket(S3Client s3, String bucket, String prefix) {
    /** A sentence with the lifecycle rule that the bucket needs; empty if it needs none. */
    Optional<String> advice() {
        if (!isVersioned()) {
            return Optional.empty();
        }
        var rules = rules();
        if (rules.filter(this::freeDeletedObjects).isPresent()) {
            return Optional.empty();
        }
        return Optional.of("the bucket '" + bucket + "' is versioned, so deleting a file frees no space, and leaves a"
                + " delete marker that slows listings down. "
                + (rules.isPresent()
                        ? "Add this lifecycle rule: "
                        : "Its lifecycle rules cannot be read (s3:GetLifecycleConfiguration). They must include this one: ")
                + rule());
    }

    private String rule() {
        return "{\"ID\":\"aitta-" + prefix + "\",\"Status\":\"Enabled\",\"Filter\":{\"Prefix\":\"" + prefix + "\"},"
                + "\"NoncurrentVersionExpiration\":{\"NoncurrentDays\":1},"
                + "\"Expiration\":{\"ExpiredObjectDeleteMarker\":true}}";
    }

    /** A bucket whose versioning is suspended still gets delete markers. */
    private boolean isVersioned() {
        return unlessRejected(
                        () -> s3.getBucketVersioning(get -> get.bucket(bucket)).status() != null)
                .orElseGet(this::hasVersionedObject);
    }

    /** This needs only the permissions to list and to read. */
    private boolean hasVersionedObject() {
        return s3.listObjectsV2(list -> list.bucket(bucket).prefix(prefix).maxKeys(1)).contents().stream()
                .flatMap(object ->
                        unlessRejected(
                                () -> s3.headObject(head -> head.bucket(bucket).key(object.key())))
                                .stream())
                .anyMatch(head -> head.versionId() != null && !head.versionId().equals("null"));
    }

    /** Empty if the rules cannot be read. */
    private Optional<List<LifecycleRule>> rules() {
        return unlessRejected(() -> {
            try {
                return s3.getBucketLifecycleConfiguration(get -> get.bucket(bucket))
                        .rules();
            } catch (S3Exception e) {
                if (!Retries.codeOf(e).equals("NoSuchLifecycleConfiguration")) {
                    throw e;
                }
                return List.of();
            }
        });
    }

    private boolean freeDeletedObjects(List<LifecycleRule> rules) {
        var applied = rules.stream().filter(this::coversAllObjects).toList();
        // Each name is written only once, so a rule that keeps some newer versions never removes the only one.
        boolean removesVersions = applied.stream()
                .map(LifecycleRule::noncurrentVersionExpiration)
                .filter(Objects::nonNull)
                .anyMatch(expiration -> Objects.requireNonNullElse(expiration.newerNoncurrentVersions(), 0) == 0);
        boolean removesMarkers = applied.stream()
                .map(LifecycleRule::expiration)
                .filter(Objects::nonNull)
                .anyMatch(expiration -> Objects.equals(expiration.expiredObjectDeleteMarker(), true));
        return removesVersions && removesMarkers;
    }

    @SuppressWarnings("deprecation") // Older rules have their prefix outside the filter.
    private boolean coversAllObjects(LifecycleRule rule) {
        var filter = Objects.requireNonNullElseGet(
                rule.filter(), () -> LifecycleRuleFilter.builder().build());
        String covered = Objects.requireNonNullElse(filter.prefix(), Objects.requireNonNullElse(rule.prefix(), ""));
        return rule.status() == ExpirationStatus.ENABLED
                && prefix.startsWith(covered)
                && filter.and() == null
                && filter.tag() == null
                && filter.objectSizeGreaterThan() == null
                && filter.objectSizeLessThan() == null;
    }

    /** Empty if the credentials lack the permission for a request, or the server does not implement it. */
    private static <T> Optional<T> unlessRejected(Supplier<T> request) {
        try {
            return Optional.of(request.get());
        } catch (S3Exception e) {
            if (Retries.isTemporary(e) && !Retries.isOfAnotherServer(e)) {
                throw e;
            }
            return Optional.empty();
        }
    }
}
