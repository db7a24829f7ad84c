package io.aitta.api.grpc;

import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.security.Principal;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.FlowShape;
import org.apache.pekko.stream.Inlet;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.stage.AbstractInOutHandler;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;

/**
 * Fails a stream of responses when its caller loses the permission for its request. It checks before each response, and
 * regularly in between, so that an idle watch ends too. It buffers nothing.
 */
final class PermissionStage extends GraphStage<FlowShape<Message, Message>> {
    private final Inlet<Message> in = Inlet.create("PermissionStage.in");
    private final Outlet<Message> out = Outlet.create("PermissionStage.out");
    private final FlowShape<Message, Message> shape = FlowShape.of(in, out);
    private final GrpcAuthorizer.CallerPermissions rights;
    private final Message request;

    PermissionStage(GrpcAuthorizer.CallerPermissions rights, Message request) {
        this.rights = rights;
        this.request = request;
    }

    @Override
    public FlowShape<Message, Message> shape() {
        return shape;
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    private final class Logic extends TimerGraphStageLogic {
        Logic() {
            super(shape);
            setHandlers(in, out, new AbstractInOutHandler() {
                @Override
                public void onPush() {
                    if (isStillPermitted()) {
                        push(out, grab(in));
                    }
                }

                @Override
                public void onPull() {
                    pull(in);
                }
            });
        }

        @Override
        public void preStart() {
            if (rights.isRevocable()) {
                scheduleWithFixedDelay(this, Principal.RECHECK_INTERVAL, Principal.RECHECK_INTERVAL);
            }
        }

        @Override
        public void onTimer(Object key) {
            isStillPermitted();
        }

        /** Checks the caller's permission again. If it is gone, fails the stream and returns false. */
        private boolean isStillPermitted() {
            try {
                rights.require(request);
                return true;
            } catch (ApiException denied) {
                failStage(denied);
                return false;
            }
        }
    }
}
