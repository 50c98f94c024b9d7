//! The backup history in msdb, and the credentials and keys that backups need.

use super::{Present, Rows, View, groups::STATE, headers, int, text};
use crate::{
    backup::{chain::Key, history::Taken},
    catalog::On,
    tsql::state::State,
    value::Value,
};

pub(super) const VIEWS: &[View] = &[
    View {
        key: "dbo.backupset",
        columns: "backup_set_id int, backup_set_uuid uniqueidentifier, media_set_id int, \
                  first_family_number tinyint, first_media_number smallint, last_family_number \
                  tinyint, last_media_number smallint, catalog_family_number tinyint, \
                  catalog_media_number smallint, position int, expiration_date datetime, \
                  software_vendor_id int, name nvarchar(128), description nvarchar(255), \
                  user_name nvarchar(128), software_major_version tinyint, software_minor_version \
                  tinyint, software_build_version smallint, time_zone smallint, mtf_minor_version \
                  tinyint, first_lsn numeric(25,0), last_lsn numeric(25,0), checkpoint_lsn \
                  numeric(25,0), database_backup_lsn numeric(25,0), database_creation_date \
                  datetime, backup_start_date datetime, backup_finish_date datetime, type \
                  char(1), sort_order smallint, code_page smallint, compatibility_level tinyint, \
                  database_version int, backup_size numeric(20,0), database_name nvarchar(128), \
                  server_name nvarchar(128), machine_name nvarchar(128), flags int, \
                  unicode_locale int, unicode_compare_style int, collation_name nvarchar(128), \
                  is_password_protected bit, recovery_model nvarchar(60), has_bulk_logged_data \
                  bit, is_snapshot bit, is_readonly bit, is_single_user bit, has_backup_checksums \
                  bit, is_damaged bit, begins_log_chain bit, has_incomplete_metadata bit, \
                  is_force_offline bit, is_copy_only bit, first_recovery_fork_guid \
                  uniqueidentifier, last_recovery_fork_guid uniqueidentifier, fork_point_lsn \
                  numeric(25,0), database_guid uniqueidentifier, family_guid uniqueidentifier, \
                  differential_base_lsn numeric(25,0), differential_base_guid uniqueidentifier, \
                  compressed_backup_size numeric(20,0), key_algorithm nvarchar(32), \
                  encryptor_thumbprint varbinary(20), encryptor_type nvarchar(32), \
                  last_valid_restore_time datetime >=16, compression_algorithm nvarchar(32) >=16",
        permission: None,
        rows: from_history,
    },
    View {
        key: "dbo.backupmediafamily",
        columns: "media_set_id int, family_sequence_number tinyint, media_family_id \
                  uniqueidentifier, media_count int, logical_device_name nvarchar(128), \
                  physical_device_name nvarchar(260), device_type tinyint, physical_block_size \
                  int, mirror tinyint",
        permission: None,
        rows: from_history,
    },
    View {
        key: "dbo.backupfile",
        columns: "backup_set_id int, first_family_number tinyint, first_media_number smallint, \
                  filegroup_name nvarchar(128), page_size int, file_number numeric(10,0), \
                  backed_up_page_count numeric(10,0), file_type char(1), source_file_block_size \
                  numeric(10,0), file_size numeric(20,0), logical_name nvarchar(128), \
                  physical_drive nvarchar(260), physical_name nvarchar(260), state tinyint, \
                  state_desc nvarchar(64), create_lsn numeric(25,0), drop_lsn numeric(25,0), \
                  file_guid uniqueidentifier, read_only_lsn numeric(25,0), read_write_lsn \
                  numeric(25,0), differential_base_lsn numeric(25,0), differential_base_guid \
                  uniqueidentifier, backup_size numeric(20,0), filegroup_guid uniqueidentifier, \
                  is_readonly bit, is_present bit",
        permission: None,
        rows: from_history,
    },
    View {
        key: "dbo.backupfilegroup",
        columns: "backup_set_id int, name nvarchar(128), filegroup_id int, filegroup_guid \
                  uniqueidentifier, type char(2), type_desc nvarchar(60), is_default bit, \
                  is_readonly bit, log_filegroup_guid uniqueidentifier",
        permission: None,
        rows: from_history,
    },
    View {
        key: "dbo.backupmediaset",
        columns: "media_set_id int, media_uuid uniqueidentifier, media_family_count tinyint, \
                  name nvarchar(128), description nvarchar(255), software_name nvarchar(128), \
                  software_vendor_id int, MTF_major_version tinyint, mirror_count tinyint, \
                  is_password_protected bit, is_compressed bit, is_encrypted bit",
        permission: None,
        rows: from_history,
    },
    View {
        key: "dbo.restorehistory",
        columns: "restore_history_id int, restore_date datetime, destination_database_name \
                  nvarchar(128), user_name nvarchar(128), backup_set_id int, restore_type \
                  char(1), replace bit, recovery bit, restart bit, stop_at datetime, \
                  device_count tinyint, stop_at_mark_name nvarchar(128), stop_before bit",
        permission: None,
        rows: restores,
    },
    View {
        key: "dbo.restorefile",
        columns: "restore_history_id int, file_number numeric(10,0), destination_phys_drive \
                  nvarchar(260), destination_phys_name nvarchar(260)",
        permission: None,
        rows: from_history,
    },
    View {
        key: "dbo.restorefilegroup",
        columns: "restore_history_id int, filegroup_name nvarchar(128)",
        permission: None,
        rows: from_history,
    },
    View {
        key: "sys.credentials",
        columns: "credential_id int, name sysname, credential_identity nvarchar(4000), \
                  create_date datetime, modify_date datetime, target_type nvarchar(100), \
                  target_id int",
        permission: None,
        rows: credentials,
    },
    View {
        key: "sys.dm_database_encryption_keys",
        columns: "database_id int, encryption_state int, create_date datetime, regenerate_date \
                  datetime, modify_date datetime, set_date datetime, opened_date datetime, \
                  key_algorithm nvarchar(32), key_length int, encryptor_thumbprint varbinary(20), \
                  encryptor_type nvarchar(32), percent_complete real, encryption_state_desc \
                  nvarchar(32) >=15, encryption_scan_state int >=15, encryption_scan_state_desc \
                  nvarchar(32) >=15, encryption_scan_modify_date datetime >=15",
        permission: STATE,
        rows: keys,
    },
    View {
        key: "sys.master_key_passwords",
        columns: "credential_id int, family_guid uniqueidentifier",
        permission: None,
        rows: key_passwords,
    },
];

