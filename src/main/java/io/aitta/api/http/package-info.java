/**
 * The HTTP port: the JSON admin API, keys as raw values, other requests for data as JSON, health checks, the OpenAPI document and the dashboard's files.
 *
 * <p>Start reading at {@link io.aitta.api.http.HttpServer}, then {@link io.aitta.api.http.ApiServer}.
 *
 * <p><b>HTTP requests</b> for keys become {@code Get}, {@code Set} and {@code Delete} of the gRPC service
 * ({@code KeyCodec}), and those for transactions, ranges, snapshots and leases become its other methods
 * ({@code JsonCodec}), with the same permissions, quotas and admission.
 *
 * <p><b>Pekko Management</b> combines the routes ({@code AdminRoutes}, {@code ProbeRoutes}) and runs the health checks, in
 * an actor system that does no disk I/O ({@code HttpSystem}). {@code HttpServer} binds the port, and guards all routes.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which HTTP/1.1 input is accepted, and which connection is displaced: {@code RequestFramer},
 *       {@code HttpListener}.
 * </ul>
 */
package io.aitta.api.http;
