package io.aitta.sim;

import io.aitta.history.Operation;
import io.aitta.history.Response;
import io.aitta.history.State;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import java.util.Optional;

/**
 * The applied state of a simulated replica: values, and the index up to which entries are applied. Two stores with the
 * same fingerprint have applied the same entries in the same order.
 */
final class SimStore {
    private State values;
    private long fingerprint;
    private LogIndex applied;
    private Term term;
    private Membership membership;

    SimStore() {
        this(State.EMPTY, 0, LogIndex.ZERO, Term.ZERO, Membership.NONE);
    }

    private SimStore(State values, long fingerprint, LogIndex applied, Term term, Membership membership) {
        this.values = values;
        this.fingerprint = fingerprint;
        this.applied = applied;
        this.term = term;
        this.membership = membership;
    }

    SimStore copy() {
        return new SimStore(values, fingerprint, applied, term, membership);
    }

    /** The values of this store with the applied index, term and membership of another, as a bug might leave them. */
    SimStore withApplyStateOf(SimStore other) {
        return new SimStore(values, fingerprint, other.applied, other.term, other.membership);
    }

    LogIndex applied() {
        return applied;
    }

    Term term() {
        return term;
    }

    Membership membership() {
        return membership;
    }

    long fingerprint() {
        return fingerprint;
    }

    Optional<String> get(String key) {
        return values.valueOf(key);
    }

    /**
     * Applies the next entry, and returns the response of its operation if it has one.
     *
     * @param group the membership as of this entry; the store saves it only with entries that hold no data
     */
    Response apply(Entry entry, Membership group, Operations operations) {
        SimulationFailure.unless(
                entry.index().equals(applied.next()), "entry %s applied after %s", entry.index(), applied);
        applied = entry.index();
        term = entry.term();
        fingerprint =
                (fingerprint * 31 + entry.index().value()) * 31 + entry.term().value();
        if (entry.command() instanceof Command.Data data) {
            fingerprint = fingerprint * 31 + Operations.number(data);
            return perform(operations.get(data));
        }
        membership = group;
        fingerprint = fingerprint * 31 + membership.hashCode();
        return Response.NOTHING;
    }

    private Response perform(Operation operation) {
        var transition = operation.on(values, Operation.When.ANY);
        values = transition.state();
        return transition.response();
    }
}
