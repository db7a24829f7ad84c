/**
 * What all client ports share: errors, deadlines, admission control, the memory budget, request metrics and logs, and
 * the routing table. The ports are {@code grpc} and {@code http}; the services behind them are {@code keys},
 * {@code scan}, {@code watch}, {@code locks} and {@code admin}. The Redis port is in {@code redis.port}, above this package.
 *
 * <p>Start reading at {@link io.aitta.api.AdmissionControl} and {@link io.aitta.api.ApiException}.
 *
 * <p><b>Memory.</b> Every connection charges what it holds to the node's one {@code MemoryBudget}. Pipelines slow down
 * as it fills, and beyond it the largest consumer is closed. {@code Http2Streams} infers what Pekko's HTTP/2 engine
 * holds from the frames that pass.
 *
 * <h2>Where things are decided</h2>
 *
 * <ul>
 *   <li>How much memory a client may hold, and who is evicted: {@code MemoryBudget}, {@code PipelineWindow}.
 * </ul>
 */
package io.aitta.api;
