//! `quorate script`: runs the T-SQL of a staged upgrade against the promoted stage, in the pod of a
//! Job.

use super::{
    Exit,
    job::{self, last_words, say},
    next_version::assignment,
};
use crate::sql::{
    Secret, Tcp,
    script::{self, Order, ParsedScript},
};
use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

#[derive(Debug, clap::Args)]
pub struct ScriptArguments {
    /// Folder with the *.sql files, which run in the order of their names
    #[arg(long, value_name = "FOLDER")]
    folder: PathBuf,
    /// File to run; repeatable. With it, only these files run, in this order
    #[arg(long, value_name = "NAME")]
    file: Vec<String>,
    /// Value of a variable in the files
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    variable: Vec<(String, String)>,
    /// Last migration that the database had before its history began
    #[arg(long, value_name = "NAME")]
    baseline: Option<String>,
    /// Expected SHA-256 of all files and variables; nothing runs on a mismatch
    #[arg(long, value_name = "HEX")]
    sha256: String,
    /// DNS name of the instance, as in its certificate
    #[arg(long)]
    host: String,
    /// Port of the instance
    #[arg(long, default_value_t = 1433)]
    port: u16,
    /// PEM file with the CAs that verify the instance's certificate
    #[arg(long, value_name = "FILE")]
    authorities: PathBuf,
    /// Login that runs the script; it needs db_owner in the database and VIEW ANY DEFINITION
    #[arg(long)]
    login: String,
    /// File with the login's password
    #[arg(long, value_name = "FILE")]
    password_file: PathBuf,
    /// Initial database for every file
    #[arg(long)]
    database: String,
    /// Token that the database must have as extended property quorate_barrier
    #[arg(long, value_name = "TOKEN", value_parser = word)]
    barrier: String,
    /// Attempt that the database must have as extended property quorate_stage, such as UID/1
    #[arg(long, value_parser = word)]
    attempt: String,
    /// Token that is written as extended property quorate_script_done after the last file
    #[arg(long, value_name = "TOKEN", value_parser = word)]
    completion: String,
    /// Distributed availability group that may exist on the instance
    #[arg(long, value_name = "NAME")]
    link: Vec<String>,
    /// First wait until the operator has promoted the stage, in a session with this ID
    #[arg(long, value_name = "ID")]
    wait: Option<String>,
    /// Time limit for the whole script, in seconds
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    /// Time limit for one batch, in seconds
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    batch_timeout: Option<u32>,
    /// File that receives the error, or the slowest file's name on success; defaults to
    /// /dev/termination-log if it exists
    #[arg(long, value_name = "FILE")]
    termination_log: Option<PathBuf>,
}

/// Checks that a text can be one word of a journal entry, whose words are separated by blanks.
fn word(text: &str) -> Result<String, String> {
    let fits = (1..=200).contains(&text.len()) && text.chars().all(|c| c.is_ascii_graphic());
    if fits {
        Ok(text.into())
    } else {
        Err("expected 1 to 200 ASCII characters without spaces".into())
    }
}

/// Runs the script. Its progress goes to standard output, followed by the reason if it fails.
pub fn run(arguments: &ScriptArguments) -> Exit {
    let (exit, words) = match prepared(arguments) {
        Ok((script, order)) => {
            let ended = job::operated(async |stop| {
                if let Some(id) = &arguments.wait {
                    script::wait(Arc::new(Tcp), order.target(), id, stop.clone(), &mut say).await?;
                }
                script::run(&Tcp, &script, &order, stop, &mut say).await
            });
            match ended {
                Ok(slowest) => (Exit::Done, slowest),
                Err(why) => (Exit::Failed, why),
            }
        }
        Err(why) => (Exit::Usage, why),
    };
    if exit != Exit::Done {
        say(&format!("error: {words}"));
    }
    last_words(arguments.termination_log.as_deref(), &words);
    exit
}

/// Reads and checks every file. The error lists everything that is wrong, one line each.
fn prepared(arguments: &ScriptArguments) -> Result<(ParsedScript, Order), String> {
    let files = files(&arguments.folder)?;
    let variables = arguments.variable.iter().cloned().collect();
    let baseline = arguments.baseline.as_deref();
    let script = ParsedScript::read(files, &arguments.file, &variables, baseline)
        .map_err(|faults| format!("nothing was run: {}", faults.join("\n")))?;
    if !script.sha256.eq_ignore_ascii_case(&arguments.sha256) {
        return Err(format!(
            "nothing was run: {}: the files changed after the upgrade started: their sha256 is \
             {}, not {}",
            arguments.folder.display(),
            script.sha256,
            arguments.sha256
        ));
    }
    let password =
        fs::read_to_string(&arguments.password_file).map_err(named(&arguments.password_file))?;
    let links: Result<_, _> = arguments.link.iter().cloned().map(TryInto::try_into).collect();
    let authorities = fs::read(&arguments.authorities).map_err(named(&arguments.authorities))?;
    let database = arguments.database.clone().try_into();
    let order = Order {
        host: arguments.host.clone(),
        port: arguments.port,
        authorities: authorities.into(),
        login: arguments.login.clone(),
        password: Secret::new(password.trim_end_matches(['\r', '\n'])),
        database: database.map_err(|error| format!("--database {error}"))?,
        barrier: arguments.barrier.clone(),
        attempt: arguments.attempt.clone(),
        completion: arguments.completion.clone(),
        links: links.map_err(|error| format!("--link {error}"))?,
        within: Duration::from_secs(arguments.timeout.into()),
        batch_within: arguments.batch_timeout.map(|seconds| Duration::from_secs(seconds.into())),
    };
    Ok((script, order))
}

