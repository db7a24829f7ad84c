package io.aitta.common.round;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class RoundTest {
    private final List<String> done = new ArrayList<>();

    private Runnable note(String what) {
        return () -> done.add(what);
    }

    @Test
    void outsideOfARoundAnActionRunsImmediately() {
        Round.atEnd(note("action"));
        assertThat(done).containsExactly("action");
    }

    @Test
    void actionsRunOnceAndInTheirOrderWhenTheOutermostRoundEnds() {
        var first = note("first");
        Round.run(() -> {
            Round.run(() -> Round.atEnd(first));
            Round.atEnd(note("second"));
            Round.atEnd(first);
            done.add("work");
        });
        assertThat(done).containsExactly("work", "first", "second");
    }

    @Test
    void anActionThatAnotherActionAddsIsNotLost() {
        Round.run(() -> Round.atEnd(() -> Round.atEnd(note("added"))));
        assertThat(done).containsExactly("added");
    }

    @Test
    void actionsRunEvenIfTheWorkOrAnEarlierActionFails() {
        assertThatThrownBy(() -> Round.run(() -> {
                    Round.atEnd(() -> {
                        throw new IllegalStateException("an action fails, as the test wants it");
                    });
                    Round.atEnd(note("action"));
                    throw new IllegalStateException("the work fails");
                }))
                .hasMessage("the work fails");
        Round.atEnd(note("after the round"));
        assertThat(done).containsExactly("action", "after the round");
    }

    @Test
    void onlyTheLastTaskOfARoundRunsTheActionsBeforeItsSlowStep() {
        var steps = new ArrayList<String>();
        Runnable task = () -> {
            Round.atEnd(() -> steps.add("acknowledge"));
            Round.beforeSlowStep();
            Round.atEnd(() -> steps.add("notify"));
            steps.add("apply");
        };
        new Round(() -> false).perform(task);
        assertThat(steps).containsExactly("apply", "acknowledge", "notify");

        steps.clear();
        new Round(() -> true).perform(task);
        assertThat(steps).containsExactly("acknowledge", "apply", "notify");
    }
}
