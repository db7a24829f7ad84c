package io.aitta.redis.rdb;

import com.google.protobuf.ByteString;
import java.util.Locale;

/** The versions of RDB that Aitta writes, in ascending order. Redis and Valkey have different formats after version 11. */
public enum RdbVersion {
    REDIS_5(9, "Redis 5 or later, or Valkey"),
    REDIS_7(10, "Redis 7 or later, or Valkey"),
    REDIS_7_2(11, "Redis 7.2 or later, or Valkey"),
    REDIS_7_4(12, "Redis 7.4 or later"),
    REDIS_8_8(14, "Redis 8.8 or later"),
    VALKEY_9(80, "Valkey 9 or later");

    private final int number;
    private final String servers;

    RdbVersion(int number, String servers) {
        this.number = number;
        this.servers = servers;
    }

    public int number() {
        return number;
    }

    /** The servers that load this version, as text for messages. */
    public String servers() {
        return servers;
    }

    public boolean isOnlyForRedis() {
        return this == REDIS_7_4 || this == REDIS_8_8;
    }

    /** The beginning of a file, which has the same size in all versions. */
    public ByteString header() {
        return ByteString.copyFromUtf8(
                String.format(Locale.ROOT, this == VALKEY_9 ? "VALKEY%03d" : "REDIS%04d", number));
    }
}
