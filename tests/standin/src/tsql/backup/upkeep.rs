//! DBCC CHECKDB and UPDATE STATISTICS (SQL Server docs, the pages of those names).

use crate::{
    ddl::Given,
    errors::{Message, SqlResult},
    tsql::{
        ast::ObjectName,
        emit::resolve,
        read::SessionFacts,
        schema,
        session::{Out, Session},
    },
};

impl Session {
    /// There are no statistics here. It needs what a change of the table would need.
    pub(in crate::tsql) async fn update_statistics(&mut self, name: &ObjectName) -> SqlResult<()> {
        let (database, table) = resolve(&SessionFacts::new(self), name);
        if self.on_connection(&database, |it| schema::target(it, &table))?.is_none() {
            return Err(Message::new(2706, 16, format!("Table '{}' does not exist.", name.name)));
        }
        self.may("ALTER", &database, &table)?;
        self.write_all(&database, &[]).await
    }

    pub(in crate::tsql) fn check_database(
        &self,
        name: Option<&Given>,
        quiet: bool,
        out: Out<'_>,
    ) -> SqlResult<()> {
        let name = name
            .map(|name| self.given(name))
            .filter(|name| name != "0")
            .unwrap_or_else(|| self.database.clone());
        if self.server.instance.shared().database(&name).is_none() {
            let text = format!(
                "Could not find database '{name}'. The database either does not exist, or was \
                 dropped before a statement tried to use it. Verify if the database exists by \
                 querying the sys.databases catalog view."
            );
            return Err(Message::new(2520, 16, text));
        }
        let database = self.server.instance.open(&name, self.read_only_intent)?;
        if !self.holds_in(&name, "CONTROL")? {
            let text = format!(
                "User '{}' does not have permission to run DBCC checkdb for database '{name}'.",
                self.login
            );
            return Err(Message::new(7983, 14, text));
        }
        let faults = database.faults()?;
        let found = format!(
            "CHECKDB found 0 allocation errors and {faults} consistency errors in database \
             '{name}'."
        );
        if faults > 0 {
            // SQL Server sends an error for each fault, and this as information.
            return Err(Message::new(8989, 16, found));
        }
        if !quiet {
            self.show(Message::new(8989, 10, found), out);
            let text = "DBCC execution completed. If DBCC printed error messages, contact your \
                        system administrator.";
            self.show(Message::new(2528, 10, text), out);
        }
        Ok(())
    }
}
