// Apache Iceberg's own REST catalog, on each of the given ports: IcebergCatalog.java PORT...

import java.util.Map;
import org.apache.iceberg.inmemory.InMemoryCatalog;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.ee10.servlet.ServletHolder;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;

public class IcebergCatalog {
    public static void main(String[] ports) throws Exception {
        var catalog = new InMemoryCatalog();
        catalog.initialize("tests", Map.of());
        var context = new ServletContextHandler();
        context.addServlet(new ServletHolder(new RESTCatalogServlet(new RESTCatalogAdapter(catalog))), "/*");
        var server = new Server();
        server.setHandler(context);
        for (var port : ports) {
            var connector = new ServerConnector(server);
            connector.setHost("127.0.0.1");
            connector.setPort(Integer.parseInt(port));
            server.addConnector(connector);
        }
        server.start();
        System.out.println("listening");
    }
}
