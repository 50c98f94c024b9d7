//! Statements about whole databases and about availability groups.

use super::{
    ast::DatabaseStatement,
    session::{Out, Session},
};
use crate::{
    catalog::{On, cannot},
    ddl::{GroupStatement, HadrStatement},
    errors::{Message, SqlResult},
    instance::SYSTEM,
    value::Value,
};
use std::sync::PoisonError;

impl Session {
    pub(super) async fn database_statement(
        &mut self,
        statement: &DatabaseStatement,
        out: Out<'_>,
    ) -> SqlResult<()> {
        let instance = self.server.instance.clone();
        match statement {
            DatabaseStatement::Create(name, files) => {
                self.need_server("CREATE ANY DATABASE", || {
                    Message::new(262, 14, "CREATE DATABASE permission denied in database 'master'.")
                })?;
                instance.create_database(name).await?;
                instance.name_files(name, files)?;
                self.set_owner(name, &self.login)
            }
            DatabaseStatement::Drop { names, if_exists } => {
                for name in names {
                    self.drop_database(name, *if_exists).await?;
                }
                Ok(())
            }
            DatabaseStatement::Recovery(name, full) => {
                self.alters(name)?;
                instance.set_recovery(name, *full).await
            }
            DatabaseStatement::Hadr(name, statement) => {
                self.may_move(name, statement)?;
                for message in instance.execute_hadr(name, statement.clone()).await? {
                    self.show(message, out);
                }
                Ok(())
            }
            DatabaseStatement::Rename(name, new) => self.rename_database(name, new),
            DatabaseStatement::AddFiles(name, files) => {
                self.alters(name)?;
                self.write_to_log(name).await?;
                files.iter().try_for_each(|file| instance.add_file(name, file))
            }
            DatabaseStatement::Access { name, option, ends_sessions } => {
                self.alters(name).and_then(|()| self.set_access(name, option, *ends_sessions))
            }
            DatabaseStatement::AutoClose(name, is_on) => {
                self.alters(name).and_then(|()| self.set_auto_close(name, *is_on))
            }
            DatabaseStatement::Ignored(name) => {
                self.alters(name)?;
                instance.not_restoring(name)
            }
            DatabaseStatement::Outside(name, option) => {
                self.alters(name)?;
                instance.not_in_group(name)?;
                self.set_outside_groups(name, option).await
            }
            DatabaseStatement::Check { database, quiet } => {
                self.check_database(database.as_ref(), *quiet, out)
            }
            DatabaseStatement::Statistics(table) => self.update_statistics(table).await,
            DatabaseStatement::CreateKey(certificate, bits) => {
                self.create_encryption_key(certificate, *bits)
            }
            DatabaseStatement::AlterKey(certificate, bits) => {
                self.alter_encryption_key(certificate.as_deref(), *bits)
            }
            DatabaseStatement::DropKey => self.drop_encryption_key(),
            DatabaseStatement::Encryption(name, used) => {
                self.alters(name).and_then(|()| self.set_encryption(name, *used))
            }
            DatabaseStatement::Reconfigure(overrides) => self.reconfigure(*overrides),
            DatabaseStatement::Containment(name, is_contained) => {
                self.alters(name)?;
                self.may_contain(*is_contained, "alter")?;
                self.change_settings(name, |settings| settings.is_contained = *is_contained)
            }
            DatabaseStatement::DelayedDurability(name, level) => {
                self.alters(name)?;
                self.change_settings(name, |settings| settings.delayed_durability = *level)
            }
            DatabaseStatement::Trustworthy(name, is_on) => {
                self.alters(name)?;
                self.change_settings(name, |settings| settings.is_trustworthy = *is_on)
            }
            DatabaseStatement::Checkpoint => {
                let database = self.database.clone();
                self.owns(&database)?;
                if SYSTEM.contains(&database.as_str()) {
                    return Ok(());
                }
                self.write_all(&database, &[(crate::store::log::CHECKPOINT.into(), vec![])]).await
            }
        }
    }

    /// Writes to the log without changing anything.
    async fn write_to_log(&mut self, database: &str) -> SqlResult<()> {
        self.write_all(database, &[("DROP TABLE IF EXISTS main.`~none`".into(), vec![])]).await
    }

    /// Shows another command in `sys.dm_exec_requests`.
    pub(super) fn does(&self, command: &str) {
        let now = self.server.now();
        *self.entry.request.lock().unwrap_or_else(PoisonError::into_inner) =
            Some((command.into(), now));
    }

    pub(super) fn is_running(&self, command: &str) -> bool {
        let request = self.entry.request.lock().unwrap_or_else(PoisonError::into_inner);
        request.as_ref().is_some_and(|(running, _)| running == command)
    }

    fn rename_database(&self, name: &str, new: &str) -> SqlResult<()> {
        self.alters(name)?;
        self.server.instance.rename_database(name, new, self.others_in(name).is_empty())?;
        self.server.catalog.change(|data| {
            let owner = data.owners.remove(&name.to_lowercase());
            data.owners.extend(owner.map(|owner| (new.to_lowercase(), owner)));
            Ok(())
        })
    }

