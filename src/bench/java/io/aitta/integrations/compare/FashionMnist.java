package io.aitta.integrations.compare;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.zip.GZIPInputStream;

/**
 * The images of Fashion-MNIST as vectors. The training images are indexed, and the test images are the queries.
 *
 * @param neighbors for each of the first queries, the numbers of the images that are nearest by their cosine
 */
record FashionMnist(byte[][] images, byte[][] queries, List<Set<Integer>> neighbors) {
    static final int IMAGES = 60_000;
    static final int DIMENSIONS = 28 * 28;
    static final int NEIGHBORS = 10;
    static final int CHECKED_QUERIES = 500;

    private static final int QUERIES = 10_000;
    private static final int HEADER_BYTES = 16;

    /** Reads the first {@code count} images, and finds the true neighbors by a scan. */
    static FashionMnist read(Path directory, int count) throws IOException {
        var images = readImages(directory.resolve("train-images-idx3-ubyte.gz"), count);
        var queries = readImages(directory.resolve("t10k-images-idx3-ubyte.gz"), QUERIES);
        double[] lengths = Arrays.stream(images)
                .mapToDouble(image -> Math.sqrt(product(image, image)))
                .toArray();
        var neighbors = Arrays.stream(queries, 0, CHECKED_QUERIES)
                .map(query -> nearest(query, images, lengths))
                .toList();
        return new FashionMnist(images, queries, neighbors);
    }

    private static byte[][] readImages(Path file, int count) throws IOException {
        try (var in = new DataInputStream(new BufferedInputStream(new GZIPInputStream(Files.newInputStream(file))))) {
            in.skipNBytes(HEADER_BYTES);
            var images = new byte[count][DIMENSIONS];
            for (byte[] image : images) {
                in.readFully(image);
            }
            return images;
        }
    }

    private static Set<Integer> nearest(byte[] query, byte[][] images, double[] lengths) {
        var similarities = new double[images.length];
        Arrays.setAll(similarities, i -> product(query, images[i]) / lengths[i]);
        return IntStream.range(0, images.length)
                .boxed()
                .sorted(Comparator.comparingDouble(i -> -similarities[i]))
                .limit(NEIGHBORS)
                .collect(Collectors.toSet());
    }

    private static int product(byte[] one, byte[] other) {
        int sum = 0;
        for (int i = 0; i < DIMENSIONS; i++) {
            sum += Byte.toUnsignedInt(one[i]) * Byte.toUnsignedInt(other[i]);
        }
        return sum;
    }

    /** An image as little-endian numbers of 64 or 32 bits. */
    static byte[] blob(byte[] image, boolean hasDoubles) {
        var blob = ByteBuffer.allocate(DIMENSIONS * (hasDoubles ? Double.BYTES : Float.BYTES))
                .order(ByteOrder.LITTLE_ENDIAN);
        for (byte pixel : image) {
            if (hasDoubles) {
                blob.putDouble(Byte.toUnsignedInt(pixel));
            } else {
                blob.putFloat(Byte.toUnsignedInt(pixel));
            }
        }
        return blob.array();
    }
}
