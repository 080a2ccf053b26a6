// Apache Iceberg's own client makes each change that the table writer makes: IcebergClient.java URL

import java.util.Map;
import org.apache.iceberg.DataFiles;
import org.apache.iceberg.Schema;
import org.apache.iceberg.catalog.Namespace;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.inmemory.InMemoryFileIO;
import org.apache.iceberg.rest.RESTCatalog;
import org.apache.iceberg.types.Types;

public class IcebergClient {
    public static void main(String[] arguments) throws Exception {
        try (var catalog = new RESTCatalog()) {
            catalog.initialize("tests", Map.of("uri", arguments[0], "io-impl", InMemoryFileIO.class.getName()));
            var namespace = Namespace.of("java");
            catalog.createNamespace(namespace);
            catalog.loadNamespaceMetadata(namespace);
            var name = TableIdentifier.of(namespace, "first");
            var schema = new Schema(Types.NestedField.required(1, "id", Types.LongType.get()));
            var table = catalog.buildTable(name, schema)
                    .withLocation("memory://first")
                    .withProperty("owner", "tests")
                    .create();
            for (var number = 0; number < 3; number++) {
                var file = DataFiles.builder(table.spec())
                        .withPath("memory://first/" + number + ".parquet")
                        .withFileSizeInBytes(1)
                        .withRecordCount(1);
                table.newFastAppend().appendFile(file.build()).commit();
            }
            table.expireSnapshots().expireOlderThan(Long.MAX_VALUE).cleanExpiredFiles(false).commit();
            table.updateSchema().addColumn("name", Types.StringType.get()).commit();
            table.updateSpec().addField("id").commit();
            table.updateProperties().set("owner", "others").commit();
            table.updateLocation().setLocation("memory://second").commit();
            var renamed = TableIdentifier.of(namespace, "second");
            catalog.renameTable(name, renamed);
            catalog.dropTable(renamed, false);
        }
    }
}
