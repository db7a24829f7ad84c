/**
 * The gRPC port: it validates HTTP/2 frames, authorizes each request, dispatches it to its
 * service, and serves streaming sessions.
 *
 * <p>Start reading at {@link io.aitta.api.grpc.GrpcServer}, then {@link io.aitta.api.grpc.RpcRouter}.
 */
package io.aitta.api.grpc;
