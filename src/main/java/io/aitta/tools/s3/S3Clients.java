package io.aitta.tools.s3;

import io.aitta.common.Plaintext;
import io.aitta.common.TrustFile;
import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.LocalPaths;
import io.aitta.tools.backup.BackupException;
import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.net.ssl.TrustManager;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.auth.credentials.AwsSessionCredentials;
import software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.client.config.ClientOverrideConfiguration;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.http.urlconnection.UrlConnectionHttpClient;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.regions.providers.DefaultAwsRegionProviderChain;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.sts.StsClient;
import software.amazon.awssdk.utils.cache.CachedSupplier;
import software.amazon.awssdk.utils.cache.RefreshResult;

/**
 * Configures the S3 client from the environment variables of the AWS CLI. The client repeats no request: see {@link Retries}.
 *
 * @param warnings is told while the services that provide the first credentials and the region keep failing
 */
record S3Clients(
        Map<String, String> environment, Consumer<String> warnings, Retries.Clock clock, Duration readTimeout) {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(10);
    static final Duration READ_TIMEOUT = Duration.ofSeconds(60);

    /**
     * The time limit of one attempt of a request. It ends an upload that the server has stopped reading, since a socket
     * has no timeout for writes.
     */
    private static final Duration ATTEMPT_TIMEOUT = Duration.ofMinutes(5);

    /** Temporary credentials are renewed this long before they expire, so that this machine's clock may be behind. */
    private static final Duration RENEWAL_MARGIN = Duration.ofMinutes(5);

    /** Until this long before they expire, the old credentials stay in use if a renewal fails. */
    private static final Duration STALE_MARGIN = Duration.ofMinutes(1);

    /** The SDK's chain fails in the same way whether this machine has no role, or the service for its role is down. */
    private static final String NO_CREDENTIALS =
            "there are no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
                    + " Neither ~/.aws/credentials nor the role of this container or instance gave any";

    /**
     * @throws ConfigException if a variable is invalid or missing
     * @throws BackupException if a service has not provided the credentials or the region. It may work later, so this must not
     *     be a {@link ConfigException}, after which systemd does not restart a continuous backup
     */
    S3Client create() {
        var endpoint = variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL").map(S3Clients::endpoint);
        var http = http();
        var credentials = credentials(endpoint.isPresent());
        // A secret key only signs requests, but a session token is sent with them.
        if (endpoint.isPresent()
                && obtain(credentials::resolveCredentials, failure -> NO_CREDENTIALS)
                        instanceof AwsSessionCredentials) {
            protect("the session token", endpoint.get(), http);
        }
        var client = S3Client.builder()
                .credentialsProvider(credentials)
                .region(region(endpoint.isPresent()))
                .httpClientBuilder(http)
                .overrideConfiguration(S3Clients::configure)
                // Many servers reject the trailing checksums and the chunked encoding that the SDK sends by default.
                .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
                .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED)
                .serviceConfiguration(s3 -> s3.chunkedEncodingEnabled(false).expectContinueEnabled(false));
        // A self-hosted server seldom has a DNS name for each bucket.
        endpoint.ifPresent(url -> client.endpointOverride(url).forcePathStyle(true));
        return client.build();
    }

    private static void configure(ClientOverrideConfiguration.Builder client) {
        client.retryStrategy(AwsRetryStrategy.doNotRetry())
                .apiCallAttemptTimeout(ATTEMPT_TIMEOUT)
                .addExecutionInterceptor(new CompleteResponses());
    }

    /** @param describe returns the sentence for a failure */
    private <T> T obtain(Supplier<T> request, Function<SdkException, String> describe) {
        try {
            return new Retries(clock, warnings).run(request, describe);
        } catch (SdkException e) {
            throw Retries.isTemporary(e)
                    ? new BackupException(describe.apply(e), e)
                    : new ConfigException(describe.apply(e));
        }
    }

    private UrlConnectionHttpClient.Builder http() {
        var http = UrlConnectionHttpClient.builder()
                .connectionTimeout(CONNECT_TIMEOUT)
                .socketTimeout(readTimeout);
        variable("AWS_CA_BUNDLE")
                .map(S3Clients::trusting)
                .ifPresent(trust -> http.tlsTrustManagersProvider(() -> trust));
        return http;
    }

    /** Applies the rule of {@link Plaintext} to a client that sends a secret to this URL. */
    private void protect(String secret, URI url, UrlConnectionHttpClient.Builder http) {
        if (url.getScheme().equals("https") || Plaintext.isAllowedBy(environment)) {
            return;
        } else if (!Plaintext.isLoopback(url.getHost())) {
            throw new ConfigException(Plaintext.rejection(secret, url.getAuthority(), "use an https:// endpoint"));
        }
        http.proxyConfiguration(
                proxy -> proxy.useEnvironmentVariablesValues(false).useSystemPropertyValues(false));
    }

    /**
     * The value of the first of these environment variables that is set. An empty value counts as unset, because a Helm
     * chart or a systemd unit may leave one.
     */
    private Optional<String> variable(String... names) {
        return Stream.of(names)
                .map(name -> environment.getOrDefault(name, "").strip())
                .filter(value -> !value.isEmpty())
                .findFirst();
    }

    private static URI endpoint(String text) {
        String wanted =
                "AWS_ENDPOINT_URL must be an http:// or https:// URL without a user, such as https://s3.example.com";
        try {
            var url = new URI(text);
            if (!text.matches("https?://.*") || url.getHost() == null || url.getUserInfo() != null) {
                throw new ConfigException(wanted);
            }
            return url;
        } catch (URISyntaxException e) {
            throw new ConfigException(wanted + ": " + e.getReason());
        }
    }

    private Region region(boolean hasEndpoint) {
        return variable("AWS_REGION", "AWS_DEFAULT_REGION")
                .map(Region::of)
                .orElseGet(
                        () -> hasEndpoint
                                ? Region.US_EAST_1
                                : obtain(
                                        new DefaultAwsRegionProviderChain()::getRegion,
                                        failure ->
                                                "set AWS_REGION to the region of the bucket, or AWS_ENDPOINT_URL to your S3 server."
                                                        + " Neither ~/.aws/config nor the metadata service of this instance gave a region"));
    }

    private AwsCredentialsProvider credentials(boolean hasEndpoint) {
        var id = variable("AWS_ACCESS_KEY_ID");
        var secret = variable("AWS_SECRET_ACCESS_KEY");
        if (id.isPresent() != secret.isPresent()) {
            throw new ConfigException("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
        }
        if (id.isPresent()) {
            var token = variable("AWS_SESSION_TOKEN");
            return StaticCredentialsProvider.create(
                    token.isPresent()
                            ? AwsSessionCredentials.create(id.get(), secret.get(), token.get())
                            : AwsBasicCredentials.create(id.get(), secret.get()));
        }
        var tokenFile = variable("AWS_WEB_IDENTITY_TOKEN_FILE");
        if (tokenFile.isPresent()) {
            return webIdentity(LocalPaths.of(tokenFile.get()), region(hasEndpoint));
        }
        var others = DefaultCredentialsProvider.builder().build();
        try {
            obtain(others::resolveCredentials, failure -> NO_CREDENTIALS);
            return others;
        } catch (RuntimeException e) {
            others.close();
            throw e;
        }
    }

    /**
     * Exchanges a token for temporary credentials, and reads the file again for each renewal. The SDK's default chain
     * would ignore AWS_CA_BUNDLE, and would hide a rejection by falling back to the role of the machine.
     */
    private AwsCredentialsProvider webIdentity(Path tokenFile, Region region) {
        String role = variable("AWS_ROLE_ARN")
                .orElseThrow(() -> new ConfigException("set both AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN"));
        try {
            readToken(tokenFile);
        } catch (SdkClientException e) {
            throw new ConfigException(e.getMessage() + "; check AWS_WEB_IDENTITY_TOKEN_FILE");
        }
        var http = http();
        var builder = StsClient.builder()
                .credentialsProvider(AnonymousCredentialsProvider.create())
                .region(region)
                .overrideConfiguration(S3Clients::configure)
                .httpClientBuilder(http);
        variable("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL")
                .map(S3Clients::endpoint)
                .ifPresent(url -> {
                    protect("the web identity token", url, http);
                    builder.endpointOverride(url);
                });
        var sts = builder.build();
        // The SDK's own provider keeps expired credentials for over a minute after each failed renewal, whatever
        // Retries does.
        var cache = CachedSupplier.builder(() -> assumeRole(sts, role, tokenFile))
                .staleValueBehavior(CachedSupplier.StaleValueBehavior.STRICT)
                .prefetchJitterEnabled(false)
                .build();
        AwsCredentialsProvider provider = cache::get;
        try {
            obtain(
                    provider::resolveCredentials,
                    failure -> "cannot assume the role '" + role + "': " + failure.getMessage()
                            + "; check AWS_WEB_IDENTITY_TOKEN_FILE, the role's trust policy, and that STS can be reached");
            return provider;
        } catch (RuntimeException e) {
            sts.close();
            throw e;
        }
    }

    private RefreshResult<AwsSessionCredentials> assumeRole(StsClient sts, String role, Path tokenFile) {
        var granted = sts.assumeRoleWithWebIdentity(request -> request.roleArn(role)
                        .roleSessionName(variable("AWS_ROLE_SESSION_NAME").orElse("aitta"))
                        .webIdentityToken(readToken(tokenFile)))
                .credentials();
        return RefreshResult.builder(AwsSessionCredentials.create(
                        granted.accessKeyId(), granted.secretAccessKey(), granted.sessionToken()))
                .prefetchTime(granted.expiration().minus(RENEWAL_MARGIN))
                .staleTime(granted.expiration().minus(STALE_MARGIN))
                .build();
    }

    /** Fails with an exception of the SDK, so that a failed renewal is retried like any request. */
    private static String readToken(Path file) {
        try {
            return Files.readString(file).strip();
        } catch (IOException e) {
            throw SdkClientException.create("cannot read the token: " + e, e);
        }
    }

    private static TrustManager[] trusting(String bundle) {
        try {
            return new TrustManager[] {new TrustFile(LocalPaths.of(bundle))};
        } catch (IOException | GeneralSecurityException e) {
            throw new ConfigException(
                    "AWS_CA_BUNDLE must be a PEM file of certificates; '" + bundle + "' is not: " + e);
        }
    }
}
