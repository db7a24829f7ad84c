package io.aitta.api.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.stream.Stream;

/** Sends HTTP requests for the keys of one table. Keys are written as in the URL, and may have a query. */
record KeyClient(InetSocketAddress address, String table) {
    private static final HttpClient CLIENT =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    record Response(int status, HttpHeaders headers, byte[] body) {
        String text() {
            return new String(body, StandardCharsets.UTF_8);
        }

        /** A member of the JSON body, by a JSON pointer such as {@code /entries/0/key}. */
        String at(String pointer) {
            try {
                return new ObjectMapper()
                        .readTree(assertStatus(200).body)
                        .requiredAt(pointer)
                        .asText();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        /** Null if the header is missing. */
        String header(String name) {
            return headers.firstValue(name).orElse(null);
        }

        Response assertStatus(int expected) {
            assertThat(status).as(text()).isEqualTo(expected);
            return this;
        }

        Response assertError(int expected, String reason) {
            assertThat(text()).contains("\"reason\":\"" + reason + "\"");
            return assertStatus(expected);
        }
    }

    /** @param headers names and values, alternating */
    Response get(String key, String... headers) {
        return send("GET", path(key), BodyPublishers.noBody(), headers);
    }

    Response put(String key, String value, String... headers) {
        return send("PUT", path(key), BodyPublishers.ofString(value), headers);
    }

    Response delete(String key, String... headers) {
        return send("DELETE", path(key), BodyPublishers.noBody(), headers);
    }

    Response transaction(String json, String... headers) {
        return post("transaction", json, headers);
    }

    /**
     * @param route the path below the table
     * @param json with single quotes in the place of double quotes
     */
    Response post(String route, String json, String... headers) {
        return send(
                "POST",
                "/aitta/v1/tables/" + table + "/" + route,
                BodyPublishers.ofString(json.replace('\'', '"')),
                Stream.concat(Stream.of("Content-Type", "application/json"), Stream.of(headers))
                        .toArray(String[]::new));
    }

    String path(String key) {
        return "/aitta/v1/tables/" + table + "/keys/" + key;
    }

    Response send(String method, String path, BodyPublisher body, String... headers) {
        var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + address.getPort() + path))
                .timeout(Duration.ofSeconds(30))
                .method(method, body);
        if (headers.length > 0) {
            request.headers(headers);
        }
        try {
            var response = CLIENT.send(request.build(), BodyHandlers.ofByteArray());
            return new Response(response.statusCode(), response.headers(), response.body());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Opens a connection and sends text, for requests that an HTTP client would not send. */
    Connection connect(String text) throws IOException {
        var socket = new Socket("127.0.0.1", address.getPort());
        socket.setSoTimeout(30_000);
        socket.getOutputStream().write(text.getBytes(StandardCharsets.US_ASCII));
        return new Connection(
                socket, new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.US_ASCII)));
    }

    record Connection(Socket socket, BufferedReader in) implements AutoCloseable {
        /** The status line of the next response; null if the server closes the connection first. */
        String statusLine() throws IOException {
            String line = in.readLine();
            while (line != null && !line.startsWith("HTTP/1.1 ")) {
                line = in.readLine();
            }
            return line;
        }

        @Override
        public void close() throws IOException {
            socket.close();
        }
    }
}
