import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.TrustManagerFactory;

/**
 * Stockade shows how a checkout calls Stockade from Java 17 or later, with Jackson. Copy this file, and adapt it.
 * It follows "When to retry" in docs/api.md. Create one instance per process, and share it between threads.
 *
 * <p>To try it on Debian, install libjackson2-databind-java, start "stockade dev", and run:
 *
 * <pre>
 * export CLASSPATH=/usr/share/java/jackson-databind.jar:/usr/share/java/jackson-core.jar:/usr/share/java/jackson-annotations.jar
 * java examples/java/Stockade.java order-1 demo http://127.0.0.1:8400
 * </pre>
 */
public final class Stockade {
  /** Sells one unit of a SKU. For a secure cluster, set SHOP_STOCKADE_TOKEN, and SHOP_STOCKADE_CA to the path of ca.crt. */
  public static void main(String[] args) throws IOException, GeneralSecurityException, InterruptedException {
    if (args.length < 3) {
      System.err.println("Usage: java Stockade.java ORDER SKU URL...");
      System.exit(2);
    }
    String order = args[0];
    List<String> addresses = List.of(args).subList(2, args.length);
    String token = System.getenv("SHOP_STOCKADE_TOKEN");
    String caFile = System.getenv("SHOP_STOCKADE_CA");
    var stockade = new Stockade(addresses, token, caFile == null ? null : Path.of(caFile), Duration.ofSeconds(10));
    try {
      Reservation reservation = stockade.reserve(order, Map.of("sku", args[1], "quantity", 1));
      if (reservation.status().equals("reserved")) {
        // Take the payment here. If the payment fails, cancel the reservation instead.
        reservation = stockade.confirm(reservation.id());
      }
      System.out.println("The reservation " + reservation.id() + " is " + reservation.status() + ".");
    } catch (Failure failure) {
      String nextStep = switch (failure.kind) {
        case REJECTED -> "End the order.";
        case TEMPORARY, UNKNOWN -> "Keep the order, and run this command again later.";
        case INVALID -> "Keep the order, and correct the request, the token or the address.";
      };
      System.err.println("The checkout failed: " + failure.getMessage() + "\n" + nextStep);
      System.exit(1);
    }
  }

  /** Reservation has a reservation's current status. After a replay, that can be "confirmed", "canceled" or "expired". */
  public record Reservation(String id, String status) {}

  /** Kind says what a failure means for the order. Only REJECTED may end an order. See "Kinds" in docs/errors.md. */
  public enum Kind { REJECTED, TEMPORARY, UNKNOWN, INVALID }

  /** Failure is the result of a call that did not succeed. */
  public static final class Failure extends Exception {
    private static final long serialVersionUID = 1;

    public final Kind kind;
    /** The error code, such as "insufficient-stock". It is empty if the last attempt got no error from Stockade. */
    public final String code;
    /** Whether the call may have taken effect. To find out, repeat the call with the same arguments. */
    public final boolean isOutcomeUnknown;

    private Failure(Attempt last, boolean isOutcomeUnknown) {
      super(last.description() + (isOutcomeUnknown ? " (the call may have taken effect)" : ""));
      this.kind = isOutcomeUnknown && last.kind() != Kind.INVALID ? Kind.UNKNOWN : last.kind();
      this.code = last.code();
      this.isOutcomeUnknown = isOutcomeUnknown;
    }
  }

  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(2);
  private static final Duration ATTEMPT_TIMEOUT = Duration.ofMillis(2500); // Stockade's own deadline is two seconds.
  private static final long MIN_BACKOFF_MILLIS = 20;
  private static final long MAX_BACKOFF_MILLIS = 1000;
  private static final int MAX_CONCURRENT_REQUESTS = 32;

  private final List<String> addresses;
  private final String token;
  private final Duration callTimeout;
  private final HttpClient http;
  private final AtomicLong failovers = new AtomicLong(); // Each failover selects the next address.
  // HttpClient does not limit its connections. Actions have their own limit, so that they never wait behind a crowd.
  private final Semaphore reserveSlots = new Semaphore(MAX_CONCURRENT_REQUESTS, true);
  private final Semaphore actionSlots = new Semaphore(MAX_CONCURRENT_REQUESTS, true);

