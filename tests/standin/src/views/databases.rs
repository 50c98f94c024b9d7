//! `sys.databases` and related views.

use super::{Rows, View, groups::STATE, int, lsn, maybe, text};
use crate::{
    backup::chain::{DURABILITIES, USER_ACCESS},
    instance::DatabaseMoment,
    instance::volume::Volume,
    store::whole::FIRST_SIZE,
    tsql::state::State,
    value::Value,
};
use std::sync::LazyLock;

/// The columns of `sys.databases` (SQL Server docs, the page of that name).
const COLUMNS: &str = "name sysname, database_id int, source_database_id int, owner_sid \
                       varbinary(85), create_date datetime, compatibility_level tinyint, \
                       collation_name sysname, user_access tinyint, user_access_desc \
                       nvarchar(60), is_read_only bit, is_auto_close_on bit, is_auto_shrink_on \
                       bit, state tinyint, state_desc nvarchar(60), is_in_standby bit, \
                       is_cleanly_shutdown bit, is_supplemental_logging_enabled bit, \
                       snapshot_isolation_state tinyint, snapshot_isolation_state_desc \
                       nvarchar(60), is_read_committed_snapshot_on bit, recovery_model tinyint, \
                       recovery_model_desc nvarchar(60), page_verify_option tinyint, \
                       page_verify_option_desc nvarchar(60), is_auto_create_stats_on bit, \
                       is_auto_create_stats_incremental_on bit, is_auto_update_stats_on bit, \
                       is_auto_update_stats_async_on bit, is_ansi_null_default_on bit, \
                       is_ansi_nulls_on bit, is_ansi_padding_on bit, is_ansi_warnings_on bit, \
                       is_arithabort_on bit, is_concat_null_yields_null_on bit, \
                       is_numeric_roundabort_on bit, is_quoted_identifier_on bit, \
                       is_recursive_triggers_on bit, is_cursor_close_on_commit_on bit, \
                       is_local_cursor_default bit, is_fulltext_enabled bit, is_trustworthy_on \
                       bit, is_db_chaining_on bit, is_parameterization_forced bit, \
                       is_master_key_encrypted_by_server bit, is_query_store_on bit, is_published \
                       bit, is_subscribed bit, is_merge_published bit, is_distributor bit, \
                       is_sync_with_backup bit, service_broker_guid uniqueidentifier, \
                       is_broker_enabled bit, log_reuse_wait tinyint, log_reuse_wait_desc \
                       nvarchar(60), is_date_correlation_on bit, is_cdc_enabled bit, is_encrypted \
                       bit, is_honor_broker_priority_on bit, replica_id uniqueidentifier, \
                       group_database_id uniqueidentifier, resource_pool_id int, \
                       default_language_lcid smallint, default_language_name nvarchar(128), \
                       default_fulltext_language_lcid int, default_fulltext_language_name \
                       nvarchar(128), is_nested_triggers_on bit, is_transform_noise_words_on bit, \
                       two_digit_year_cutoff smallint, containment tinyint, containment_desc \
                       nvarchar(60), target_recovery_time_in_seconds int, delayed_durability int, \
                       delayed_durability_desc nvarchar(60), \
                       is_memory_optimized_elevate_to_snapshot_on bit, is_federation_member bit, \
                       is_remote_data_archive_enabled bit, is_mixed_page_allocation_on bit, \
                       is_temporal_history_retention_enabled bit, catalog_collation_type int \
                       >=15, catalog_collation_type_desc nvarchar(60) >=15, \
                       physical_database_name nvarchar(128) >=15, is_result_set_caching_on bit \
                       >=15, is_accelerated_database_recovery_on bit >=15, \
                       is_tempdb_spill_to_remote_store bit >=15, is_stale_page_detection_on bit \
                       >=15, is_memory_optimized_enabled bit >=15, is_data_retention_enabled bit \
                       >=16, is_ledger_on bit >=16, is_change_feed_enabled bit >=16";

