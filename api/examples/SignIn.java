import java.net.*;
import java.net.http.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.regex.Pattern;

/** Signs in a user whose password is right: java SignIn.java URL TOKEN-FILE USER-ID */
record SignIn(String accountUrl, String token, Path markFile) {
    public static void main(String[] args) throws Exception {
        var account = URLEncoder.encode(args[2], "UTF-8").replace("+", "%20");
        var token = Files.readString(Path.of(args[1])).strip();
        var markFile = Path.of("mark-" + account); // stands for a column of your users' table
        var agent = new SignIn(args[0] + "/v1/accounts/" + account, token, markFile);

        var mark = Files.exists(markFile) ? Files.readString(markFile) : "";
        var answer = agent.ask("/sign-ins", "{\"mark\": \"%s\"}".formatted(mark));
        if (answer.containsKey("id")) {
            System.out.print("Code: ");
            var code = new Scanner(System.in).nextLine().replaceAll("[^\\p{L}\\p{Nd}]", "");
            var body = "{\"sign_in\": \"%s\", \"code\": \"%s\"}".formatted(answer.get("id"), code);
            answer = agent.ask("/verifications", body);
        }

        if (!answer.containsKey("permit")) {
            System.out.println("Refused: " + answer.getOrDefault("outcome", answer.get("title")));
            System.exit(1);
        }
        System.out.println("Welcome.");
    }

    Map<String, String> ask(String path, String json) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(accountUrl + path)).timeout(Duration.ofSeconds(20))
            .header("Authorization", "Bearer " + token).header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString(json)).build();
        var answer = readTexts(HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString()).body());

        if (answer.containsKey("mark")) Files.writeString(markFile, answer.get("mark"));
        return answer;
    }

    /** Stands for your JSON library, because the JDK has none. It returns the texts outside of lists. */
    static Map<String, String> readTexts(String json) {
        var texts = new HashMap<String, String>();
        var fields = Pattern.compile("\"(\\w+)\":\"([^\"]*)\"").matcher(json.replaceAll("\\[.*?]", ""));
        fields.results().forEach(field -> texts.putIfAbsent(field.group(1), field.group(2)));
        return texts;
    }
}
