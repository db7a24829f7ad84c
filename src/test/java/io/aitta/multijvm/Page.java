package io.aitta.multijvm;

import com.fasterxml.jackson.databind.JsonNode;
import io.aitta.Await;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;

/** A page in a {@link Chromium}: its input, its content and its network requests. */
final class Page implements AutoCloseable {
    private static final Duration LIMIT = Duration.ofSeconds(15);

    /** The protocol's codes of keys that do not type a character. */
    private static final Map<String, Integer> CODES = Map.ofEntries(
            Map.entry("Tab", 9),
            Map.entry("Enter", 13),
            Map.entry("Escape", 27),
            Map.entry("PageUp", 33),
            Map.entry("PageDown", 34),
            Map.entry("End", 35),
            Map.entry("Home", 36),
            Map.entry("ArrowLeft", 37),
            Map.entry("ArrowUp", 38),
            Map.entry("ArrowRight", 39),
            Map.entry("ArrowDown", 40));

    /** A request that the page has made. */
    record Sent(String url, Map<String, String> headers) {}

    /** A response that replaces the node's. */
    record Instead(int status, String body) {
        /** The request gets no response, as from an overloaded node. */
        static final Instead SILENCE = new Instead(0, "");

        /** The connection is refused, as by a dead node. */
        static final Instead REFUSAL = new Instead(-1, "");
    }

    private final DevTools devTools;
    private final String session;
    private final String context;
    private final Queue<Sent> sent = new ConcurrentLinkedQueue<>();
    private final Queue<String> complaints = new ConcurrentLinkedQueue<>();
    private final Map<String, Instead> instead = new ConcurrentHashMap<>();

    Page(DevTools devTools, String session, String context) {
        this.devTools = devTools;
        this.session = session;
        this.context = context;
        devTools.listen(session, this::told);
        for (var domain : List.of("Page", "Runtime", "Network", "Log")) {
            call(domain + ".enable", Map.of());
        }
    }

    private void told(String event, JsonNode what) {
        switch (event) {
            case "Network.requestWillBeSent" -> {
                var headers = new ConcurrentHashMap<String, String>();
                what.at("/request/headers")
                        .properties()
                        .forEach(header -> headers.put(
                                header.getKey().toLowerCase(Locale.ROOT),
                                header.getValue().asText()));
                sent.add(new Sent(what.at("/request/url").asText(), headers));
            }
            case "Runtime.exceptionThrown" ->
                complaints.add(
                        what.at("/exceptionDetails/exception/description").asText(what.toString()));
            case "Log.entryAdded" -> {
                // A network error is not an error of the page.
                if (!what.at("/entry/source").asText().equals("network")) {
                    complaints.add(what.at("/entry/text").asText());
                }
            }
            case "Page.javascriptDialogOpening" ->
                complaints.add("a dialog: " + what.get("message").asText());
            case "Fetch.requestPaused" -> respond(what);
            default -> {
                // Other events are not needed.
            }
        }
    }

    private JsonNode call(String method, Map<String, ?> parameters) {
        return devTools.call(session, method, parameters);
    }

    // ---- input ------------------------------------------------------------------------------------------------------

    void open(String url) {
        call("Page.navigate", Map.of("url", url));
        await("document.readyState === 'complete' && location.href.startsWith('" + url + "')");
    }

    void reload() {
        evaluate("window.isBeforeReload = true");
        call("Page.reload", Map.of());
        await("!window.isBeforeReload && document.readyState === 'complete'");
    }

    void press(String... keys) {
        for (var key : keys) {
            var event = new HashMap<String, Object>(Map.of("key", key, "code", key));
            event.put("windowsVirtualKeyCode", CODES.get(key));
            event.put("type", key.equals("Enter") ? "keyDown" : "rawKeyDown");
            if (key.equals("Enter")) {
                event.put("text", "\r");
            }
            call("Input.dispatchKeyEvent", event);
            call("Input.dispatchKeyEvent", Map.of("type", "keyUp", "key", key, "code", key));
        }
    }

    void type(String text) {
        call("Input.insertText", Map.of("text", text));
    }

    /** Scrolls to an element, and returns the point in its middle. */
    private JsonNode reach(String selector) {
        evaluate("one(" + quoted(selector) + ").scrollIntoView({block: 'center', behavior: 'instant'})");
        return evaluate("(() => { const box = one(" + quoted(selector) + ").getBoundingClientRect();"
                + " return {x: box.left + box.width / 2, y: box.top + box.height / 2}; })()");
    }

    void tap(String selector) {
        call("Input.dispatchTouchEvent", Map.of("type", "touchStart", "touchPoints", List.of(reach(selector))));
        call("Input.dispatchTouchEvent", Map.of("type", "touchEnd", "touchPoints", List.of()));
    }

