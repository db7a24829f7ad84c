package io.aitta.api.leases;

import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.proto.v1.AcquireResponse;
import java.util.function.Function;
import org.apache.pekko.japi.function.Effect;
import org.apache.pekko.stream.Attributes;
import org.apache.pekko.stream.Outlet;
import org.apache.pekko.stream.SourceShape;
import org.apache.pekko.stream.stage.AbstractOutHandler;
import org.apache.pekko.stream.stage.AsyncCallback;
import org.apache.pekko.stream.stage.GraphStage;
import org.apache.pekko.stream.stage.GraphStageLogic;
import org.apache.pekko.stream.stage.TimerGraphStageLogic;
import org.jspecify.annotations.Nullable;

/** The responses to one call of {@code Acquire}. In whichever way the stream ends, it reports whether it has passed on a grant. */
public final class AcquireStage extends GraphStage<SourceShape<AcquireResponse>> {
    /** A call that has begun. */
    @FunctionalInterface
    public interface Begun {
        void end(boolean hasDeliveredGrant);
    }

    private final Outlet<AcquireResponse> out = Outlet.create("acquire.out");
    private final Function<AcquireListener, Begun> begin;

    public AcquireStage(Function<AcquireListener, Begun> begin) {
        this.begin = begin;
    }

    @Override
    public SourceShape<AcquireResponse> shape() {
        return SourceShape.of(out);
    }

    @Override
    public GraphStageLogic createLogic(Attributes attributes) {
        return new Logic();
    }

    private final class Logic extends TimerGraphStageLogic implements AcquireListener {
        private final AsyncCallback<Effect> inStage = createAsyncCallback(Effect::apply);
        private @Nullable Begun call;
        /** The response that waits for demand. A grant replaces a report of waiting. */
        private @Nullable AcquireResponse next;

        private boolean hasDeliveredGrant;

        Logic() {
            super(shape());
            setHandler(out, new AbstractOutHandler() {
                @Override
                public void onPull() {
                    deliver();
                }
            });
        }

        @Override
        public void preStart() {
            call = begin.apply(this);
            scheduleWithFixedDelay(this, Call.PROGRESS_INTERVAL, Call.PROGRESS_INTERVAL);
        }

        @Override
        public void postStop() {
            if (call != null) {
                call.end(hasDeliveredGrant);
            }
        }

        @Override
        public void onTimer(Object key) {
            offer(AcquireResponse.getDefaultInstance());
        }

        private void offer(AcquireResponse response) {
            next = next != null && next.getAcquired() ? next : response;
            deliver();
        }

        private void deliver() {
            AcquireResponse response = next;
            if (response != null && isAvailable(out)) {
                next = null;
                hasDeliveredGrant = response.getAcquired();
                push(out, response);
                if (hasDeliveredGrant) {
                    completeStage();
                }
            }
        }

        @Override
        public void onWaiting() {
            inStage.invoke(() -> offer(AcquireResponse.getDefaultInstance()));
        }

        @Override
        public void onAcquired(AcquireResponse response) {
            inStage.invoke(() -> offer(response));
        }

        @Override
        public void onTimeout() {
            inStage.invoke(this::completeStage);
        }

        @Override
        public void onFailure(ApiException error) {
            inStage.invoke(() -> failStage(error));
        }
    }
}
