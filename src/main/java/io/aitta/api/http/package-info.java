/**
 * The HTTP port: the JSON admin API, keys as raw values, transactions, health checks, the OpenAPI document and the dashboard's files.
 *
 * <p>Start reading at {@link io.aitta.api.http.HttpServer}, then {@link io.aitta.api.http.ApiServer}.
 *
 * <p><b>HTTP requests</b> for keys become {@code Get}, {@code Set} and {@code Delete} of the gRPC service
 * ({@code KeyCodec}), and transactions become {@code Transaction} ({@code JsonCodec}), with the same permissions, quotas
 * and admission.
 *
 * <p><b>The server and its health checks are our own</b> ({@code HttpServer}). Pekko Management's own server does not
 * wait for requests in progress when it stops, and its health checks do not respond while the default dispatcher is
 * blocked.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which HTTP/1.1 input is accepted, and which connection is displaced: {@code RequestFramer},
 *       {@code HttpListener}.
 * </ul>
 */
package io.aitta.api.http;
