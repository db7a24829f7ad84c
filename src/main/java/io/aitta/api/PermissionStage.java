package io.aitta.api;

import io.aitta.platform.security.Principal;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.FlowShape;
import org.apache.pekko.stream.Inlet;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.stage.AbstractInOutHandler;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;

/**
 * Fails a stream when its caller loses the permission for its request. It checks before each element, and
 * regularly in between, so that an idle watch ends too. It buffers nothing.
 */
public final class PermissionStage<T> extends GraphStage<FlowShape<T, T>> {
    private final Inlet<T> in = Inlet.create("PermissionStage.in");
    private final Outlet<T> out = Outlet.create("PermissionStage.out");
    private final FlowShape<T, T> shape = FlowShape.of(in, out);
    private final Runnable check;

    /** @param check throws {@link ApiException} if the permission is gone */
    public PermissionStage(Runnable check) {
        this.check = check;
    }

    @Override
    public FlowShape<T, T> shape() {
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
            scheduleWithFixedDelay(this, Principal.RECHECK_INTERVAL, Principal.RECHECK_INTERVAL);
        }

        @Override
        public void onTimer(Object key) {
            isStillPermitted();
        }

        /** Checks the caller's permission again. If it is gone, fails the stream and returns false. */
        private boolean isStillPermitted() {
            try {
                check.run();
                return true;
            } catch (ApiException denied) {
                failStage(denied);
                return false;
            }
        }
    }
}