  /**
   * Creates a client that starts with the first address. Shuffle the list to spread your processes over the cluster.
   *
   * @param addresses the URLs of the data ports of several nodes or routers, or of a load balancer
   * @param token an API token with the role "sell", or null if authentication is off
   * @param caFile the cluster's ca.crt, or null for Java's default trust store
   * @param callTimeout how long a call may take, including its retries
   */
  public Stockade(List<String> addresses, String token, Path caFile, Duration callTimeout)
      throws IOException, GeneralSecurityException {
    if (addresses.isEmpty() || !addresses.stream().allMatch(address -> address.matches("https?://[^/\\s]\\S*"))) {
      throw new IllegalArgumentException("The addresses " + addresses + " are invalid. Use URLs such as https://10.0.0.1:8400.");
    }
    this.addresses = addresses.stream().map(address -> address.replaceAll("/+$", "")).toList();
    this.token = token;
    this.callTimeout = callTimeout;
    this.http = HttpClient.newBuilder()
        .version(HttpClient.Version.HTTP_1_1) // With HTTP/2, older releases of Java lose responses when a node stops.
        .connectTimeout(CONNECT_TIMEOUT)
        .sslContext(caFile == null ? SSLContext.getDefault() : trustAllCertificatesIn(caFile))
        .build();
  }

  /**
   * Reserves units. Save the idempotency key with the order first, so that you can repeat the call after a crash or an
   * interrupt. The request has the fields of POST /v1/reservations, except for wait_ms, which outlasts ATTEMPT_TIMEOUT.
   */
  public Reservation reserve(String key, Map<String, ?> request) throws Failure, InterruptedException {
    return call(reserveSlots, "/v1/reservations", newPost(request).header("Idempotency-Key", key));
  }

  /** Confirms a reservation. A confirmation is idempotent without a key. */
  public Reservation confirm(String id) throws Failure, InterruptedException {
    return act(id, "confirm");
  }

  /** Cancels a reservation. A cancellation is idempotent without a key. */
  public Reservation cancel(String id) throws Failure, InterruptedException {
    return act(id, "cancel");
  }

  private Reservation act(String id, String action) throws Failure, InterruptedException {
    String path = "/v1/reservations/" + URLEncoder.encode(id, StandardCharsets.UTF_8) + "/" + action;
    return call(actionSlots, path, newPost(Map.of()));
  }

  private HttpRequest.Builder newPost(Map<String, ?> body) {
    HttpRequest.Builder post = HttpRequest.newBuilder()
        .POST(HttpRequest.BodyPublishers.ofString(JSON.valueToTree(body).toString()))
        .header("Content-Type", "application/json");
    return token == null ? post : post.header("Authorization", "Bearer " + token);
  }

  /** Sends the same request until it succeeds, gets a final error, or runs out of time. */
  private Reservation call(Semaphore slots, String path, HttpRequest.Builder post) throws Failure, InterruptedException {
    long deadline = System.nanoTime() + callTimeout.toNanos();
    long backoffMillis = MIN_BACKOFF_MILLIS;
    boolean isOutcomeUnknown = false;
    Set<String> routesToTry = new HashSet<>(addresses); // The addresses that have not turned out to be dead routes.
    Attempt attempt = Attempt.withoutResponse("no connection became free", false);
    while (slots.tryAcquire(deadline - System.nanoTime(), TimeUnit.NANOSECONDS)) {
      long failover = failovers.get();
      String address = addresses.get(Math.floorMod(failover, addresses.size()));
      try {
        attempt = send(post.uri(URI.create(address + path)).build(), deadline);
      } finally {
        slots.release();
      }
      if (attempt.hasReservation()) {
        return attempt.reservation();
      }
      if (attempt.needsFailover()) {
        failovers.compareAndSet(failover, failover + 1); // Calls that fail together move only once.
      }
      isOutcomeUnknown = attempt.leavesOutcomeUnknown(isOutcomeUnknown);
      if (attempt.isDeadRoute()) {
        routesToTry.remove(address);
      }
      boolean mayRetry = attempt.isRetryable() || (attempt.isDeadRoute() && !routesToTry.isEmpty());
      long pauseMillis = attempt.retryAfterMillis() + ThreadLocalRandom.current().nextLong(backoffMillis);
      if (!mayRetry || TimeUnit.MILLISECONDS.toNanos(pauseMillis) >= deadline - System.nanoTime()) {
        break;
      }
      Thread.sleep(pauseMillis);
      backoffMillis = Math.min(2 * backoffMillis, MAX_BACKOFF_MILLIS);
    }
    throw new Failure(attempt, isOutcomeUnknown);
  }

