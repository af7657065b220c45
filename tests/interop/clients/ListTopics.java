// Lists the topics with the settings of a file: ListTopics FILE.
import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;

public class ListTopics {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        try (FileReader file = new FileReader(args[0])) {
            settings.load(file);
        }
        try (Admin admin = Admin.create(settings)) {
            System.out.println(admin.listTopics().names().get());
        }
    }
}
