package io.aitta.redis.lua;

import com.google.common.math.LongMath;
import java.nio.charset.StandardCharsets;
import java.util.Locale;

/**
 * The stack through which Java and Lua exchange values. Indexes count from 1 at the bottom, or from -1 at the top. In a
 * {@link String}, each character is a byte. Tables are accessed without metamethods, so that Lua raises no errors here.
 *
 * <p>Lua does not check indexes or free space: there are 20 free slots, and more after {@link #reserve}. Methods throw
 * once the script is aborted, which also ends any Java loop that calls them.
 */
public final class LuaStack {
    /**
     * Lua's types, in the order of their type codes. {@code USERDATA} is Lua's light userdata; the only userdata that
     * scripts can get is {@code cjson.null}, which is of that type.
     */
    public enum Type {
        NIL,
        BOOLEAN,
        USERDATA,
        NUMBER,
        STRING,
        TABLE,
        FUNCTION,
        FULL_USERDATA,
        THREAD;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    private static final Type[] TYPES = Type.values();

    /** The most entries for which a new table has space. Its memory is allocated before the limit is checked again. */
    private static final int MAX_PRESIZE = 1_024;

    final long thread;
    final Limits limits;
    private final NativeScope scope;
    private final String function;

    /** @param function the name of the called function, for error messages */
    LuaStack(long thread, Limits limits, NativeScope scope, String function) {
        this.thread = thread;
        this.limits = limits;
        this.scope = scope;
        this.function = function;
    }

    /** Throws if the script is aborted. For long loops that call no other method here. */
    public void checkLimits() {
        limits.check();
    }

    /**
     * Charges the heap that the running function needs in all. A function drops that memory when it returns, so a script is
     * charged only for the largest of its calls.
     */
    public void reserveHeap(long bytes) {
        limits.reserveHeap(bytes);
    }

    public int size() {
        return (int) LuaApi.lua_gettop.call(thread);
    }

    public void resize(int size) {
        LuaApi.lua_settop.call(thread, size);
    }

    public void pop() {
        resize(-2);
    }

    public void reserve(int slots) {
        if ((int) LuaApi.lua_checkstack.call(thread, slots) == 0) {
            throw new LuaError("stack overflow");
        }
    }

    /** Moves the top value down to an index. */
    void moveTo(int index) {
        LuaApi.lua_insert.call(thread, index);
    }

    // ---- reading: these throw LuaError for another type

    /** The type of the value at an index; {@code NIL} for an index above the top of the stack. */
    public Type type(int index) {
        limits.check();
        return TYPES[Math.max(0, (int) LuaApi.lua_type.call(thread, index))];
    }

    public boolean isTrue(int index) {
        return (int) LuaApi.lua_toboolean.call(thread, index) != 0;
    }

    boolean isNumeric(int index) {
        limits.check();
        return (int) LuaApi.lua_isnumber.call(thread, index) != 0;
    }

    public double number(int index) {
        if (!isNumeric(index)) {
            throw expected(index, "number");
        }
        return LuaApi.toNumber(thread, index);
    }

    int integer(int index, int ifMissing) {
        return type(index) == Type.NIL ? ifMissing : (int) number(index);
    }

    /**
     * A view of the string at an index, without a copy. Lua converts a number to a string in place, so do not call this
     * on a numeric key that will be passed to {@link #next}.
     */
    NativeString view(int index) {
        limits.check();
        long length = scope.scratch(Long.BYTES);
        long address = LuaApi.lua_tolstring.call(thread, index, length);
        if (address == 0) {
            throw expected(index, "string");
        }
        return new NativeString(address, (int) Native.getLong(length), limits);
    }

    public byte[] bytes(int index) {
        var view = view(index);
        return view.bytes(0, view.length());
    }

    public String string(int index) {
        return new String(bytes(index), StandardCharsets.ISO_8859_1);
    }

    private LuaError expected(int index, String type) {
        return badArgument(index, type + " expected, got " + (index > size() ? "no value" : type(index)));
    }

    LuaError badArgument(int index, String problem) {
        return new LuaError("bad argument #" + index + " to '" + function + "' (" + problem + ")");
    }

    // ---- pushing: these return 1, which a function can return as its number of results

    public int pushNil() {
        LuaApi.lua_pushnil.call(thread);
        return 1;
    }