    void click(String selector) {
        var middle = reach(selector);
        for (var type : List.of("mousePressed", "mouseReleased")) {
            call(
                    "Input.dispatchMouseEvent",
                    Map.of(
                            "type",
                            type,
                            "button",
                            "left",
                            "clickCount",
                            1,
                            "x",
                            middle.get("x").asDouble(),
                            "y",
                            middle.get("y").asDouble()));
        }
    }

    /** @param phone emulates a mobile device, with a touch screen of twice the resolution */
    void size(int width, int height, boolean phone) {
        call(
                "Emulation.setDeviceMetricsOverride",
                Map.of("width", width, "height", height, "deviceScaleFactor", phone ? 2 : 1, "mobile", phone));
        call("Emulation.setTouchEmulationEnabled", Map.of("enabled", phone));
    }

    /** Sets the color scheme that the system prefers: {@code light} or {@code dark}. */
    void prefer(String colorScheme) {
        call(
                "Emulation.setEmulatedMedia",
                Map.of("features", List.of(Map.of("name", "prefers-color-scheme", "value", colorScheme))));
    }

    // ---- content ----------------------------------------------------------------------------------------------------

    /** The value of a JavaScript expression, in which {@code one} and {@code all} find elements, and {@code said} their text. */
    JsonNode evaluate(String expression) {
        var result = call(
                "Runtime.evaluate",
                Map.of(
                        "expression",
                        "(() => { const one = (s) => document.querySelector(s);"
                                + " const all = (s) => [...document.querySelectorAll(s)];"
                                + " const said = (s) => one(s)?.textContent ?? '';"
                                + " return (" + expression + "); })()",
                        "returnByValue",
                        true));
        if (result.has("exceptionDetails")) {
            throw new AssertionError(expression + ": " + result.get("exceptionDetails"));
        }
        return result.path("result").path("value");
    }

    String text(String selector) {
        return evaluate("said(" + quoted(selector) + ")").asText();
    }

    List<String> texts(String selector) {
        return DevTools.JSON.convertValue(
                evaluate("all(" + quoted(selector) + ").map((e) => e.textContent)"),
                DevTools.JSON.getTypeFactory().constructCollectionType(List.class, String.class));
    }

    /** Waits until an expression is true. */
    void await(String condition) {
        await(condition, LIMIT);
    }

    void await(String condition, Duration limit) {
        Await.until(
                () -> condition + "; the page says: " + evaluate("document.body.innerText"),
                limit,
                () -> evaluate(condition).asBoolean());
    }

    /** Saves the visible part of the page as a PNG file. */
    void screenshot(Path file) {
        var data = call("Page.captureScreenshot", Map.of("format", "png"))
                .get("data")
                .asText();
        try {
            Files.createDirectories(file.getParent());
            Files.write(file, Base64.getDecoder().decode(data));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static String quoted(String text) {
        return DevTools.JSON.valueToTree(text).toString();
    }

    // ---- network ----------------------------------------------------------------------------------------------------

    List<Sent> sent() {
        return List.copyOf(sent);
    }

    /** Problems in the page: uncaught errors, actions that the browser has blocked, dialogs. */
    List<String> complaints() {
        return List.copyOf(complaints);
    }

    /** From now on, requests whose path ends with {@code end} get this response and do not reach the node. */
    void respond(String end, Instead response) {
        instead.put(end, response);
        call(
                "Fetch.enable",
                Map.of("patterns", List.of(Map.of("urlPattern", "*/aitta/v1/*"), Map.of("urlPattern", "*/ready"))));
    }

    /** From now on, the node serves all requests again. */
    void respondNothing() {
        instead.clear();
        call("Fetch.disable", Map.of());
    }

    private void respond(JsonNode paused) {
        var id = paused.get("requestId").asText();
        var path = URI.create(paused.at("/request/url").asText()).getPath();
        var response = instead.entrySet().stream()
                .filter(entry -> path.endsWith(entry.getKey()))
                .map(Map.Entry::getValue)
                .findFirst();
        if (response.isEmpty()) {
            devTools.send(session, "Fetch.continueRequest", Map.of("requestId", id));
        } else if (response.get().equals(Instead.REFUSAL)) {
            devTools.send(session, "Fetch.failRequest", Map.of("requestId", id, "errorReason", "ConnectionRefused"));
        } else if (!response.get().equals(Instead.SILENCE)) {
            var body = response.get().body().getBytes(StandardCharsets.UTF_8);
            devTools.send(
                    session,
                    "Fetch.fulfillRequest",
                    Map.of(
                            "requestId",
                            id,
                            "responseCode",
                            response.get().status(),
                            "responseHeaders",
                            List.of(Map.of("name", "content-type", "value", "application/json")),
                            "body",
                            Base64.getEncoder().encodeToString(body)));
        }
    }

    @Override
    public void close() {
        devTools.call(null, "Target.disposeBrowserContext", Map.of("browserContextId", context));
    }
}