pub(super) const STATES: &[&str] =
    &["ONLINE", "RESTORING", "RECOVERING", "RECOVERY_PENDING", "SUSPECT"];

pub(super) const VIEWS: &[View] = &[
    View { key: "sys.databases", columns: COLUMNS, permission: None, rows: databases },
    View {
        key: "sys.database_recovery_status",
        columns: "database_id int, database_guid uniqueidentifier, family_guid uniqueidentifier, \
                  last_log_backup_lsn numeric(25,0), recovery_fork_guid uniqueidentifier, \
                  first_recovery_fork_guid uniqueidentifier, fork_point_lsn numeric(25,0)",
        permission: None,
        rows: recovery_status,
    },
    View {
        key: "sys.database_mirroring",
        columns: "database_id int, mirroring_guid uniqueidentifier, mirroring_state tinyint, \
                  mirroring_state_desc nvarchar(60), mirroring_role tinyint, mirroring_role_desc \
                  nvarchar(60), mirroring_role_sequence int, mirroring_safety_level tinyint, \
                  mirroring_safety_level_desc nvarchar(60), mirroring_safety_sequence int, \
                  mirroring_partner_name nvarchar(128), mirroring_partner_instance nvarchar(128), \
                  mirroring_witness_name nvarchar(128), mirroring_witness_state tinyint, \
                  mirroring_witness_state_desc nvarchar(60), mirroring_failover_lsn \
                  numeric(25,0), mirroring_connection_timeout int, mirroring_redo_queue int, \
                  mirroring_redo_queue_type nvarchar(60), mirroring_end_of_log_lsn numeric(25,0), \
                  mirroring_replication_lsn numeric(25,0)",
        permission: None,
        // Without mirroring, all other columns are NULL (SQL Server docs, the page of that name).
        rows: |state, _| {
            state
                .snapshot()
                .databases
                .values()
                .map(|database| vec![int(database.entry.id)])
                .collect()
        },
    },
    View {
        key: "sys.master_files",
        columns: "database_id int, file_id int, type tinyint, type_desc nvarchar(60), name \
                  sysname, physical_name nvarchar(260), state tinyint, state_desc nvarchar(60), \
                  size int, differential_base_lsn numeric(25,0), differential_base_guid \
                  uniqueidentifier, differential_base_time datetime, redo_start_lsn \
                  numeric(25,0), redo_start_fork_guid uniqueidentifier, max_size int, growth int",
        permission: None,
        rows: files,
    },
    View {
        key: "sys.database_files",
        columns: "file_id int, type tinyint, type_desc nvarchar(60), name sysname, physical_name \
                  nvarchar(260), state tinyint, state_desc nvarchar(60), size int",
        permission: None,
        rows: own_files,
    },
    View {
        key: "sys.dm_os_volume_stats",
        columns: "database_id int, file_id int, volume_mount_point nvarchar(256), volume_id \
                  nvarchar(256), logical_volume_name nvarchar(256), file_system_type \
                  nvarchar(256), total_bytes bigint, available_bytes bigint, supports_compression \
                  tinyint, supports_alternate_streams tinyint, supports_sparse_files tinyint, is_read_only \
                  tinyint, is_compressed tinyint",
        permission: STATE,
        rows: volumes,
    },
];

fn databases(state: &State, _: &str) -> Rows {
    // The name and the type of each column.
    static SPLIT: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
        super::split(COLUMNS).into_iter().filter_map(|column| column.split_once(' ')).collect()
    });
    let rows = state.snapshot().databases.iter().map(|(name, database)| {
        let value = |(column, kind): &(&str, &str)| {
            let bit = kind.starts_with("bit");
            value(state, name, database, column).unwrap_or(if bit {
                Value::Bit(false)
            } else {
                Value::Null
            })
        };
        SPLIT.iter().map(value).collect()
    });
    rows.collect()
}

