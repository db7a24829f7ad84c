package io.aitta.platform.metrics;

import com.sun.management.GarbageCollectionNotificationInfo;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import javax.management.ListenerNotFoundException;
import javax.management.Notification;
import javax.management.NotificationEmitter;
import javax.management.NotificationListener;
import javax.management.openmbean.CompositeData;

/** Adds the JVM's long garbage collection pauses to an {@link EventLog}, until it is closed. */
final class LongPauses implements AutoCloseable {
    /** The "Cycles" of ZGC and Shenandoah run beside the application. Their pauses have other beans. */
    private final List<NotificationEmitter> collectors = ManagementFactory.getGarbageCollectorMXBeans().stream()
            .filter(collector -> collector instanceof NotificationEmitter
                    && !collector.getName().endsWith("Cycles"))
            .map(NotificationEmitter.class::cast)
            .toList();

    private final NotificationListener listener;

    LongPauses(Duration threshold, EventLog events) {
        listener = (notification, handback) -> {
            long millis = pauseMillis(notification);
            if (millis >= threshold.toMillis()) {
                events.paused(millis);
            }
        };
        collectors.forEach(collector -> collector.addNotificationListener(listener, null, null));
    }

    private static long pauseMillis(Notification notification) {
        return notification.getType().equals(GarbageCollectionNotificationInfo.GARBAGE_COLLECTION_NOTIFICATION)
                ? GarbageCollectionNotificationInfo.from((CompositeData) notification.getUserData())
                        .getGcInfo()
                        .getDuration()
                : 0;
    }

    @Override
    public void close() {
        for (var collector : collectors) {
            try {
                collector.removeNotificationListener(listener);
            } catch (ListenerNotFoundException closedBefore) {
                return;
            }
        }
    }
}
