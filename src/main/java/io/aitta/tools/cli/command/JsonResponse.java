package io.aitta.tools.cli.command;

import com.google.protobuf.Message;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/** Names the messages of admin.proto that a command prints as JSON. The command's help lists their fields. */
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.TYPE)
public @interface JsonResponse {
    Class<? extends Message>[] value();
}
