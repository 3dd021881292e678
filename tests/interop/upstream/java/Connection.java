package upstream;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.ByteBufferSend;
import org.apache.kafka.common.network.ChannelBuilders;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.network.NetworkSend;
import org.apache.kafka.common.network.Selector;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.security.JaasContext;
// LogContext is in the first of these packages in 4.3, and in the second in 4.4.
import org.apache.kafka.common.utils.*;
import org.apache.kafka.common.utils.internals.*;

/** A connection to a server's controller or inter-broker listener, with the credentials of a node. */
final class Connection {
    private static final String ID = "0";
    private static final int TIMEOUT_SECONDS = 10;

    private final Server server;
    private final boolean toController;
    private Selector selector;
    private Metrics metrics;
    private int correlationId;

    Connection(Server server, boolean toController) {
        this.server = server;
        this.toController = toController;
    }

    /** Connects if necessary. After an exception, the next call connects again. */
    synchronized <T extends ApiMessage> T ask(ApiMessage request, int version, Class<T> response) throws IOException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT_SECONDS);
        try {
            if (selector == null) {
                connect(deadline);
            }
            var header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "seam", ++correlationId);
            ByteBuffer bytes = RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
            selector.send(new NetworkSend(ID, ByteBufferSend.sizePrefixed(bytes)));
            do {
                poll(deadline);
            } while (selector.completedReceives().isEmpty());
            ByteBuffer payload = selector.completedReceives().iterator().next().payload();
            return response.cast(AbstractResponse.parseResponse(payload, header).data());
        } catch (IOException | AuthenticationException e) {
            close();
            throw new IOException("no response from node " + server.id, e);
        }
    }

    synchronized void close() {
        if (selector != null) {
            selector.close();
            metrics.close();
            selector = null;
        }
    }

    private void connect(long deadline) throws IOException {
        KafkaConfig config = server.config;
        ListenerName listener = toController
            ? ListenerName.normalised(server.controllerListener()) : config.interBrokerListenerName();
        String mechanism = toController
            ? config.saslMechanismControllerProtocol() : config.saslMechanismInterBrokerProtocol();
        LogContext context = new LogContext();
        var channels = ChannelBuilders.clientChannelBuilder(config.effectiveListenerSecurityProtocolMap().get(listener),
            JaasContext.Type.SERVER, config, listener, mechanism, Time.SYSTEM, context);
        metrics = new Metrics();
        selector = new Selector(-1, metrics, Time.SYSTEM, "seam", channels, context);
        selector.connect(ID, new InetSocketAddress("localhost", server.ports.get(listener.value())), -1, -1);
        while (!selector.isChannelReady(ID)) {
            poll(deadline);
        }
    }

    private void poll(long deadline) throws IOException {
        selector.poll(50);
        if (!selector.disconnected().isEmpty() || System.nanoTime() > deadline) {
            throw new IOException("disconnected or timed out");
        }
    }
}
