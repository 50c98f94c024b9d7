//! SERVERPROPERTY, DATABASEPROPERTYEX and LOGINPROPERTY.

use super::{State, text};
use crate::{
    backup::chain::USER_ACCESS,
    catalog::{Hold, LoginKind, On},
    group::roles::Role,
    tsql::functions::plain_text,
};
use rusqlite::types::Value as Lite;

impl State {
    pub(super) fn database_property(&self, name: &str, property: Option<&Lite>) -> Lite {
        let found =
            self.snapshot().databases.iter().find(|(other, _)| other.eq_ignore_ascii_case(name));
        let Some((_, database)) = found else { return Lite::Null };
        let settings = &database.entry.chain.settings;
        match property.map(plain_text).unwrap_or_default().to_lowercase().as_str() {
            // This property has no value RECOVERY_PENDING.
            "status" if database.entry.damage.is_some() => text("SUSPECT"),
            "status" => text(if database.state == 0 { "ONLINE" } else { "RESTORING" }),
            "recovery" => text(if database.entry.full { "FULL" } else { "SIMPLE" }),
            "updateability" if settings.is_read_only => text("READ_ONLY"),
            "updateability" => {
                text(if self.is_secondary(name) { "READ_ONLY" } else { "READ_WRITE" })
            }
            "useraccess" => USER_ACCESS
                .get(usize::from(settings.user_access))
                .map_or(Lite::Null, |word| text(*word)),
            "collation" => text(&self.server.instance.config().collation),
            _ => Lite::Null,
        }
    }

    /// Whether the copy of a database on this instance is a secondary.
    fn is_secondary(&self, name: &str) -> bool {
        let shared = self.server.instance.shared();
        shared
            .group_of(name)
            .is_some_and(|group| group.role_of_databases(&group.state()) != Role::Primary)
    }

    /// LOGINPROPERTY (SQL Server docs). It is NULL for unknown properties, and for the hash without
    /// CONTROL SERVER.
    pub(super) fn login_property(&self, name: &str, property: &str) -> Lite {
        let own = name.eq_ignore_ascii_case(&self.login);
        let found = self.data.login(name).filter(|login| login.kind == LoginKind::Sql);
        let Some(login) =
            found.filter(|login| own || self.data.sees(&self.login, &On::Login(login.id)))
        else {
            return Lite::Null;
        };
        let sees_hash = self.holds("CONTROL SERVER", &On::Server);
        let held = |hold| Lite::Integer(i64::from(login.hold == Some(hold)));
        match property.to_lowercase().as_str() {
            "passwordhash" if sees_hash => login.hash.clone().map_or(Lite::Null, Lite::Blob),
            "passwordhashalgorithm" => login.hash.iter().flatten().next().copied().into(),
            "defaultdatabase" => text(&login.default_database),
            "defaultlanguage" => text("us_english"),
            "islocked" => held(Hold::Locked),
            "isexpired" => held(Hold::Expired),
            "ismustchange" => held(Hold::MustChange),
            "badpasswordcount" | "historylength" => Lite::Integer(0),
            _ => Lite::Null,
        }
    }

    /// SERVERPROPERTY (SQL Server docs). It is NULL for unknown properties.
    pub(super) fn property(&self, name: &str) -> Lite {
        let config = self.server.instance.config();
        let version = config.version.as_str();
        match name.to_lowercase().as_str() {
            "servername" => text(&config.server_name),
            "machinename" | "computernamephysicalnetbios" => text(&config.server_name),
            "instancename" | "productupdatereference" | "productbuildtype" => Lite::Null,
            "productversion" => text(version),
            "productmajorversion" => text(self.server.major().to_string()),
            "productminorversion" => text(version.split('.').nth(1).unwrap_or("0")),
            "productbuild" => text(version.split('.').nth(2).unwrap_or("0")),
            "productlevel" => text("RTM"),
            "productupdatelevel" => text("CU"),
            "edition" => text(&config.edition),
            "engineedition" => Lite::Integer(i64::from(config.engine_edition)),
            "ishadrenabled" => Lite::Integer(i64::from(config.hadr_enabled)),
            "hadrmanagerstatus" => Lite::Integer(if config.hadr_enabled { 1 } else { 2 }),
            "collation" => text(&config.collation),
            "isclustered"
            | "isintegratedsecurityonly"
            | "issingleuser"
            | "isxtpsupported"
            | "islocaldb" => Lite::Integer(0),
            "lcid" => Lite::Integer(1033),
            "processid" => Lite::Integer(i64::from(std::process::id())),
            "instancedefaultdatapath" | "instancedefaultbackuppath" => text("/var/opt/mssql/data/"),
            "instancedefaultlogpath" => text(self.server.instance.shared().log_path()),
            "errorlogfilename" => text("/var/opt/mssql/log/errorlog"),
            _ => Lite::Null,
        }
    }
}
