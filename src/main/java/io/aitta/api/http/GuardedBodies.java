package io.aitta.api.http;

import io.aitta.api.ApiException;
import io.aitta.api.ClientConnection;
import io.aitta.api.PermissionStage;
import io.aitta.api.http.HttpGuard.Verdict;
import java.util.function.Consumer;
import org.apache.pekko.http.javadsl.model.HttpEntities;
import org.apache.pekko.http.javadsl.model.HttpEntity;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.http.javadsl.model.RequestEntity;
import org.apache.pekko.http.javadsl.model.UniversalEntity;
import org.apache.pekko.util.ByteString;

/**
 * Ends the streamed bodies of one request and its response when the caller loses the permission for that request. This
 * covers uploads, downloads and event streams of all routes, including those of an application that embeds the node.
 *
 * @param audit gets the reason why a body is ended
 */
record GuardedBodies(Verdict verdict, Consumer<ApiException> audit, ClientConnection connection) {
    /** Fails the body, so that a request which was begun before a revocation is not executed after it. */
    HttpRequest guard(HttpRequest request) {
        if (request.entity() instanceof HttpEntity.Strict) {
            return request;
        }
        var stage = onDenial(why -> {
            throw why;
        });
        return request.entity() instanceof HttpEntity.Default sized
                ? request.withEntity((RequestEntity) keepingLength(sized, stage))
                : (HttpRequest) request.transformEntityDataBytes(stage);
    }

    /** Resets the connection. If the body failed instead, Pekko would log the URL, which may contain a key. */
    HttpResponse guard(HttpResponse response) {
        if (response.entity() instanceof HttpEntity.Strict) {
            return response;
        }
        var stage = onDenial(why -> connection.abort());
        return response.entity() instanceof HttpEntity.Default sized
                ? response.withEntity((RequestEntity) keepingLength(sized, stage))
                : response.transformEntityDataBytes(stage);
    }

    private PermissionStage<ByteString> onDenial(Consumer<ApiException> end) {
        return new PermissionStage<>(() -> verdict.recheck().get().ifPresent(audit.andThen(end)));
    }

    /** Pekko's own transformation would make the body chunked. */
    private static UniversalEntity keepingLength(HttpEntity.Default body, PermissionStage<ByteString> stage) {
        return HttpEntities.create(
                body.getContentType(),
                body.getContentLengthOption().orElseThrow(),
                body.getDataBytes().via(stage));
    }
}
