// Converts lines with a Java Avro converter: JsonConverter's envelope to Avro in hexadecimal, and the reverse.
// The arguments are the converter's configs, as KEY=VALUE.
import io.apicurio.registry.utils.converter.AvroConverter;
import java.io.*;
import java.util.*;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.json.JsonConverter;

public class AvroPeer {
    public static void main(String[] args) throws IOException {
        var configs = new HashMap<String, Object>();
        for (String arg : args)
            configs.put(arg.split("=")[0], arg.split("=")[1]);
        var avro = new AvroConverter<Object>();
        var json = new JsonConverter();
        avro.configure(configs, false);
        json.configure(Map.of("replace.null.with.default", "false"), false);
        var in = new BufferedReader(new InputStreamReader(System.in));
        int count = 0;
        for (String line; (line = in.readLine()) != null;) {
            String topic = "java" + count++;
            if (line.startsWith("{")) {
                SchemaAndValue data = json.toConnectData(topic, line.getBytes());
                System.out.println(HexFormat.of().formatHex(avro.fromConnectData(topic, data.schema(), data.value())));
            } else {
                SchemaAndValue data = avro.toConnectData(topic, HexFormat.of().parseHex(line));
                System.out.println(new String(json.fromConnectData(topic, data.schema(), data.value())));
            }
        }
    }
}