  /** Makes one attempt. It does not use the timeout of HttpRequest, which would not cover the body of the response. */
  private Attempt send(HttpRequest request, long deadline) throws InterruptedException {
    Future<HttpResponse<String>> response = http.sendAsync(request, HttpResponse.BodyHandlers.ofString());
    try {
      long timeoutNanos = Math.min(ATTEMPT_TIMEOUT.toNanos(), deadline - System.nanoTime());
      return Attempt.of(response.get(timeoutNanos, TimeUnit.NANOSECONDS));
    } catch (TimeoutException e) {
      return Attempt.withoutResponse(request.uri() + " did not respond in time", true);
    } catch (ExecutionException e) {
      return Attempt.withoutResponse(request.uri() + " failed with " + e.getCause(), !isConnectFailure(e));
    } finally {
      response.cancel(true); // This closes the connection of a request that is still in progress.
    }
  }

  private static boolean isConnectFailure(Throwable error) {
    return error instanceof ConnectException
        || error instanceof HttpConnectTimeoutException
        || error instanceof SSLHandshakeException
        || error instanceof CertificateException
        || (error.getCause() != null && isConnectFailure(error.getCause()));
  }

  /** Attempt is the result of one request. Its status is 0 if no response arrived. */
  private record Attempt(int status, JsonNode document, long retryAfterMillis, boolean wasSent, String description) {
    static Attempt withoutResponse(String description, boolean wasSent) {
      return new Attempt(0, MissingNode.getInstance(), 0, wasSent, description);
    }

    static Attempt of(HttpResponse<String> response) {
      JsonNode document;
      try {
        document = JSON.readTree(response.body());
      } catch (JsonProcessingException e) {
        document = MissingNode.getInstance(); // The body is, for example, the error page of a proxy.
      }
      String retryAfter = response.headers().firstValue("Retry-After").filter(value -> value.matches("\\d{1,9}")).orElse("0");
      String detail = document.path("detail").asText("The response is not from Stockade.");
      String description = response.uri() + " returned " + response.statusCode() + ". " + detail;
      return new Attempt(response.statusCode(), document, 1000 * Long.parseLong(retryAfter), true, description);
    }

    /** Reports a success. The status does not prove one, because a proxy can return 200 with a login page. */
    boolean hasReservation() {
      return status / 100 == 2 && document.path("id").isTextual() && document.path("status").isTextual();
    }

    Reservation reservation() {
      JsonNode currentStatus = document.has("status_now") ? document.get("status_now") : document.get("status");
      return new Reservation(document.get("id").asText(), currentStatus.asText());
    }

    /** Reports whether the response is an error from Stockade. Any other response may come from a proxy. */
    boolean hasProblem() {
      return status >= 400 && document.path("status").intValue() == status && document.path("code").isTextual();
    }

    String code() {
      return hasProblem() ? document.get("code").asText() : "";
    }

    Kind kind() {
      return switch (hasProblem() ? document.path("kind").asText() : "") {
        case "rejected" -> Kind.REJECTED;
        case "temporary" -> Kind.TEMPORARY;
        case "invalid" -> Kind.INVALID;
        default -> isRetryable() ? Kind.TEMPORARY : Kind.INVALID;
      };
    }

    boolean isRetryable() {
      return status < 300 || status == 408 || status == 429 || status >= 500;
    }

    /** Reports a proxy's 404, which some proxies return for an address that has no working backend. */
    boolean isDeadRoute() {
      return status == 404 && !hasProblem();
    }

    /** Reports whether the address has failed. A busy address has not, and leaving it would cost new connections. */
    boolean needsFailover() {
      boolean isBusy = status == 429 || code().equals("overloaded");
      return isDeadRoute() || (isRetryable() && !isBusy);
    }

    /** Reports whether the call may have taken effect, given whether one of its earlier attempts may have. */
    boolean leavesOutcomeUnknown(boolean wasUnknown) {
      if (!hasProblem()) {
        return wasUnknown || wasSent; // A proxy may have forwarded the request, whatever its status says.
      }
      if (status >= 500 && status != 503) {
        return true;
      }
      // Stockade would have replayed an earlier success instead of rejecting the request, unless it did not get that far.
      return wasUnknown && (isRetryable() || status == 401 || status == 403);
    }
  }

  /** Trusts every certificate in the file, which has two during a rotation of the CA. keytool imports only the first. */
  private static SSLContext trustAllCertificatesIn(Path caFile) throws IOException, GeneralSecurityException {
    KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
    store.load(null, null);
    try (InputStream file = Files.newInputStream(caFile)) {
      for (Certificate certificate : CertificateFactory.getInstance("X.509").generateCertificates(file)) {
        store.setCertificateEntry("ca-" + store.size(), certificate);
      }
    }
    if (store.size() == 0) {
      throw new CertificateException(caFile + " contains no certificate. Copy ca.crt from the cluster again.");
    }
    TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(store);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(null, trust.getTrustManagers(), null);
    return context;
  }
}
