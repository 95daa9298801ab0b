import com.fasterxml.jackson.databind.ObjectMapper;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;

/** Driver lets the Go tests call the Java example over HTTP. Its arguments are the host and the port to listen on. */
public final class Driver {
  /** Settings has the arguments of the example's constructor. Calls with equal settings share one instance. */
  public record Settings(List<String> addresses, String token, String caFile, long timeoutMillis) {}

  /** Call has the arguments of one method. The subject is the idempotency key or the ID of a reservation. */
  public record Call(Settings settings, String method, String subject, Map<String, Object> request) {}

  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Map<Settings, Stockade> INSTANCES = new HashMap<>();

  private Driver() {}

  public static void main(String[] args) throws IOException {
    HttpServer server = HttpServer.create(new InetSocketAddress(args[0], Integer.parseInt(args[1])), 0);
    server.createContext("/ready", exchange -> respond(exchange, Map.of()));
    server.createContext("/call", exchange -> respond(exchange, run(JSON.readValue(exchange.getRequestBody(), Call.class))));
    server.setExecutor(Executors.newCachedThreadPool());
    server.start();
  }

  private static Object run(Call call) {
    try {
      Stockade stockade = instanceFor(call.settings());
      return switch (call.method()) {
        case "reserve" -> stockade.reserve(call.subject(), call.request());
        case "confirm" -> stockade.confirm(call.subject());
        case "cancel" -> stockade.cancel(call.subject());
        default -> throw new IllegalArgumentException("unknown method " + call.method());
      };
    } catch (Stockade.Failure e) {
      return Map.of("kind", e.kind, "code", e.code, "isOutcomeUnknown", e.isOutcomeUnknown, "message", e.getMessage());
    } catch (IOException | GeneralSecurityException | InterruptedException | RuntimeException e) {
      return Map.of("kind", "EXCEPTION", "message", e.toString());
    }
  }

  private static synchronized Stockade instanceFor(Settings settings) throws IOException, GeneralSecurityException {
    if (!INSTANCES.containsKey(settings)) {
      Duration timeout = Duration.ofMillis(settings.timeoutMillis());
      INSTANCES.put(settings, new Stockade(settings.addresses(), settings.token(), Path.of(settings.caFile()), timeout));
    }
    return INSTANCES.get(settings);
  }

  private static void respond(HttpExchange exchange, Object document) throws IOException {
    try (exchange) {
      byte[] body = JSON.writeValueAsBytes(document);
      exchange.sendResponseHeaders(200, body.length);
      exchange.getResponseBody().write(body);
    }
  }
}
