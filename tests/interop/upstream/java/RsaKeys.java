package upstream;

import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;

/** RsaKeys FOLDER: generates a few keys into a folder of the class path. The tests' certificates use them in turn. */
public final class RsaKeys {
    private static final String FILE = "rsa-keys";
    private static KeyPair[] keys;
    private static int used;

    private RsaKeys() { }

    public static void main(String[] args) throws IOException, NoSuchAlgorithmException {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA");
        generator.initialize(2048);
        KeyPair[] generated = new KeyPair[11];
        for (int i = 0; i < generated.length; i++) {
            generated[i] = generator.generateKeyPair();
        }
        try (var out = new ObjectOutputStream(Files.newOutputStream(Path.of(args[0], FILE)))) {
            out.writeObject(generated);
        }
    }

    public static synchronized KeyPair next() throws IOException, ClassNotFoundException {
        if (keys == null) {
            try (var in = new ObjectInputStream(RsaKeys.class.getResourceAsStream("/" + FILE))) {
                keys = (KeyPair[]) in.readObject();
            }
        }
        return keys[used++ % keys.length];
    }
}
