//! The checks of Preflight. Each has a permanent code, which users and tools can rely on.
//! `docs/reference/reasons.md` lists them.

use std::fmt;

/// Defines each check with its code and a sentence that says what an upgrade needs.
macro_rules! checks {
    ($($code:ident: $needs:literal;)+) => {
        /// A check of Preflight. Its name says what is wrong when the check fails.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::VariantArray)]
        pub enum Check { $(#[doc = $needs] $code),+ }

        impl Check {
            /// What an upgrade needs, in a sentence.
            pub fn needs(self) -> &'static str {
                match self { $(Check::$code => $needs),+ }
            }
        }
    };
}

checks! {
    GroupMissing: "Every named group exists.";
    GroupNotReady: "Every group is ready.";
    NotRecoverable: "If production has `spec.backup`, it is `Recoverable`, and the stage has \
                     `spec.backup`, too. Transport `LogBackups` needs it.";
    InstanceSilent: "Every data replica is reachable.";
    EndpointMissing: "Every endpoint's Service exists and has a selector.";
    EndpointsAlike: "The Services of the two versions select different pods.";
    TrafficServiceTaken: "The traffic Service does not exist yet, an upgrade created it, or it has \
        the label `quorate.dev/traffic`. The Services of `spec.traffic.database` do not exist yet, \
        or are production's.";
    PodsNotSelected: "The pods of both endpoints have the labels of `spec.traffic.extraSelector`.";
    PodsNeedDatabase: "If the stage has no readable secondary, a pod of the new version is ready \
        without the database, or `spec.allowStageWrites` is true.";
    PortDiffers: "Your own traffic Service has no `targetPort` that only the old version serves.";
    SwitchRefused: "The API server admits, in a dry run, the Services and Jobs that are written once \
        production is read-only.";
    DatabaseNameDiffers: "`spec.traffic.database` is the stage's `spec.stageOf.database`, and the \
        name that an earlier upgrade gave production.";
    CertificateDiffers: "With `spec.traffic.database`, both certificates are valid for that name, \
        and production's CA vouches for the stage's.";
    ScriptWrong: "The script can be read and split into batches, or the Job template is valid.";
    MigrationConflict: "No migration that production has had was changed or renamed since, and each \
        new one comes after those.";
    Edition: "For a distributed availability group, every instance has an edition with that \
        feature. With `LogBackups`, the stage has no lower edition than production.";
    VersionDiffers: "The stage runs production's major version of SQL Server, or with `LogBackups` \
        a newer one.";
    SecondariesUnreadable: "For a distributed availability group, production's secondaries are \
        readable (`secondaryConnections: All`).";
    NoSecondary: "For a distributed availability group, production has a secondary to read from.";
    NothingToLend: "For a rehearsal over a distributed availability group, the stage has a \
        secondary with data.";
    SeveralRegions: "With `LogBackups`, neither group has a twin.";
    OptionLostByRestore: "With `LogBackups`, no database has TRUSTWORTHY, DB_CHAINING or \
        HONOR_BROKER_PRIORITY, which a restore turns off.";
    ReadOnlyForGood: "Production is not left read-only by an earlier upgrade.";
    NoDatabases: "Production's group has a database.";
    DatabaseUnknown: "The databases in `spec.script` and `spec.verify` exactly match names in \
                      production's group.";
    DatabaseUnfit: "Every production database is writable, with FULL recovery and a log chain.";
    DatabaseOutside: "No replica of production has a database outside the group, which the new \
                      version would lack.";
    StageTooSmall: "Each replica of the stage has room for production's data files.";
    DatabaseInTheWay: "The stage has no databases on its instances, and lists none unless it has \
        `spec.stageOf`.";
    LoginDiffers: "Logins on both sides have the same SID, which database users are mapped to, and \
        the same password Secret. With `spec.traffic.database`, `sa` has the same password.";
    KeysMissing: "The stage lists production's certificates, and has them on every replica. It lists \
        the passwords of production's database master keys.";
    JobsIgnored: "If production synchronizes Agent jobs, so does the stage. By `Start`, the stage \
        has each enabled job of production, or excludes it.";
    SpecDiffers: "A stage with `spec.stageOf` has production's value in each field that clients would \
        notice, unless `spec.allowedDifferences` names the field.";
    TwinMissing: "Production and stage both have a twin, or neither has.";
    TwinNotReady: "Both twins follow, and their cluster has a healthy `RollingUpgrade` with the \
                   same name and script.";
    GeoRemoved: "The upgrade has no `spec.geo`, which only an earlier release could store.";
}

impl Check {
    /// Puts the code before a sentence that names the problem and its remedy.
    pub fn says(self, sentence: impl fmt::Display) -> String {
        format!("[{self}] {sentence}")
    }
}
