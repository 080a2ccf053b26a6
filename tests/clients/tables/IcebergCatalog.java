// Apache Iceberg's own REST catalog, on each of the given ports: IcebergCatalog.java PORT...
// It prints each request as a line of JSON.

import com.fasterxml.jackson.databind.ObjectMapper;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.util.EnumSet;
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
        Filter printer = (request, response, next) -> next.doFilter(print((HttpServletRequest) request), response);
        context.addFilter(printer, "/*", EnumSet.of(DispatcherType.REQUEST));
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

    /** Returns a request whose body can be read again. */
    private static HttpServletRequest print(HttpServletRequest request) throws IOException {
        var body = new String(request.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        var json = new ObjectMapper();
        var line = json.createObjectNode()
                .put("port", request.getLocalPort())
                .put("method", request.getMethod())
                .put("path", request.getRequestURI())
                .put("query", request.getQueryString());
        System.out.println(line.set("body", body.isEmpty() ? null : json.readTree(body)).toString());
        return new HttpServletRequestWrapper(request) {
            @Override
            public BufferedReader getReader() {
                return new BufferedReader(new StringReader(body));
            }
        };
    }
}
