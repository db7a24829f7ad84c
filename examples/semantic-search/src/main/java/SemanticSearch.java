import static dev.langchain4j.store.embedding.filter.MetadataFilterBuilder.metadataKey;

import dev.langchain4j.community.store.embedding.redis.RedisEmbeddingStore;
import dev.langchain4j.data.document.Metadata;
import dev.langchain4j.data.segment.TextSegment;
import dev.langchain4j.model.embedding.EmbeddingModel;
import dev.langchain4j.model.embedding.onnx.allminilml6v2q.AllMiniLmL6V2QuantizedEmbeddingModel;
import dev.langchain4j.store.embedding.EmbeddingSearchRequest;
import dev.langchain4j.store.embedding.filter.Filter;
import java.util.List;
import java.util.Map;
import redis.clients.jedis.JedisPooled;
import redis.clients.jedis.search.schemafields.TagField;

/** Finds help articles by their meaning, with LangChain4j's unmodified store for Redis. The argument is Aitta's Redis port. */
public final class SemanticSearch {
    private static final String[][] ARTICLES = {
        {"account", "To reset a forgotten password, follow the link in the email that we send you."},
        {"account", "You can delete your profile and all personal data in the privacy settings."},
        {"billing", "We refund a purchase within thirty days if you return the goods."},
        {"billing", "Invoices are issued on the first day of each month."},
        {"shipping", "Parcels usually arrive within three working days."},
        {"shipping", "If a box is damaged in transit, take a photo and we will send a replacement."},
    };

    private final EmbeddingModel model = new AllMiniLmL6V2QuantizedEmbeddingModel();
    private final RedisEmbeddingStore store;

    private SemanticSearch(int port) {
        store = RedisEmbeddingStore.builder()
                .unifiedJedis(new JedisPooled("127.0.0.1", port))
                .indexName("articles")
                .prefix("article:")
                .dimension(model.dimension())
                .metadataConfig(Map.of("topic", TagField.of("$.topic").as("topic")))
                .build();
    }

    public static void main(String[] arguments) {
        var search = new SemanticSearch(Integer.parseInt(arguments[0]));
        for (int i = 0; i < ARTICLES.length; i++) {
            search.add(Integer.toString(i), ARTICLES[i][0], ARTICLES[i][1]);
        }
        // There is no need to wait: a search sees every write that has been acknowledged.
        search.ask("I cannot log in", null);
        search.ask("How long does delivery take?", null);
        search.ask("My order came broken", null);
        search.ask("My order came broken", metadataKey("topic").isEqualTo("billing"));
    }

    private void add(String id, String topic, String text) {
        var segment = TextSegment.from(text, Metadata.from("topic", topic));
        store.addAll(List.of(id), List.of(model.embed(segment).content()), List.of(segment));
    }

    /** @param filter null to search all articles */
    private void ask(String question, Filter filter) {
        var request = EmbeddingSearchRequest.builder()
                .queryEmbedding(model.embed(question).content())
                .filter(filter)
                .maxResults(1)
                .build();
        var best = store.search(request).matches().get(0).embedded();
        System.out.println(question + (filter == null ? "" : " (only billing)") + "\n    " + best.text());
    }
}
