// Stores - loads TLS settings through Kafka's own engine factory, for tests/e2e/test_key_stores.py. One answer for each input line:
//
//	serve PROPERTIES             "port N", where it now answers every request with four bytes; or "refused WHY"
//	dial PROPERTIES HOST PORT    "done" after a handshake with 127.0.0.1:PORT under that name, however it ended; or "refused WHY"
//	convert FROM TO TYPE         rewrites a JKS store with Java's own writer; both passwords stay
import java.io.*;
import java.net.*;
import java.security.KeyStore;
import java.util.*;
import javax.net.ssl.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

public class Stores {
    static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    static DefaultSslEngineFactory load(String path) throws IOException {
        Properties p = new Properties();
        try (InputStream in = new FileInputStream(path)) {
            p.load(in);
        }
        ConfigDef keys = new ConfigDef().withClientSslSupport()
            .define("ssl.client.auth", ConfigDef.Type.STRING, "none", ConfigDef.Importance.LOW, "");
        DefaultSslEngineFactory factory = new DefaultSslEngineFactory();
        factory.configure(keys.parse(p));
        return factory;
    }

    static String serve(String path) throws IOException {
        DefaultSslEngineFactory factory = load(path);
        SSLParameters parameters = factory.createServerSslEngine("127.0.0.1", 0).getSSLParameters();
        SSLServerSocket listener = (SSLServerSocket) factory.sslContext().getServerSocketFactory().createServerSocket(0, 5, LOOPBACK);
        listener.setSSLParameters(parameters);
        Thread thread = new Thread(() -> {
            while (true) {
                try (Socket s = listener.accept()) {
                    if (s.getInputStream().read() >= 0) s.getOutputStream().write(new byte[4]);
                } catch (IOException | RuntimeException e) {
                    System.err.println(path + ": " + e);
                }
            }
        });
        thread.setDaemon(true);
        thread.start();
        return "port " + listener.getLocalPort();
    }

    static String dial(String path, String host, int port) throws IOException {
        DefaultSslEngineFactory factory = load(path);
        try (SSLSocket s = (SSLSocket) factory.sslContext().getSocketFactory().createSocket(new Socket(LOOPBACK, port), host, port, true)) {
            s.setSSLParameters(factory.createClientSslEngine(host, port, "https").getSSLParameters());
            s.getOutputStream().write(0);
            s.getInputStream().read();
        } catch (IOException e) {
            System.err.println(path + ": " + e);
        }
        return "done";
    }

    static String convert(String from, String to, String type) throws Exception {
        char[] password = "store-secret".toCharArray();
        KeyStore.PasswordProtection keyPassword = new KeyStore.PasswordProtection("key-secret".toCharArray());
        KeyStore source = KeyStore.getInstance(new File(from), password), copy = KeyStore.getInstance(type);
        copy.load(null, null);
        for (String alias : Collections.list(source.aliases())) {
            KeyStore.PasswordProtection protection = source.isKeyEntry(alias) ? keyPassword : null;
            copy.setEntry(alias, source.getEntry(alias, protection), protection);
        }
        try (OutputStream out = new FileOutputStream(to)) {
            copy.store(out, password);
        }
        return "done";
    }

    public static void main(String[] args) throws IOException {
        PrintStream out = System.out;
        System.setOut(System.err); // whatever Kafka logs is no answer
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null;) {
            String[] w = line.split("\t");
            try {
                out.println(w[0].equals("serve") ? serve(w[1])
                    : w[0].equals("dial") ? dial(w[1], w[2], Integer.parseInt(w[3])) : convert(w[1], w[2], w[3]));
            } catch (Exception e) {
                out.println(("refused " + e + "; " + e.getCause()).replace('\n', ' '));
            }
        }
    }
}
