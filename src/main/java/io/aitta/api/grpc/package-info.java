/**
 * The gRPC port: it validates HTTP/2 frames, authorizes each request, dispatches it to its
 * service, and serves streaming sessions.
 *
 * <p>Start reading at {@link io.aitta.api.grpc.GrpcServer}, then {@link io.aitta.api.grpc.RpcRouter}.
 *
 * <p><b>Streaming sessions</b> carry many calls over one gRPC stream, without the cost of a stream for each.
 * {@code PipelineStage} applies backpressure while the client does not read the responses.
 *
 * <p><b>Dispatch is our own</b> ({@code RpcRouter}). A request must be charged to the memory budget before it is
 * decoded, and authorized after. Pekko gRPC's generated handlers have no place for either. Behind our checks they
 * decoded each request a second time, and served a third fewer unary reads.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>Which HTTP/2 frames and headers are accepted: {@code FrameValidator}, {@code Http2Guard}.
 * </ul>
 */
package io.aitta.api.grpc;
