package org.apache.kafka.common.utils;

/** Aiven's plug-in 1.0.0 needs this class, which Kafka 4.4 has moved to another package. */
public class ByteBufferInputStream extends java.io.ByteArrayInputStream {
    public ByteBufferInputStream(java.nio.ByteBuffer source) {
        super(new byte[source.remaining()]);
        source.duplicate().get(buf);
    }
}
