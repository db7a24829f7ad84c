/**
 * The gRPC port: it validates HTTP/2 frames, authorizes each request, dispatches it to its
 * service, and serves streaming sessions.
 *
 * <p>Start reading at {@link io.aitta.api.grpc.GrpcServer}, then {@link io.aitta.api.grpc.RpcRouter}.
 *
 * <p><b>Streaming sessions</b> carry many calls over one gRPC stream, without the cost of a stream for each.
 * {@code PipelineStage} applies backpressure while the client does not read the responses.
 *
 * <p><b>Admin is served by Pekko gRPC's generated handler</b> ({@code AdminHandler}). {@code RpcRouter} checks the token
 * and charges the request to the memory budget before the handler decodes it, and checks the permission afterwards.
 *
 * <p><b>The other services have our own dispatch</b> ({@code RpcRouter}, {@code Rpc}), as have the two methods of Admin
 * that give clients the topology. A generated handler starts a stream for each request, copies the request, and
 * continues in the JVM's common pool, which is too costly for reads and writes.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which HTTP/2 frames and headers are accepted: {@code FrameValidator}, {@code Http2Guard}.
 * </ul>
 */
package io.aitta.api.grpc;
