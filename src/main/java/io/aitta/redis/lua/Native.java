package io.aitta.redis.lua;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_DOUBLE;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;

import com.google.common.base.Throwables;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.util.Optional;

/**
 * Calls C functions, and reads and writes their memory. Nothing is checked. On 64-bit platforms pointers and integers travel in the
 * same registers, so all are {@code long}: cast a result that is a C {@code int}.
 */
final class Native {
    private static final Linker LINKER = Linker.nativeLinker();

    /** Its offsets are addresses. */
    private static final MemorySegment MEMORY = MemorySegment.NULL.reinterpret(Long.MAX_VALUE);

    /** Fits all functions with up to four integer parameters, since a C function ignores extra arguments. */
    private static final MethodHandle INTEGERS =
            LINKER.downcallHandle(FunctionDescriptor.of(JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG));

    private static final MethodHandle TAKES_NUMBER =
            LINKER.downcallHandle(FunctionDescriptor.ofVoid(JAVA_LONG, JAVA_DOUBLE));
    private static final MethodHandle RETURNS_NUMBER =
            LINKER.downcallHandle(FunctionDescriptor.of(JAVA_DOUBLE, JAVA_LONG, JAVA_LONG));

    private Native() {}

    /** A function of the C library; empty if this platform has none of that name. */
    static Optional<MemorySegment> libc(String name) {
        return LINKER.defaultLookup().find(name);
    }

    static long call(MemorySegment function, long a, long b, long c, long d) {
        try {
            return (long) INTEGERS.invokeExact(function, a, b, c, d);
        } catch (Throwable failure) {
            throw unchecked(failure);
        }
    }

    static void callWithNumber(MemorySegment function, long a, double number) {
        try {
            TAKES_NUMBER.invokeExact(function, a, number);
        } catch (Throwable failure) {
            throw unchecked(failure);
        }
    }

    static double callForNumber(MemorySegment function, long a, long b) {
        try {
            return (double) RETURNS_NUMBER.invokeExact(function, a, b);
        } catch (Throwable failure) {
            throw unchecked(failure);
        }
    }

    private static AssertionError unchecked(Throwable failure) {
        Throwables.throwIfUnchecked(failure);
        return new AssertionError("a C function throws no checked exception", failure);
    }

    static byte getByte(long address) {
        return MEMORY.get(JAVA_BYTE, address);
    }

    static long getLong(long address) {
        return MEMORY.get(JAVA_LONG_UNALIGNED, address);
    }

    static void putLong(long address, long value) {
        MEMORY.set(JAVA_LONG_UNALIGNED, address, value);
    }

    static void read(long address, byte[] into) {
        MemorySegment.copy(MEMORY, JAVA_BYTE, address, into, 0, into.length);
    }

    static void write(byte[] bytes, long address) {
        MemorySegment.copy(bytes, 0, MEMORY, JAVA_BYTE, address, bytes.length);
    }
}
