//! `kubectl quorate assess`: reads a server, and prints findings and a manifest.

mod secret;
mod source;

use super::{
    Output,
    exit::{Exit, print_answer, print_cluster_answer, print_progress},
    output::OutputFormat,
};
use crate::{
    api::{self, v1alpha1::availability_group::Edition},
    assess::{self, BackupLocation, Choices, Findings, Heading},
    model::name::is_same,
    sql::{Dial, Tcp, assess::SourceDatabase},
};
use jiff::Timestamp;
use serde_json::json;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct AssessArguments {
    #[command(flatten)]
    source: source::SourceArguments,
    /// A database to move; repeatable. Defaults to all user databases
    #[arg(short, long, value_name = "NAME")]
    database: Vec<String>,
    /// Write the Secret with logins, password hashes and jobs to this file; `-` prints it with the
    /// manifest
    #[arg(long, value_name = "FILE")]
    server_objects: Option<PathBuf>,
    /// Folder with the backups, as in BACKUP TO URL; defaults to that of the last full backups
    #[arg(long, value_name = "URL")]
    store: Option<String>,
    /// Name of the new group; defaults to that of its only database, or of the server
    #[arg(long)]
    name: Option<String>,
    /// Namespace of the new group
    #[arg(short, long)]
    namespace: Option<String>,
    /// Image of the new group; defaults to the source's version, if that can read the store
    #[arg(long)]
    image: Option<String>,
    /// Edition of the new group; defaults to the source's
    #[arg(long, value_parser = edition)]
    edition: Option<Edition>,
    #[command(flatten)]
    format: OutputFormat,
}

fn edition(text: &str) -> Result<Edition, &'static str> {
    let word = text.to_lowercase().replace("edition", "").replace(' ', "");
    word.parse().map_err(|_| "To fix: use Developer, Standard, Enterprise or EnterpriseCore")
}

pub fn run(arguments: &AssessArguments) -> Exit {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let answer = runtime.map_err(|error| error.to_string()).and_then(|runtime| {
        let answer = runtime.block_on(report(&Tcp, arguments, Timestamp::now()));
        // A name lookup that hangs must not delay the exit.
        runtime.shutdown_background();
        answer
    });
    let (text, findings) = match answer {
        Ok(answer) => answer,
        Err(error) => return print_cluster_answer(Err(error)),
    };
    let under = |heading| findings.0.get(&heading).cloned().unwrap_or_default();
    let output = match arguments.format.is_json() {
        true => Output::json(&json!({
            "willNotWork": under(Heading::Blocked), "notChecked": under(Heading::Unknown),
            "needsAPerson": under(Heading::Manual), "inTheManifest": under(Heading::Carried),
            "manifests": text,
        })),
        false => Output::Document(text),
    };
    if print_answer(Ok(output)) != Exit::Done {
        return Exit::Failed;
    }
    let counts = [Heading::Blocked, Heading::Unknown, Heading::Manual]
        .map(|it| format!("{it}: {}", findings.count(it)));
    print_progress(&format!("{}. See the comments.", counts.join(". ")));
    match findings.count(Heading::Blocked) + findings.count(Heading::Unknown) {
        0 => Exit::Done,
        _ => Exit::InTheWay,
    }
}

/// Returns the text to print, and writes the Secret if that is asked for.
pub async fn report(
    dialer: &dyn Dial,
    arguments: &AssessArguments,
    now: Timestamp,
) -> Result<(String, Findings), String> {
    let choices = choices(arguments)?;
    let mut reader = arguments.source.reader(dialer)?;
    let mut source = reader.server().await.map_err(|error| arguments.source.explain(&error))?;
    source.databases = chosen(&source.databases, &arguments.database)?;
    let objects = match arguments.server_objects {
        None => None,
        Some(_) if source.is_sysadmin => Some(reader.objects().await),
        Some(_) => Some(Err("this login does not see all of them".into())),
    };
    let objects = objects.transpose().map_err(|why| {
        format!(
            "cannot read logins and jobs: {why}. To fix: run this again as a sysadmin, or \
                 without --server-objects"
        )
    })?;
    reader.topics(&mut source).await;
    let assessment = assess::assess(&source, objects, &choices, now);
    let mut text = assessment.findings.comments(&format!(
        "{} is SQL Server {}, {}. Uses of xp_cmdshell and distributed transactions are found by a \
         text search of modules and job steps only, which does not see what applications send.",
        source.name, source.version, source.edition
    ));
    text += &api::to_yaml(&assessment.manifest).map_err(|error| error.to_string())?;
    if let Some(((name, objects), file)) = assessment.objects.zip(arguments.server_objects.as_ref())
    {
        let secret = secret::manifest(name, choices.namespace, objects)?;
        if file.as_os_str() == "-" {
            text += &format!("---\n{secret}");
        } else {
            secret::write(file, &secret)?;
        }
    }
    Ok((text, assessment.findings))
}

fn choices(arguments: &AssessArguments) -> Result<Choices, String> {
    // The error does not quote the URL, which may have a signature.
    let location = |url| {
        BackupLocation::parse(url).ok_or(
            "--store is not the URL of a folder. To fix: write s3://HOST/BUCKET/FOLDER or \
                    https://ACCOUNT.blob.core.windows.net/CONTAINER/FOLDER",
        )
    };
    Ok(Choices {
        name: arguments.name.clone(),
        namespace: arguments.namespace.clone(),
        image: arguments.image.clone(),
        edition: arguments.edition,
        location: arguments.store.as_deref().map(location).transpose()?,
    })
}

/// An argument may be a list, unless a database has such a name.
fn chosen(all: &[SourceDatabase], arguments: &[String]) -> Result<Vec<SourceDatabase>, String> {
    if all.is_empty() {
        return Err("this login sees no user database. To fix: check --server and --user".into());
    }
    let mut names = Vec::new();
    let known: Vec<_> = all.iter().map(|it| it.name.as_str()).collect();
    let find = |name: &str| {
        let alike = || known.iter().find(|it| is_same(it, name.trim_matches([' ', '[', ']'])));
        known.iter().find(|it| **it == name).or_else(alike).copied()
    };
    for argument in arguments {
        for name in argument.split(|c| c == ',' && find(argument).is_none()) {
            names.push(find(name).ok_or_else(|| {
                format!(
                    "this login sees no user database {name}. To fix: choose from {}",
                    known.join(", ")
                )
            })?);
        }
    }
    Ok(all
        .iter()
        .filter(|it| names.is_empty() || names.contains(&it.name.as_str()))
        .cloned()
        .collect())
}
