import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;

/** Runs batches with mssql-jdbc. tests/drivers/README.md has the protocol. */
final class Client {
  private Client() {}

  static void main() {
    for (var batch = IO.readln(); batch != null; batch = IO.readln()) {
      try (var connection = DriverManager.getConnection(System.getenv("CONNECTION"))) {
        for (; batch != null; batch = IO.readln()) {
          IO.println("ok " + run(connection, batch));
        }
      } catch (SQLException error) {
        IO.println("error " + error.toString().replace('\n', ' '));
      }
    }
  }

  private static String run(Connection connection, String batch) throws SQLException {
    try (var statement = connection.createStatement()) {
      for (var hasRows = statement.execute(batch); !hasRows; hasRows = statement.getMoreResults()) {
        if (statement.getUpdateCount() == -1) {
          return "";
        }
      }
      var rows = statement.getResultSet();
      return rows.next() ? rows.getString(1) : "";
    }
  }
}