/// The tables of msdb get their rows from [`history`].
/// Each row has only its id, its time and its database.
fn restores(state: &State, _: &str) -> Rows {
    let row = |((name, at), id): (&(String, i64), i64)| {
        let mut row = vec![int(id), Value::DateTime(*at), text(name)];
        row.resize(13, Value::Null);
        row
    };
    state.data.restores.iter().zip(1..).map(row).collect()
}

fn from_history(_: &State, _: &str) -> Rows {
    vec![]
}

/// The rows of a table of msdb for the backups after the first `known` ones. Each backup is a media
/// set of its own. Its files, filegroups and media set have one row each, with nothing but the id.
pub(super) fn history(key: &str, columns: &Present, all: &[Taken], known: usize) -> Rows {
    let mut rows = Rows::new();
    for (taken, id) in all.iter().skip(known).zip(known as i64 + 1..) {
        if key == "dbo.backupset" {
            let cells = columns.iter().map(|(_, name, kind)| match name.as_str() {
                "backup_set_id" | "media_set_id" => int(id),
                "position" => int(taken.position as i64),
                "last_family_number" => int(taken.devices.len() as i64),
                name if name.ends_with("_number") => int(1),
                name => headers::value(&taken.header, name, *kind),
            });
            rows.push(cells.collect());
            continue;
        }
        if key != "dbo.backupmediafamily" {
            rows.push(vec![int(id)]);
            continue;
        }
        for (device, number) in taken.devices.iter().zip(1_u8..) {
            let family =
                Value::Guid(uuid::Uuid::from_u128(taken.header.set.as_u128() ^ u128::from(number)));
            let kind = headers::device_type(device);
            rows.push(vec![
                int(id),
                int(number),
                family,
                int(1),
                Value::Null,
                text(device),
                kind,
                int(4_096),
                int(0),
            ]);
        }
    }
    rows
}

fn credentials(state: &State, _: &str) -> Rows {
    let sees = ["VIEW ANY DEFINITION", "ALTER ANY CREDENTIAL"]
        .iter()
        .any(|right| state.holds(right, &On::Server));
    let rows = state.data.credentials.values().filter(|_| sees).map(|one| {
        vec![
            int(one.id),
            text(&one.name),
            text(&one.identity),
            Value::DateTime(one.created),
            Value::DateTime(one.modified),
        ]
    });
    rows.collect()
}

fn key_passwords(state: &State, _: &str) -> Rows {
    let sees = state.holds("VIEW ANY DEFINITION", &On::Server);
    let all = state.data.credentials.values().filter(|_| sees);
    all.filter_map(|one| Some(vec![int(one.id), Value::Guid(one.family()?)])).collect()
}

/// tempdb is encrypted as soon as any database is, and by no certificate (SQL Server docs,
/// "Transparent data encryption": TDE and the tempdb system database).
fn keys(state: &State, _: &str) -> Rows {
    let row = |id: i32, key: &Key, encryptor: &str| {
        let (number, words) = if key.used { (3, "ENCRYPTED") } else { (1, "UNENCRYPTED") };
        let mut row = vec![int(id), int(number)];
        // The documentation does not say which date a new certificate changes, so only one does.
        let dates = [key.created, key.created, key.created, key.changed, state.server.start_time];
        row.extend(dates.map(Value::DateTime));
        row.extend([text("AES"), int(key.bits), Value::Binary(key.thumbprint.clone())]);
        row.extend([text(encryptor), Value::Float(0.0), text(words), int(4), text("COMPLETE")]);
        row
    };
    let entries = state.snapshot().databases.values().map(|database| &database.entry);
    let keys = entries.filter_map(|entry| Some((entry.id, entry.chain.key.as_ref()?)));
    let own =
        Key { thumbprint: vec![], bits: 256, used: true, former: vec![], created: 0, changed: 0 };
    let tempdb = keys.clone().any(|(_, key)| key.used).then(|| row(2, &own, "ASYMMETRIC KEY"));
    tempdb.into_iter().chain(keys.map(|(id, key)| row(id, key, "CERTIFICATE"))).collect()
}