    int pushJsonNull() {
        LuaApi.lua_pushlightuserdata.call(thread, 0);
        return 1;
    }

    public int push(boolean value) {
        LuaApi.lua_pushboolean.call(thread, value ? 1 : 0);
        return 1;
    }

    public int push(double number) {
        LuaApi.pushNumber(thread, number);
        return 1;
    }

    int pushUnsigned(long number) {
        return push(number >= 0 ? number : number + 0x1p64);
    }

    public int push(String bytes) {
        return push(bytes.getBytes(StandardCharsets.ISO_8859_1));
    }

    public int push(byte[] bytes) {
        limits.checkMemory();
        long copy = scope.scratch(bytes.length);
        Native.write(bytes, copy);
        LuaApi.lua_pushlstring.call(thread, copy, bytes.length);
        return 1;
    }

    public int pushCopy(int index) {
        LuaApi.lua_pushvalue.call(thread, index);
        return 1;
    }

    /** Pushes an empty table, and reserves the stack slots that are needed to fill it. */
    public int pushTable() {
        return pushArray(0);
    }

    /**
     * Like {@link #pushTable()}, with space for the positions from 1 to {@code size}, which saves growing the table step
     * by step. The space is a power of two, as in a table that has grown: the length operator depends on the space once a
     * script has set an element to nil, and must have the same result as in Redis.
     */
    public int pushArray(long size) {
        limits.checkMemory();
        reserve(8);
        LuaApi.lua_createtable.call(thread, size == 0 ? 0 : LongMath.ceilingPowerOfTwo(Math.min(size, MAX_PRESIZE)));
        return 1;
    }

    // ---- tables: the table is on top, or right below the operands

    /** Pushes the field {@code name} of the table on top, and returns the field's type. */
    public Type get(String name) {
        push(name);
        LuaApi.lua_rawget.call(thread, -2);
        return type(-1);
    }

    /** Pushes the element at {@code position} (from 1) of the table on top, and returns the element's type. */
    public Type get(int position) {
        LuaApi.lua_rawgeti.call(thread, -1, position);
        return type(-1);
    }

    /** Pops a value, and stores it at {@code position} (from 1) in the table below it. */
    public void set(int position) {
        limits.checkMemory();
        LuaApi.lua_rawseti.call(thread, -2, position);
    }

    /** Pops a value and the key below it, and stores them in the table below the key. */
    public void set() {
        limits.checkMemory();
        var key = type(-2);
        if (key == Type.NIL || key == Type.NUMBER && Double.isNaN(number(-2))) {
            throw new LuaError("table index is " + (key == Type.NIL ? "nil" : "NaN"));
        }
        LuaApi.lua_rawset.call(thread, -3);
    }

    /** Replaces the top value by a new table whose only field, {@code name}, holds that value. */
    public int wrap(String name) {
        pushTable();
        moveTo(-2);
        push(name);
        moveTo(-2);
        set();
        return 1;
    }

    /**
     * One step of iterating over a table, as {@code lua_next}: replaces the key on top by the table's next key and its
     * value. Start with nil as the key. After the last entry, it only pops the key and returns false.
     */
    public boolean next() {
        limits.check();
        return (int) LuaApi.lua_next.call(thread, -2) != 0;
    }

    /**
     * The number of entries of a table, and whether it can be an array.
     *
     * @param maxPosition the largest key, or 0 for an empty table; -1 unless all keys are positive integers
     */
    record Shape(int size, int maxPosition) {}

    Shape shape() {
        int size = 0;
        int max = 0;
        for (pushNil(); next(); pop()) {
            size++;
            double key = max >= 0 && type(-2) == Type.NUMBER ? number(-2) : 0;
            max = key >= 1 && key == (int) key ? Math.max(max, (int) key) : -1;
        }
        return new Shape(size, max);
    }

    /**
     * Calls the function below its arguments, in protected mode, and replaces the function and the arguments by the
     * results or by the error.
     *
     * @param results the number of results to keep; -1 for all
     * @param handler the index of the message handler; 0 for none
     * @return whether the call succeeded
     */
    boolean call(int arguments, int results, int handler) {
        limits.enterLua();
        int status = (int) LuaApi.lua_pcall.call(thread, arguments, results, handler);
        limits.enterJava();
        limits.errorCaught(thread);
        limits.check();
        return status == 0;
    }
}
