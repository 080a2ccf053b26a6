import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;

import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** For each line `READER tab WRITER`, prints COMPATIBLE, INCOMPATIBLE, or INVALID if one does not parse. */
public final class AvroOracle {
    private AvroOracle() {}

    public static void main(String[] args) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = lines.readLine()) != null; ) {
            String[] texts = line.split("\t");
            Schema reader;
            Schema writer;
            try {
                reader = new Schema.Parser().parse(texts[0]);
                writer = new Schema.Parser().parse(texts[1]);
            } catch (RuntimeException invalid) {
                System.out.println("INVALID");
                continue;
            }
            System.out.println(SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType());
        }
    }
}
