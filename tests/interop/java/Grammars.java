// Grammars CASES SCRATCH [SEED COUNT] - prints each case of tests/cmd/grammars.tsv with the answer of Kafka's own classes.
// With SEED and COUNT it also writes that many random cases of each kind, with their answers, to SCRATCH/random.tsv.
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.security.auth.Subject;
import javax.security.auth.login.Configuration;
import javax.security.auth.login.LoginContext;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.metadata.UserScramCredentialRecord;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.JaasContext;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.security.scram.ScramLoginModule;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;
import org.apache.kafka.metadata.storage.ScramParser;
import org.apache.kafka.server.common.ApiMessageAndVersion;

public class Grammars {
    static final String PLAIN = PlainLoginModule.class.getName();
    static final Pattern ESCAPE = Pattern.compile("%([0-9A-F]{2})");
    static Path scratch;
    static Random random;

    static String decode(String field) {
        return ESCAPE.matcher(field).replaceAll(m -> Matcher.quoteReplacement("" + (char) Integer.parseInt(m.group(1), 16)));
    }

    static String encode(String text) {
        StringBuilder all = new StringBuilder();
        text.chars().forEach(c -> all.append(c < ' ' || c == '%' ? String.format("%%%02X", c) : "" + (char) c));
        return all.toString();
    }

    static String show(Function<String, Object> lookup, String... names) {
        StringBuilder all = new StringBuilder();
        for (String name : names) {
            Object value = lookup.apply(name);
            all.append(value == null ? "" : " " + name + "=<" + value + ">");
        }
        return all.toString();
    }

    static String property(String text) {
        Map<String, ?> options = JaasContext.loadClientContext(Map.of("sasl.jaas.config", new Password(text)))
            .configurationEntries().get(0).getOptions();
        return "ok" + show(options::get, "user_a", "user_b", "user_\u00e4@x", "username", "password");
    }

    static Object first(Set<String> credentials) {
        return credentials.isEmpty() ? null : credentials.iterator().next();
    }

    // The users that a broker accepts, and what a broker or a client authenticates with after its JAAS login.
    // Among several names or passwords Kafka picks by their hash codes, which is not compared.
    static String file(String text, String location, boolean server) throws Exception {
        Files.writeString(scratch.resolve("jaas+1.conf"), text);
        System.setProperty("java.security.auth.login.config", location.replace("DIR", scratch.toString()));
        Configuration.setConfiguration(new com.sun.security.auth.login.ConfigFile());
        JaasContext context = server ? JaasContext.loadServerContext(new ListenerName("SASL"), "PLAIN", Map.of())
            : JaasContext.loadClientContext(Map.of());
        Subject subject = new Subject();
        new LoginContext(context.name(), subject, null, context.configuration()).login();
        Set<String> names = subject.getPublicCredentials(String.class), passwords = subject.getPrivateCredentials(String.class);
        return "ok" + show(n -> JaasContext.configEntryOption(context.configurationEntries(), n, PLAIN), "user_a", "user_b", "user_\u00e4@x")
            + (names.size() > 1 || passwords.size() > 1 ? " ..." : show(n -> first(names), "username") + show(n -> first(passwords), "password"));
    }

    static String scram(String text) throws Exception {
        Method parse = ScramParser.class.getDeclaredMethod("parse", List.class);
        parse.setAccessible(true);
        Object record = ((List<?>) parse.invoke(null, List.of(text))).get(0);
        UserScramCredentialRecord r = (UserScramCredentialRecord) ((ApiMessageAndVersion) record).message();
        return "ok <" + r.name() + "> " + r.mechanism() + " " + r.iterations()
            + (r.salt().length > 8 ? "" : " " + Base64.getEncoder().encodeToString(r.storedKey()).substring(0, 12));
    }

    static String rules(String text, String subject) {
        SslPrincipalMapper mapper = SslPrincipalMapper.fromRules(text);
        try {
            return "ok <" + mapper.getName(subject) + ">";
        } catch (java.io.IOException | RuntimeException e) {
            return "no principal";
        }
    }

    static String answer(String kind, String input, String argument) throws Exception {
        String jaas = input.replace("@P", PLAIN).replace("@S", ScramLoginModule.class.getName());
        try {
            return switch (kind) {
                case "property" -> property(jaas);
                case "file", "client" -> file(jaas, argument.equals("-") ? "DIR/jaas+1.conf" : argument, kind.equals("file"));
                case "scram" -> scram(input);
                case "rules" -> rules(input, argument);
                default -> throw new AssertionError(kind);
            };
        } catch (IllegalArgumentException | SecurityException | InvocationTargetException | javax.security.auth.login.LoginException e) {
            return "rejected";
        }
    }

    // --- random cases

    static String pick(String... all) {
        return all[random.nextInt(all.length)];
    }