/// The files of a folder. In a mounted ConfigMap they are links into a hidden subfolder.
fn files(folder: &Path) -> Result<Vec<(String, Vec<u8>)>, String> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(named(folder))? {
        let path = entry.map_err(named(folder))?.path();
        // A name that is not UTF-8 gets replacement characters here, and is refused because of
        // them.
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        if !path.is_dir() {
            files.push((name, fs::read(&path).map_err(named(&path))?));
        } else if self::files(&path)?.iter().any(|(name, _)| script::counts(name)) {
            return Err(format!(
                "nothing was run: {} has *.sql files, which would be left out: move them into {}",
                path.display(),
                folder.display()
            ));
        }
    }
    Ok(files)
}

fn named(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("nothing was run: {}: {error}", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use std::os::unix::fs::symlink;

    /// A folder like a mounted ConfigMap, with files for the password and the authorities next to
    /// it.
    fn mounted(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        let data = root.path().join("script/..2026_01_01");
        fs::create_dir_all(&data).unwrap();
        symlink("..2026_01_01", root.path().join("script/..data")).unwrap();
        for (name, text) in files {
            fs::write(data.join(name), text).unwrap();
            symlink(format!("..data/{name}"), root.path().join("script").join(name)).unwrap();
        }
        fs::write(root.path().join("password"), "pa55 \n").unwrap();
        fs::write(root.path().join("ca.crt"), "authorities").unwrap();
        root
    }

    fn arguments(root: &Path, sha256: &str) -> ScriptArguments {
        #[derive(Parser)]
        struct Only {
            #[command(flatten)]
            arguments: ScriptArguments,
        }
        let path = |name: &str| root.join(name).display().to_string();
        let line = format!(
            "script --folder {} --sha256 {sha256} --host 127.0.0.1 --authorities {} --login \
             runner --password-file {} --database shop --barrier b --attempt uid/1 --completion c \
             --timeout 1 --termination-log {}",
            path("script"),
            path("ca.crt"),
            path("password"),
            path("last-words")
        );
        Only::try_parse_from(line.split(' ')).unwrap_or_else(|error| panic!("{error}")).arguments
    }

    #[test]
    fn a_mounted_config_map_is_read_file_by_file() {
        let files = [("b.sql", "SELECT 2"), ("a.sql", "SELECT 1"), ("README", "x")];
        let root = mounted(&files);
        let sha256 = script::sha256(files);
        let (script, order) = prepared(&arguments(root.path(), &sha256.to_uppercase())).unwrap();
        assert_eq!(
            script.files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>(),
            ["a.sql", "b.sql"]
        );
        assert_eq!(order.password.reveal(), "pa55 ");
        assert_eq!(&*order.authorities, b"authorities");
        assert_eq!(
            (order.port, order.within, order.batch_within),
            (1433, Duration::from_secs(1), None)
        );
    }

    #[test]
    fn what_cannot_be_run_is_reported_in_the_last_words_and_is_no_failure_of_the_run() {
        let root = mounted(&[("a.sql", "SELECT 1\n:r x\n"), ("b.sql", "SELECT '")]);
        assert_eq!(run(&arguments(root.path(), "x")), Exit::Usage);
        let words = fs::read_to_string(root.path().join("last-words")).unwrap();
        assert!(
            words.starts_with("nothing was run: a.sql:2: :r is an unsupported sqlcmd directive"),
            "{words}"
        );
        assert!(words.contains("\nb.sql:1: unterminated string"), "{words}");
        let root = mounted(&[("a.sql", "SELECT 1")]);
        assert_eq!(run(&arguments(root.path(), "x")), Exit::Usage);
        let words = fs::read_to_string(root.path().join("last-words")).unwrap();
        assert!(words.contains("the files changed after the upgrade started"), "{words}");
        fs::remove_file(root.path().join("password")).unwrap();
        let error = prepared(&arguments(root.path(), &script::sha256([("a.sql", "SELECT 1")])))
            .err()
            .unwrap();
        assert!(error.contains("/password: "), "{error}");
    }

    #[test]
    fn migrations_in_a_subfolder_are_refused() {
        let root = mounted(&[("V1__a.sql", "SELECT 1")]);
        fs::create_dir_all(root.path().join("script/2027/01")).unwrap();
        fs::write(root.path().join("script/2027/01/V2__b.sql"), "SELECT 2").unwrap();
        let error = prepared(&arguments(root.path(), "x")).err().unwrap();
        assert!(error.contains("2027/01 has *.sql files"), "{error}");
    }

    #[test]
    fn an_instance_that_is_not_there_is_a_failure_of_the_run() {
        let root = mounted(&[("a.sql", "SELECT 1")]);
        let sha256 = script::sha256([("a.sql", "SELECT 1")]);
        assert_eq!(
            run(&ScriptArguments { port: 1, ..arguments(root.path(), &sha256) }),
            Exit::Failed
        );
        let words = fs::read_to_string(root.path().join("last-words")).unwrap();
        assert!(words.starts_with("127.0.0.1, database shop: no connection: "), "{words}");
        assert!(words.ends_with("skips completed files."), "{words}");
    }

    #[test]
    fn tokens_are_words() {
        for bad in ["", "a b", "ä", "a\n", &"x".repeat(201)] {
            assert!(word(bad).is_err(), "{bad:?}");
        }
        assert_eq!(word("6f1c-2/1"), Ok("6f1c-2/1".into()));
    }
}
