import java.io.IOException;
import java.io.InputStream;
import java.net.URI;

/** Requests a URL several times, and prints a line BODY|ERROR for each request. */
public class Get {
    public static void main(String[] args) {
        for (int i = 0; i < Integer.parseInt(args[1]); i++) {
            try (InputStream body = URI.create(args[0]).toURL().openStream()) {
                System.out.println(new String(body.readAllBytes()) + "|");
            } catch (IOException e) {
                System.out.println("|" + e);
            }
        }
    }
}
