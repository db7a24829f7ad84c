package io.aitta.client.transport;

import static java.util.Objects.requireNonNull;

import io.aitta.client.Endpoint;
import io.grpc.EquivalentAddressGroup;
import io.grpc.NameResolver;
import io.grpc.Status;
import io.grpc.StatusOr;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

/**
 * Resolves a host name with an underscore, such as Docker Compose's {@code shop_aitta_1}. gRPC's own resolver rejects
 * such a name, because {@link URI} does. gRPC asks again when a connection fails, so a container may change its address.
 */
final class UnderscoreResolver extends NameResolver {
    private static final String SCHEME = "aitta";

    private final Endpoint node;
    private final Executor blockingExecutor;
    private final AtomicBoolean isResolving = new AtomicBoolean();

    @SuppressWarnings("NullAway.Init") // set by start
    private Listener2 listener;

    private UnderscoreResolver(Endpoint node, Executor blockingExecutor) {
        this.node = node;
        this.blockingExecutor = blockingExecutor;
    }

    @SuppressWarnings("deprecation") // the alternative would register the resolver for all channels of the application
    static NettyChannelBuilder channelTo(Endpoint node) {
        return NettyChannelBuilder.forTarget(SCHEME + ":///" + node).nameResolverFactory(new Factory() {
            @Override
            public NameResolver newNameResolver(URI target, Args arguments) {
                return new UnderscoreResolver(node, requireNonNull(arguments.getOffloadExecutor()));
            }

            @Override
            public String getDefaultScheme() {
                return SCHEME;
            }
        });
    }

    @Override
    public String getServiceAuthority() {
        return node.toString();
    }

    @Override
    public void start(Listener2 listener) {
        this.listener = listener;
        refresh();
    }

    @Override
    public void refresh() {
        if (isResolving.compareAndSet(false, true)) {
            blockingExecutor.execute(this::resolve);
        }
    }

    private void resolve() {
        try {
            var addresses = Stream.of(InetAddress.getAllByName(node.host()))
                    .map(address -> new EquivalentAddressGroup(new InetSocketAddress(address, node.port())))
                    .toList();
            isResolving.set(false);
            listener.onResult(ResolutionResult.newBuilder()
                    .setAddressesOrError(StatusOr.fromValue(addresses))
                    .build());
        } catch (UnknownHostException e) {
            isResolving.set(false);
            listener.onError(Status.UNAVAILABLE
                    .withDescription("Unable to resolve host " + node.host())
                    .withCause(e));
        }
    }

    @Override
    public void shutdown() {}
}
