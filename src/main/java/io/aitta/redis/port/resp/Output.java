package io.aitta.redis.port.resp;

/** Something that a connection writes to its client: the reply to a command, or a message that was not requested. */
@FunctionalInterface
public interface Output {
    void write(ReplyWriter to);
}
