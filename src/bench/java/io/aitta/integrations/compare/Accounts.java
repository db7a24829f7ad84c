package io.aitta.integrations.compare;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.client.Operation;
import io.aitta.client.ReadOutcome;
import io.aitta.client.Transaction;
import io.aitta.common.KeyHash;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;

/** The keys of transfers. Each transfer goes from the lower half of the slots to the upper half, so it crosses any split. */
final class Accounts {
    static final int COUNT = 10_000;

    private static final List<ByteString> ALL = IntStream.range(0, COUNT)
            .mapToObj(i -> ByteString.copyFromUtf8("account-" + i))
            .toList();
    private static final List<ByteString> PAYERS =
            ALL.stream().filter(Accounts::isInLowerHalf).toList();
    private static final List<ByteString> PAYEES =
            ALL.stream().filter(key -> !isInLowerHalf(key)).toList();

    /** The payer of all transfers with a hot key. */
    static final ByteString HOT = PAYERS.get(0);

    private Accounts() {}

    private static boolean isInLowerHalf(ByteString key) {
        return KeyHash.slotOf(key.toByteArray()) < KeyHash.SLOTS / 2;
    }

    static ByteString payer() {
        return PAYERS.get(ThreadLocalRandom.current().nextInt(PAYERS.size()));
    }

    static ByteString payee() {
        return PAYEES.get(ThreadLocalRandom.current().nextInt(PAYEES.size()));
    }

    static CompletionStage<?> transfer(AittaTable table, ByteString payer) {
        return table.transaction(Transaction.of(Operation.increment(payer, -1), Operation.increment(payee(), 1)));
    }

    /** Throws unless the total is 0. No transfer may be in flight. */
    static void checkTotal(AittaTable table) {
        long total = Lists.partition(ALL, 500).stream()
                .flatMap(keys -> table.multiGet(keys).await().stream())
                .mapToLong(read -> read instanceof ReadOutcome.Found found
                        ? Long.parseLong(found.value().utf8())
                        : 0)
                .sum();
        if (total != 0) {
            throw new IllegalStateException("the accounts of table " + table.name() + " add up to " + total);
        }
    }
}