/// The value of one column. `None`: the option is off, or only a contained database has this
/// number.
fn value(state: &State, name: &str, database: &DatabaseMoment, column: &str) -> Option<Value> {
    let major = i64::from(state.server.major());
    let settings = &database.entry.chain.settings;
    let model = match (database.entry.full, settings.is_bulk_logged) {
        (true, false) => (1, "FULL"),
        (true, true) => (2, "BULK_LOGGED"),
        (false, _) => (3, "SIMPLE"),
    };
    Some(match column {
        "name" | "physical_database_name" => text(name),
        "database_id" => int(database.entry.id),
        "owner_sid" => {
            let owner =
                state.data.owners.get(&name.to_lowercase()).or(state.data.seeds_as.as_ref());
            Value::Binary(owner.cloned().unwrap_or_else(|| vec![1]))
        }
        "create_date" => Value::DateTime(database.entry.created.unwrap_or(state.data.created)),
        "compatibility_level" => settings.compatibility_level.map_or(int(major * 10), int),
        "collation_name" => text(&state.server.instance.config().collation),
        "user_access" => int(settings.user_access),
        "user_access_desc" => text(*USER_ACCESS.get(usize::from(settings.user_access))?),
        "is_read_only" => Value::Bit(settings.is_read_only),
        "is_auto_close_on" => Value::Bit(settings.is_auto_close),
        "state" => int(database.state),
        "state_desc" => text(STATES.get(usize::from(database.state)).copied().unwrap_or("ONLINE")),
        "snapshot_isolation_state_desc" => text("OFF"),
        "is_read_committed_snapshot_on" | "is_auto_create_stats_on" | "is_auto_update_stats_on" => {
            Value::Bit(true)
        }
        "recovery_model" => int(model.0),
        "recovery_model_desc" => text(model.1),
        "page_verify_option" => int(2),
        "page_verify_option_desc" => text("CHECKSUM"),
        // New databases have the Query Store on since 2022.
        "is_query_store_on" => Value::Bit(major >= 16 && database.entry.id > 4),
        "service_broker_guid" => {
            Value::Guid(uuid::Uuid::from_u128(u128::from(database.entry.id.unsigned_abs())))
        }
        "log_reuse_wait" => int(state.server.instance.shared().log_space(name).wait().0),
        "log_reuse_wait_desc" => text(state.server.instance.shared().log_space(name).wait().1),
        "replica_id" => maybe(database.group, |(replica, _)| Value::Guid(replica)),
        "group_database_id" => maybe(database.group, |(_, id)| Value::Guid(id)),
        "is_encrypted" => Value::Bit(database.entry.chain.key.as_ref().is_some_and(|key| key.used)),
        "is_cdc_enabled" => Value::Bit(settings.is_cdc_enabled),
        "is_broker_enabled" => Value::Bit(database.entry.id > 4 && !settings.is_broker_disabled),
        "is_trustworthy_on" => Value::Bit(settings.is_trustworthy),
        "containment" => int(settings.is_contained),
        "containment_desc" => text(if settings.is_contained { "PARTIAL" } else { "NONE" }),
        "target_recovery_time_in_seconds" => int(60),
        "delayed_durability" => int(settings.delayed_durability),
        "delayed_durability_desc" => {
            text(*DURABILITIES.get(usize::from(settings.delayed_durability))?)
        }
        "catalog_collation_type_desc" => text("DATABASE_DEFAULT"),
        "snapshot_isolation_state" | "catalog_collation_type" => int(0),
        _ => return None,
    })
}

fn recovery_status(state: &State, _: &str) -> Rows {
    let shows_all = state.server.instance.faults().get().shows_restored_log_chain;
    let rows = state.snapshot().databases.values().map(|database| {
        let chain = &database.entry.chain;
        let point = chain.backed_up.and_then(|first| chain.fork_point(first));
        vec![
            int(database.entry.id),
            Value::Guid(chain.guid),
            Value::Guid(chain.family),
            maybe(chain.backed_up.filter(|_| shows_all || !chain.is_just_restored), lsn),
            Value::Guid(chain.fork()),
            maybe(point, |point| Value::Guid(chain.fork_before(point))),
            maybe(point, lsn),
        ]
    });
    rows.collect()
}