    async fn drop_database(&mut self, name: &str, if_exists: bool) -> SqlResult<()> {
        let instance = self.server.instance.clone();
        if if_exists && instance.shared().database(name).is_none() {
            return Ok(());
        }
        self.owns(name).map_err(|_| {
            Message::new(
                3701,
                11,
                format!(
                    "Cannot drop the database '{name}', because it does not exist or you do not \
                     have permission."
                ),
            )
        })?;
        let used = self.server.sessions().iter().any(|session| {
            let database =
                session.database.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            database.eq_ignore_ascii_case(name)
        });
        if used && !SYSTEM.iter().any(|system| system.eq_ignore_ascii_case(name)) {
            let text = format!("Cannot drop database \"{name}\" because it is currently in use.");
            return Err(Message::new(3702, 16, text).state(3));
        }
        instance.drop_database(name).await?;
        self.server.catalog.change(|data| {
            data.owners.remove(&name.to_lowercase());
            Ok(())
        })
    }

    /// Fails with 5011 if the database does not exist or the login may not alter it.
    fn alters(&self, name: &str) -> SqlResult<()> {
        self.owns(name).map_err(|_| {
            Message::new(
                5011,
                14,
                format!(
                    "User does not have permission to alter database '{name}', the database does \
                     not exist, or the database is not in a state that allows access checks."
                ),
            )
        })
    }

    /// Checks the permission for SET HADR. It is the same as for every ALTER DATABASE, but the
    /// error for joining a missing database is 41148.
    fn may_move(&self, name: &str, statement: &HadrStatement) -> SqlResult<()> {
        let missing = self.server.instance.shared().database(name).is_none();
        let joins = matches!(statement, HadrStatement::Join(_));
        if joins && missing && self.holds("ALTER ANY DATABASE", &On::Server) {
            return Ok(());
        }
        self.alters(name)
    }

    /// Fails with 911 if the database does not exist, and with 262 if the login has neither ALTER
    /// ANY DATABASE nor the role db_owner.
    fn owns(&self, name: &str) -> SqlResult<()> {
        let known = self.server.instance.shared().database(name).is_some();
        if !known {
            return Err(Message::new(
                911,
                16,
                format!(
                    "Database '{name}' does not exist. Make sure that the name is entered \
                     correctly."
                ),
            ));
        }
        let allowed = self.holds("ALTER ANY DATABASE", &On::Server)
            || self
                .security(name)
                .is_ok_and(|(security, user)| security.is_member(user, "db_owner"));
        if allowed {
            return Ok(());
        }
        Err(Message::new(
            262,
            14,
            format!("BACKUP DATABASE permission denied in database '{name}'."),
        ))
    }

    pub(super) async fn group_statement(
        &mut self,
        name: &str,
        statement: &GroupStatement,
        out: Out<'_>,
    ) -> SqlResult<()> {
        if !self.database.eq_ignore_ascii_case("master") {
            return Err(Message::new(
                35_208,
                16,
                "Availability-group DDL operations are permitted only when you are using the \
                 master database. Run the USE MASTER command, and retry your availability-group \
                 DDL command.",
            ));
        }
        let on = On::Group(name.to_lowercase());
        let for_roles = if self.server.instance.faults().get().roles_need_control {
            "CONTROL"
        } else {
            "ALTER"
        };
        let (allowed, verb) = match statement {
            GroupStatement::Create { .. } | GroupStatement::CreateDistributed { .. } => {
                (self.holds("CREATE AVAILABILITY GROUP", &On::Server), "create")
            }
            GroupStatement::Join { .. } | GroupStatement::JoinDistributed(_) => (
                self.holds("CREATE AVAILABILITY GROUP", &On::Server) || self.holds("ALTER", &on),
                "join",
            ),
            GroupStatement::Drop => (self.holds(for_roles, &on), "drop"),
            GroupStatement::Failover | GroupStatement::ForceFailover | GroupStatement::Offline => {
                (self.holds(for_roles, &on), "alter")
            }
            // Microsoft's agent for Kubernetes has ALTER ANY DATABASE for this statement.
            GroupStatement::GrantCreateAnyDatabase => {
                (self.holds("ALTER", &on) && self.holds("ALTER ANY DATABASE", &On::Server), "alter")
            }
            _ => (self.holds("ALTER", &on), "alter"),
        };
        if !allowed {
            return Err(cannot(verb, "availability group", name));
        }
        let external = self.context.get("external_cluster").is_some_and(
            |(value, _)| matches!(value, Value::Text(text) if text.eq_ignore_ascii_case("yes")),
        );
        // The statement continues when the client disconnects. Only the client does not learn its
        // outcome.
        let instance = self.server.instance.clone();
        let (group, statement) = (name.to_string(), statement.clone());
        if matches!(statement, GroupStatement::GrantCreateAnyDatabase) {
            let sid = self.sid();
            self.server.catalog.change(|data| {
                data.seeds_as = Some(sid);
                Ok(())
            })?;
        }
        let drops = matches!(statement, GroupStatement::Drop);
        let work =
            tokio::spawn(async move { instance.execute_group(&group, statement, external).await });
        let messages = work.await.map_err(|_| {
            Message::new(
                41_149,
                16,
                format!(
                    "Operation on the availability group '{name}' has been cancelled or \
                     terminated, either because of a connection timeout or cancellation by user."
                ),
            )
        })??;
        if drops {
            self.server.catalog.change(|data| {
                data.permissions.retain(|permission| permission.on != on);
                Ok(())
            })?;
        }
        for message in messages {
            self.show(message, out);
        }
        Ok(())
    }
}
