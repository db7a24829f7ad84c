package io.aitta.platform.security;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import com.google.protobuf.UnknownFieldSet;
import io.aitta.common.HostPort;
import io.aitta.common.OutsideText;
import io.aitta.common.UserSyntax;
import io.aitta.platform.config.LogLevelSettings;
import io.aitta.platform.config.SettingKeys;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.proto.v1.StoreScriptRequest;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.pekko.http.javadsl.model.AttributeKeys;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs administrative requests and rejected requests to the logger {@code aitta.audit}, one line each, without tokens,
 * keys or values. It logs at most {@link #REJECTIONS_A_SECOND} rejections per second, so that rejected clients cannot
 * fill the disk, and reports how many it suppressed. Thread-safe.
 */
public final class AuditLog {
    public static final String LOGGER = LogLevelSettings.AUDIT_LOGGER;
    static final int REJECTIONS_A_SECOND = 50;
    private static final int MAX_DETAIL = 400;
    private static final Logger log = LoggerFactory.getLogger(LOGGER);

    private final AtomicLong second = new AtomicLong();
    private final AtomicInteger rejections = new AtomicInteger();

    /**
     * Logs an administrative request.
     *
     * @param from the caller's address
     * @param action such as {@code grpc Admin/DropTable}
     * @param detail the request as {@link #text} returns it. It is shortened, and control characters are escaped
     * @param outcome {@code done}, or the reason of the failure
     */
    public void requested(String who, String from, String action, String detail, String outcome) {
        log.info(
                "requested: who={} from={} action=\"{}\" outcome={} detail=\"{}\"",
                who,
                from,
                plain(action),
                outcome,
                plain(detail));
    }

    /** Returns the address of a caller; {@code -} if it is not known. */
    public static String from(HttpRequest request) {
        return request.getAttribute(AttributeKeys.remoteAddress)
                .flatMap(address -> address.getAddress().map(ip -> HostPort.of(ip.getHostAddress(), address.getPort())))
                .orElse("-");
    }

    /**
     * Returns an administrative request as one line of text, with token hashes and script sources redacted.
     * Administrative requests contain no keys or values.
     */
    public static String text(Message request) {
        var shown = request.toBuilder().setUnknownFields(UnknownFieldSet.getDefaultInstance());
        var hash = request.getDescriptorForType().findFieldByName("token_hash");
        if (hash != null) {
            shown.setField(hash, "(redacted)");
        }
        if (shown instanceof StoreScriptRequest.Builder store && store.hasScript()) {
            store.getScriptBuilder().setSource(ByteString.copyFromUtf8("(redacted)"));
        }
        // The settings that need a restart include passwords.
        if (shown instanceof SetSettingRequest.Builder set && !SettingKeys.isLive(SettingKeys.whole(set.getKey()))) {
            set.setValue("(redacted)");
        }
        return TextFormat.printer().printToString(shown).replaceAll("\\s+", " ").strip();
    }

    /**
     * Logs a rejected request.
     *
     * @param who {@code -} if the caller is unknown
     * @param reason a stable, machine-readable code
     * @param why a human-readable reason
     */
    public void rejected(String who, String from, String action, String reason, String why) {
        long now = System.nanoTime() / 1_000_000_000;
        long last = second.get();
        if (last != now && second.compareAndSet(last, now)) {
            int leftOut = rejections.getAndSet(0) - REJECTIONS_A_SECOND;
            if (leftOut > 0) {
                log.warn("rejected: {} more requests, not logged one by one", leftOut);
            }
        }
        if (rejections.incrementAndGet() <= REJECTIONS_A_SECOND) {
            log.warn(
                    "rejected: who={} from={} action=\"{}\" reason={} detail=\"{}\"",
                    who,
                    from,
                    plain(action),
                    reason,
                    plain(why));
        }
    }

    /** Formats text for a quoted field. A double quote would end the field, and let the rest pass for other fields. */
    private static String plain(String text) {
        return OutsideText.line(UserSyntax.withoutTokens(text), MAX_DETAIL).replace('"', '\'');
    }
}
