package io.aitta.api.http;

import io.aitta.api.Call;
import io.aitta.api.scan.KeyBrowser;
import io.aitta.platform.config.SettingsReport;
import io.aitta.proto.v1.BrowseElementsRequest;
import io.aitta.proto.v1.BrowseElementsResponse;
import io.aitta.proto.v1.BrowseKeysRequest;
import io.aitta.proto.v1.BrowseKeysResponse;
import io.aitta.proto.v1.GetConfigRequest;
import io.aitta.proto.v1.GetConfigResponse;
import io.aitta.proto.v1.GetLoggerRequest;
import io.aitta.proto.v1.Http;
import io.aitta.proto.v1.ListLoggersRequest;
import io.aitta.proto.v1.ListLoggersResponse;
import io.aitta.proto.v1.LoggerLevel;
import java.util.concurrent.CompletionStage;

/** The service that only the HTTP port offers, for one call: the key browser, the settings and the log levels. */
public record HttpService(KeyBrowser keyBrowser, SettingsReport settings, Call call) implements Http {
    @Override
    public CompletionStage<BrowseKeysResponse> browseKeys(BrowseKeysRequest request) {
        return keyBrowser.browseKeys(request, call);
    }

    @Override
    public CompletionStage<BrowseElementsResponse> browseElements(BrowseElementsRequest request) {
        return keyBrowser.browseElements(request, call);
    }

    @Override
    public CompletionStage<GetConfigResponse> getConfig(GetConfigRequest request) {
        return settings.getConfig(request);
    }

    @Override
    public CompletionStage<ListLoggersResponse> listLoggers(ListLoggersRequest request) {
        return LogLevels.listLoggers(request);
    }

    @Override
    public CompletionStage<LoggerLevel> getLogger(GetLoggerRequest request) {
        return LogLevels.getLogger(request);
    }
}
