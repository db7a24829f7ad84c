package io.aitta.redis.search.query;

import java.util.ArrayList;
import java.util.List;

/** An item of RETURN or LOAD: {@code source [AS name]}. */
record Property(String source, String name) {

    static String withoutAt(String name) {
        return name.startsWith("@") ? name.substring(1) : name;
    }

    static List<Property> list(String option, List<String> arguments) {
        var properties = new ArrayList<Property>();
        for (int i = 0; i < arguments.size(); i++) {
            // Redis takes the @ as part of the name in RETURN.
            String source = option.equals("LOAD") ? withoutAt(arguments.get(i)) : arguments.get(i);
            boolean isRenamed = i + 1 < arguments.size() && arguments.get(i + 1).equalsIgnoreCase("AS");
            i += isRenamed ? 2 : 0;
            if (i == arguments.size()) {
                throw Options.badArguments(option, "AS must be followed by a name");
            }
            properties.add(new Property(source, isRenamed ? arguments.get(i) : source));
        }
        return properties;
    }
}
