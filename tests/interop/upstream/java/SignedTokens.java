package upstream;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.util.Collection;
import java.util.Locale;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler;
import org.jose4j.jwk.JsonWebKeySet;
import org.jose4j.jwk.PublicJsonWebKey;
import org.jose4j.jws.JsonWebSignature;
import org.jose4j.jwt.JwtClaims;
import org.jose4j.jwt.NumericDate;
import org.jose4j.lang.JoseException;

/** An OAuth issuer for the tests that use Kafka's unsigned tokens, which rookery refuses. */
public final class SignedTokens {
    /** The system property that lists the URLs that Kafka may read keys and tokens from. */
    static final String ALLOWED_URLS = "org.apache.kafka.sasl.oauthbearer.allowed.urls";

    /** The issuer, the audience and the ID of the key. */
    private static final String NAME = "upstream";
    private static final String JWKS_URL = "sasl.oauthbearer.jwks.endpoint.url";
    private static KeyPair key;

    private SignedTokens() { }

    /** Replaces the text of an unsigned token. */
    public static String sign(String subject, long expiryMs) throws IOException, ClassNotFoundException, JoseException {
        JwtClaims claims = new JwtClaims();
        claims.setSubject(subject);
        claims.setIssuer(NAME);
        claims.setAudience(NAME);
        claims.setIssuedAtToNow();
        claims.setExpirationTime(NumericDate.fromMilliseconds(expiryMs));
        JsonWebSignature token = new JsonWebSignature();
        token.setPayload(claims.toJson());
        token.setAlgorithmHeaderValue("RS256");
        token.setKeyIdHeaderValue(NAME);
        token.setKey(key().getPrivate());
        return token.getCompactSerialization();
    }

    /** If the server has OAUTHBEARER but no issuer, makes it trust this one, and gives it a token for its own logins. */
    static synchronized void configure(Collection<String> listeners, Properties properties) throws Exception {
        if (!properties.getProperty("sasl.enabled.mechanisms", "").contains("OAUTHBEARER")
                || properties.stringPropertyNames().stream().anyMatch(name -> name.endsWith(JWKS_URL))) {
            return;
        }
        PublicJsonWebKey publicKey = PublicJsonWebKey.Factory.newPublicJwk(key().getPublic());
        publicKey.setKeyId(NAME);
        String keysUrl = fileUrl(new JsonWebKeySet(publicKey).toJson());
        String tokenUrl = fileUrl(sign(serverSubject(), System.currentTimeMillis() + TimeUnit.HOURS.toMillis(1)));
        properties.setProperty(JWKS_URL, keysUrl);
        properties.setProperty("sasl.oauthbearer.token.endpoint.url", tokenUrl);
        properties.setProperty("sasl.oauthbearer.expected.issuer", NAME);
        properties.setProperty("sasl.oauthbearer.expected.audience", NAME);
        for (String listener : listeners) {
            String prefix = "listener.name." + listener.toLowerCase(Locale.ROOT) + ".oauthbearer.sasl.";
            properties.putIfAbsent(prefix + "server.callback.handler.class",
                OAuthBearerValidatorCallbackHandler.class.getName());
            properties.putIfAbsent(prefix + "login.callback.handler.class", OAuthBearerLoginCallbackHandler.class.getName());
        }
    }

    private static String serverSubject() {
        for (AppConfigurationEntry entry : Configuration.getConfiguration().getAppConfigurationEntry("KafkaServer")) {
            if (entry.getOptions().get("unsecuredLoginStringClaim_sub") instanceof String subject) {
                return subject;
            }
        }
        throw new IllegalStateException("the JAAS section KafkaServer names no subject for OAUTHBEARER");
    }

    /** Writes the text to a new file that Kafka is allowed to read. */
    private static String fileUrl(String text) throws IOException {
        Path file = Files.writeString(Files.createTempFile("oauth", null), text);
        String url = "file:" + file;
        System.getProperties().merge(ALLOWED_URLS, url, (old, added) -> old + "," + added);
        return url;
    }

    private static synchronized KeyPair key() throws IOException, ClassNotFoundException {
        if (key == null) {
            key = RsaKeys.next();
        }
        return key;
    }
}