    static String some(int most, String... all) {
        StringBuilder text = new StringBuilder();
        for (int n = 1 + random.nextInt(most); n > 0; n--)
            text.append(pick(all));
        return text.toString();
    }

    static String module() {
        StringBuilder text = new StringBuilder(pick("@P", "@P", "@S") + " " + pick("required", "REQUIRED", "optional"));
        for (int n = random.nextInt(4); n > 0; n--)
            text.append(pick(" ", "\n ", " /* c */ ")).append(pick("user_a", "user_b", "username", "password", "\"user_\u00e4@x\""))
                .append(pick("=", " = ")).append(pick("w", "w-1.$", "\"\"", "\"x y\"", "\"\\344\\n\\\"\"", "\"${alice.pw}\"", "\"a;}//\""));
        return text + ";";
    }

    static String damage(String text) {
        for (int n = random.nextInt(3); n > 0; n--) {
            int at = random.nextInt(text.length());
            text = text.substring(0, at) + pick("", "", "\"", "'", "/", "//", "/*", "*/", "*", "\\", "\n", ";", "=", "{", "}", "$", "${", "1",
                "-", ".", ",", "#", " ", "\u00a0", "\u0085", "\u00e4", "x") + text.substring(at + random.nextInt(2));
        }
        return text;
    }

    static String characterClass(int depth) {
        StringBuilder text = new StringBuilder(pick("[", "[", "[^"));
        for (int n = 1 + random.nextInt(3); n > 0; n--)
            text.append(depth > 0 && random.nextInt(3) == 0 ? characterClass(depth - 1)
                : pick("a", "b", "B", "a-c", "A-Z", "\u00e4", "-", "^", "1", " ", "\\d", "\\W", "\\s", "\\p{Alpha}", "\\P{Lower}", "\\p{Lu}", "\\Q]-\\E"))
                .append(n > 1 && random.nextInt(3) == 0 ? "&&" : "");
        return text + "]";
    }

    static String expression(int depth) {
        StringBuilder text = new StringBuilder();
        for (int n = 1 + random.nextInt(2); n > 0; n--) {
            int kind = random.nextInt(10);
            text.append(kind < 4 ? characterClass(2)
                : kind < 6 && depth > 0 ? pick("(", "(?:", "(?i:", "(?=", "(?!", "(?>") + expression(depth - 1) + ")"
                : pick("a", "B", "\u00c4", ".", ".", "\\w", "\\D", "\\p{Alnum}", "\\p{IsLatin}", "\\p{Punct}", "\\x61", "\\0142", "^", "$", "\\Z", "|", " ", "]", "\\h", "\\v"));
            text.append(pick("", "", "*", "*", "+", "?", "{1,2}", "*?", "++"));
        }
        return text.toString();
    }

    static void randomCases(PrintStream out, int count) throws Exception {
        for (int i = 0; i < count; i++) {
            String flags = pick("", "", "", "(?i)", "(?iu)", "(?U)", "(?s)", "(?m)", "(?md)");
            String subject = some(3, "a", "b", "B", "c", "1", "-", " ", "\u00e4", "\u00c4", "\n", "\r", "]");
            String[][] cases = {
                {"property", damage(module()), "-"},
                {"file", damage(pick("", "", "sasl.KafkaServer{" + module() + "};\n") + "KafkaServer {\n" + module() + pick("", module()) + "\n};\n"), "-"},
                {"rules", "RULE:" + flags + expression(2) + "/<$0>/,DEFAULT", subject},
                {"rules", "RULE:" + flags + characterClass(2) + "/<$0>/,DEFAULT", subject.substring(0, 1)},
                {"rules", "RULE:" + some(5, "[", "]", "^", "-", "&", "a", "c", "\\", "(", ")", "?", "*", "{", "}", "1", ",", "Q", "E", "(?x)", " ", "#") + "/<$0>/,DEFAULT",
                    some(2, "a", "b", "-", "]", "&", "1")}};
            for (String[] c : cases)
                out.println(String.join("\t", c[0], encode(c[1]), encode(c[2]), encode(answer(c[0], c[1], c[2])), "random"));
        }
    }

    public static void main(String[] args) throws Exception {
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        scratch = Path.of(args[1]);
        System.setProperty("alice.pw", "s3cret");
        System.setProperty("empty", "");
        System.setProperty("folder", args[1]);
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            String[] f = line.split("\t", -1);
            if (f.length >= 4)
                f[3] = encode(answer(f[0], decode(f[1]), decode(f[2])));
            out.println(String.join("\t", f));
        }
        if (args.length > 2) {
            random = new Random(Long.parseLong(args[2]));
            try (PrintStream file = new PrintStream(scratch.resolve("random.tsv").toFile(), StandardCharsets.UTF_8)) {
                randomCases(file, Integer.parseInt(args[3]));
            }
        }
    }
}
