// Uploads the file `body` to each address with a new client, and prints each status.
// Arguments: `sardine` or an HTTP version for the JDK's client, login, password, addresses.

import com.github.sardine.SardineFactory;
import com.github.sardine.impl.SardineException;
import java.io.File;
import java.net.Authenticator;
import java.net.PasswordAuthentication;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;

class Upload {
    static final File BODY = new File("body");

    public static void main(String[] words) throws Exception {
        for (String url : List.of(words).subList(3, words.length)) {
            boolean isSardine = words[0].equals("sardine");
            System.out.println(isSardine ? sardine(words, url) : jdk(words, url));
        }
    }

    static int sardine(String[] words, String url) throws Exception {
        try {
            SardineFactory.begin(words[1], words[2]).put(url, BODY, "application/octet-stream");
            return 201;
        } catch (SardineException refusal) {
            return refusal.getStatusCode();
        }
    }

    static int jdk(String[] words, String url) throws Exception {
        var version = HttpClient.Version.valueOf(words[0]);
        var client = HttpClient.newBuilder().version(version).authenticator(new Authenticator() {
            protected PasswordAuthentication getPasswordAuthentication() {
                return new PasswordAuthentication(words[1], words[2].toCharArray());
            }
        });
        var request = HttpRequest.newBuilder(URI.create(url)).timeout(Duration.ofSeconds(120))
            .PUT(HttpRequest.BodyPublishers.ofFile(BODY.toPath()));
        var answer = client.build().send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (answer.version() != version) {
            throw new AssertionError(answer.version());
        }
        return answer.statusCode();
    }
}
