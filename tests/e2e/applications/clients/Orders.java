import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Scanner;

/** Calls the orders service with the JVM's default connection pool and DNS cache. suite/traffic.py describes the protocol. */
public class Orders {
    public static void main(String[] arguments) {
        var client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

        var input = new Scanner(System.in);
        while (input.hasNextLine()) {
            var id = input.nextLine().split(" ")[0];
            var address = URI.create("http://orders:8080/orders?attempt=" + id);
            var request = HttpRequest.newBuilder(address).POST(HttpRequest.BodyPublishers.noBody()).build();
            client.sendAsync(request, HttpResponse.BodyHandlers.ofString()).whenComplete((response, error) -> {
                if (error != null) {
                    reply(id, "error", error.toString());
                } else if (response.statusCode() != 200) {
                    reply(id, "error", "status " + response.statusCode());
                } else {
                    reply(id, "version", response.body());
                }
            });
        }
    }

    private static void reply(String id, String field, String value) {
        System.out.println("{\"id\": \"%s\", \"%s\": \"%s\"}".formatted(id, field, value.replaceAll("[\"\\\\\\p{Cntrl}]", " ")));
    }
}