/// Only the data file has a differential base and a point at which a restore goes on.
pub(super) fn files(state: &State, _: &str) -> Rows {
    let mut rows = Rows::new();
    for (name, DatabaseMoment { entry, .. }) in &state.snapshot().databases {
        let Some(database) = state.server.instance.shared().database(name) else { continue };
        for (file, id) in entry.chain.files(&entry.paths).into_iter().zip(1..) {
            let data = !file.is_log;
            let (base, redo) =
                (entry.chain.base.filter(|_| data), entry.redo(&database).filter(|_| data));
            let bytes = match id {
                1 => database.size(),
                _ if data => FIRST_SIZE,
                _ => state.server.instance.shared().log_space(name).total,
            };
            // In pages. By default, data may fill its volume, and a log may have 2 TiB.
            let most = state.server.instance.faults().get().max_log_bytes;
            let max_size = if data { -1 } else { (most / 8_192) as i64 };
            rows.push(vec![
                int(entry.id),
                int(id),
                int(file.is_log),
                text(if data { "ROWS" } else { "LOG" }),
                text(file.name),
                text(file.path),
                int(entry.restoring && data),
                text(if entry.restoring && data { "RESTORING" } else { "ONLINE" }),
                int(bytes as i64 / 8_192),
                maybe(base, |base| lsn(base.lsn)),
                maybe(base, |base| Value::Guid(base.set)),
                maybe(base, |base| Value::DateTime(base.at)),
                maybe(redo, |redo| lsn(redo.lsn)),
                maybe(redo, |_| Value::Guid(entry.chain.fork())),
                int(max_size),
                int(8_192),
            ]);
        }
        if entry.id > 4 && state.server.instance.faults().get().container_bytes > 0 {
            let mut row =
                vec![int(entry.id), int(CONTAINER), int(2), text("FILESTREAM"), text("memory")];
            row.extend([
                maybe(entry.paths.first(), |path| text(format!("{path}.memory"))),
                int(0),
                text("ONLINE"),
                int(0),
            ]);
            row.extend(vec![Value::Null; 5]);
            row.extend([int(-1), int(0)]);
            rows.push(row);
        }
    }
    rows
}

/// The `file_id` of the first container of a database.
const CONTAINER: i32 = 65_537;

fn own_files(state: &State, database: &str) -> Rows {
    let own =
        state.snapshot().databases.iter().find(|(name, _)| name.eq_ignore_ascii_case(database));
    let id = own.map(|(_, own)| int(own.entry.id));
    let row = |file: Vec<Value>| {
        let mut row: Vec<_> = file.into_iter().skip(1).take(8).collect();
        if row.first() == Some(&int(CONTAINER)) {
            row.pop();
            row.push(int(state.server.instance.faults().get().container_bytes / 8_192));
        }
        row
    };
    files(state, database).into_iter().filter(|file| file.first() == id.as_ref()).map(row).collect()
}

/// On Linux only the sizes of a volume are known (SQL Server docs, that view).
fn volumes(state: &State, database: &str) -> Rows {
    let shared = state.server.instance.shared();
    let sizes = |volume| [int(shared.total_bytes(volume)), int(shared.free_bytes(volume))];
    let [data, log] = [Volume::Data, Volume::Log].map(sizes);
    let row = |file: Vec<Value>| {
        let is_log =
            matches!(file.get(5), Some(Value::Text(path)) if shared.volume_of(path) == Volume::Log);
        let sizes = if is_log { &log } else { &data };
        file.into_iter().take(2).chain(vec![Value::Null; 4]).chain(sizes.clone()).collect()
    };
    files(state, database).into_iter().map(row).collect()
}
