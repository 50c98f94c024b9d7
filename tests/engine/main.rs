//! Questions about SQL Server that its documentation leaves open. Three instances answer them, and
//! the test uses the operator's own statements.
//!
//! `cargo test --test engine` asks stand-ins. With `QUORATE_ENGINE` (three or four addresses),
//! `QUORATE_ENGINE_PASSWORD` (the password of `sa`) and `QUORATE_ENGINE_CA` (a PEM file) it asks
//! real instances, such as those of `compose.yaml`.
//!
//! Either way it prints a table. If an answer differs from what Quorate assumes, the last column
//! names the code that depends on the assumption.

#![allow(clippy::unwrap_used, clippy::panic, clippy::indexing_slicing, clippy::print_stdout)]

mod admission;
mod agent;
mod azure;
mod backups;
mod commits;
mod databases;
mod encryption;
mod fence;
mod first;
mod identity;
mod imports;
mod instances;
mod links;
mod log_backups;
mod lone;
mod questions;
mod regions;
mod restored;
mod routing;
mod seen;
mod sickness;
mod single;
mod standins;
mod store;
mod versions;
mod views;

use backups::ABOUT_BACKUPS;
use instances::{Given, Instances};
use links::ABOUT_LINKS;
use questions::QUESTIONS;
use quorate_simulation::world::bucket;
use regions::ABOUT_REGIONS;
use restored::ABOUT_DATABASES;
use std::{
    env, fs,
    process::{Command, ExitCode},
    time::Duration,
};
use store::ABOUT_STORES;
use versions::ABOUT_BUILDS;

fn given() -> Option<Given> {
    let addresses: Vec<_> =
        env::var("QUORATE_ENGINE").ok()?.split(',').map(|text| text.trim().to_owned()).collect();
    let enough = matches!(addresses.len(), 3 | 4);
    assert!(enough, "QUORATE_ENGINE: three or four addresses, HOST:PORT, with commas between them");
    let variable = |name: &str| env::var(name).unwrap_or_else(|_| panic!("{name} is not set"));
    let authorities = fs::read(variable("QUORATE_ENGINE_CA")).unwrap();
    Some(Given { addresses, password: variable("QUORATE_ENGINE_PASSWORD"), authorities })
}

async fn answers(given: Option<&Given>, words: &[String], older: bool) -> bool {
    let instances = Instances::new(given, older).await;
    let has_older_build = versions::has_older_build(&instances).await;
    let mut questions = match has_older_build {
        Ok(true) => vec![ABOUT_BUILDS],
        _ if store::Store::given().is_some() => {
            vec![
                QUESTIONS,
                ABOUT_DATABASES,
                ABOUT_LINKS,
                ABOUT_REGIONS,
                ABOUT_BACKUPS,
                ABOUT_STORES,
            ]
        }
        _ => {
            println!(
                "The questions about S3 are left out, because QUORATE_ENGINE_S3 is not set.\n"
            );
            vec![QUESTIONS, ABOUT_DATABASES, ABOUT_LINKS, ABOUT_REGIONS, ABOUT_BACKUPS]
        }
    };
    if has_older_build != Ok(true) {
        questions.splice(0..0, [first::FIRST, imports::ABOUT_IMPORTS]);
        questions.extend([encryption::ABOUT_KEYS, routing::ABOUT_ROUTING, agent::ABOUT_AGENT]);
        questions.extend([log_backups::ABOUT_LOG_BACKUPS, lone::ABOUT_ONE_REPLICA]);
        questions.extend([views::ABOUT_VIEWS, seen::SEEN_BY_OTHERS]);
    }
    if azure::Container::given().is_none() {
        println!("The questions about Azure are left out, because no container is given.\n");
    } else if has_older_build != Ok(true) {
        questions.push(azure::ABOUT_AZURE);
    }
    if given.is_some() && env::var_os(sickness::PROGRAM).is_none() {
        println!(
            "The questions about a sick primary are left out, because {} is not set.\n",
            sickness::PROGRAM
        );
    } else if has_older_build != Ok(true) {
        questions.push(sickness::ABOUT_SICKNESS);
    }
    println!(
        "{}\n",
        instances
            .text(0, "SELECT @@VERSION;")
            .await
            .ok()
            .flatten()
            .unwrap_or_default()
            .replace('\n', " ")
    );
    println!(
        "| Question | Assumed | Answer | As assumed | What rests on it |\n|---|---|---|---|---|"
    );
    let mut good = true;
    let asked = questions
        .into_iter()
        .flatten()
        .filter(|question| words.iter().all(|word| question.text.contains(word.as_str())));
    for question in asked {
        let answer = async {
            instances.begin().await?;
            (question.ask)(&instances).await
        };
        let limit = Duration::from_mins(20);
        let answer = tokio::time::timeout(limit, answer)
            .await
            .unwrap_or_else(|_| Err("no answer in 20 minutes".into()));
        let (assumed, text) = match answer {
            Ok(answer) => (answer.as_assumed, answer.text),
            Err(error) => (false, format!("could not be asked: {error}")),
        };
        good &= assumed;
        println!(
            "| {} | {} | {} | {} | {} |",
            question.text,
            question.assumed,
            text.replace(['\n', '|'], " "),
            if assumed { "yes" } else { "**no**" },
            question.concerns
        );
    }
    good
}

/// Runs this program again with the addresses of stand-ins that listen on TCP ports. This tests the
/// way in which a user runs it against real instances.
fn with_addresses() -> bool {
    if Command::new("openssl").arg("version").output().is_err() {
        println!("skipped: certificate.sh needs openssl");
        return true;
    }
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let given = runtime.block_on(standins::on_ports());
    let authorities = env::temp_dir().join(format!("quorate-engine-{}.pem", std::process::id()));
    fs::write(&authorities, given.authorities).unwrap();
    let asked = Command::new(env::current_exe().unwrap())
        .arg("sequence number at rest")
        .env("QUORATE_ENGINE", given.addresses.join(","))
        .env("QUORATE_ENGINE_PASSWORD", given.password)
        .env("QUORATE_ENGINE_CA", &authorities)
        .status();
    fs::remove_file(&authorities).unwrap();
    asked.unwrap().success()
}

fn main() -> ExitCode {
    // For cargo-nextest, which lists tests and then names each, all questions are one test.
    const NAME: &str = "the_engine_answers_as_assumed";
    let has = |option: &str| env::args().any(|word| word == option);
    if has("--list") {
        if !has("--ignored") {
            println!("{NAME}: test");
        }
        return ExitCode::SUCCESS;
    }
    let words: Vec<_> =
        env::args().skip(1).filter(|word| !word.starts_with('-') && word != NAME).collect();
    let given = given();
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    // With stand-ins the clock is paused, so that waiting for minutes takes only moments.
    let runtime = runtime.enable_all().start_paused(given.is_none()).build().unwrap();
    let good = runtime.block_on(async {
        let good = answers(given.as_ref(), &words, false).await;
        // Stand-ins are asked about replicas of different builds, too.
        good && (given.is_some() || answers(None, &words, true).await)
    });
    let good = good && (given.is_some() || !words.is_empty() || with_addresses());
    if good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
