//! Tracks the check Jobs, which test a new image or new scheduling settings before a pod restarts
//! with them.

use crate::{
    controller::{
        readers::{ReadContext, Reader},
        runtime::background::{Background, Task},
    },
    decide::observation::{ImageCheck, UpdateFacts},
    k8s::{Error, Kube, upgrade::JobView},
    model::Group,
    resources,
};
use std::{collections::BTreeMap, time::Duration};

/// How often the operator reads the check Jobs that still run.
const CHECK_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// What one check Job tests: the new image on one node, or whether a pod of one replica mode (such
/// as synchronous) can be scheduled.
pub trait Subject: Clone + Ord + Send + Sync + 'static {
    /// The part of the spec that is tested. When its value changes, the check Jobs run again.
    type Of: Default + PartialEq;

    fn of(group: &Group) -> Self::Of;

    /// The name of the check Job for this node or replica mode.
    fn job(&self, of: &Self::Of, group: &Group) -> String;

    /// The result of the check, from the state of its Job. `None`: there is no such Job.
    fn state(job: JobView) -> Option<ImageCheck>;

    /// The field of the observation that gets the results of these checks.
    fn answers(update: &mut UpdateFacts) -> &mut BTreeMap<Self, ImageCheck>;
}

/// The results of the Jobs that test the current spec's image or scheduling settings.
pub struct Checks<S: Subject> {
    of: S::Of,
    known: BTreeMap<S, ImageCheck>,
    /// The names of check Jobs for earlier specs. They have to be deleted, because they may still
    /// be waiting for an image or a node.
    old: Vec<String>,
    /// The background task that deletes the check Jobs in `old`.
    deletion: Option<Task<()>>,
    asked: Background<BTreeMap<S, Option<ImageCheck>>>,
}

impl<S: Subject> Default for Checks<S> {
    fn default() -> Self {
        Self {
            of: S::Of::default(),
            known: BTreeMap::new(),
            old: Vec::new(),
            deletion: None,
            asked: Background::default(),
        }
    }
}

impl<S: Subject> Reader for Checks<S> {
    async fn read(&mut self, ReadContext { observation, shared, .. }: ReadContext<'_>) {
        self.ask(&shared.kube, &observation.group).await;
        S::answers(&mut observation.update).clone_from(&self.known);
    }
}

impl<S: Subject> Checks<S> {
    /// Records the result of creating the check Job for a node or replica mode: running, or refused
    /// by the API server.
    pub fn began(&mut self, subject: S, created: &Result<(), Error>) {
        let state = match created {
            Ok(()) => ImageCheck::Runs(String::new()),
            Err(Error::Refused(why)) => ImageCheck::Untried(why.clone()),
            Err(_) => return,
        };
        // When a failed check is repeated, its last failure is reported until the new Job has a
        // result.
        if let ImageCheck::Fails { over, .. } = self.known.entry(subject).or_insert(state) {
            *over = false;
        }
    }

    /// Deletes the check Jobs for earlier specs in the background. Errors are ignored, because
    /// these Jobs end by themselves.
    pub fn delete_old_jobs(&mut self, kube: &Kube, group: &Group) {
        if self.old.is_empty() {
            return;
        }
        let names = std::mem::take(&mut self.old);
        let jobs: Vec<_> = names.iter().map(|job| resources::old_image_check(group, job)).collect();
        let kube = kube.clone();
        self.deletion = Some(Task::spawn(async move {
            for job in &jobs {
                let _ = kube.remove(job).await;
            }
        }));
    }

    /// Polls the running check Jobs in the background, and stores their results.
    async fn ask(&mut self, kube: &Kube, group: &Group) {
        if self.of != S::of(group) {
            let old = self.known.keys().map(|subject| subject.job(&self.of, group)).collect();
            *self = Self { of: S::of(group), old, ..Self::default() };
        }
        let is_open = |check: &ImageCheck| {
            matches!(check, ImageCheck::Runs(_) | ImageCheck::Fails { over: false, .. })
        };
        let open = self.known.iter().filter(|(_, check)| is_open(check));
        let open: Vec<_> =
            open.map(|(subject, _)| (subject.job(&self.of, group), subject.clone())).collect();
        if open.is_empty() {
            return;
        }
        let ask = || {
            let kube = kube.clone();
            let namespace = group.namespace.clone();
            let uid = group.uid.clone();
            async move {
                let mut answers = BTreeMap::new();
                for (job, subject) in open {
                    // If the Job cannot be read, the error becomes the message in the status.
                    let check = match kube.job(&namespace, &job, &uid).await {
                        Ok((view, _)) => S::state(view),
                        Err(error) => Some(ImageCheck::Runs(error.to_string())),
                    };
                    answers.insert(subject, check);
                }
                Some(answers)
            }
        };
        self.asked.ask(CHECK_POLL_INTERVAL, ask).await;
        let Some(answers) = self.asked.take() else { return };
        for (subject, answer) in answers {
            match (self.known.get_mut(&subject), answer) {
                (Some(ImageCheck::Fails { over, .. }), None) => *over = true,
                // The first error is kept. Kubernetes retries the image pull, and later reports
                // only its backoff.
                (
                    Some(ImageCheck::Fails { .. }),
                    Some(ImageCheck::Runs(_) | ImageCheck::Fails { .. }),
                ) => {}
                (_, Some(answer)) => drop(self.known.insert(subject, answer)),
                (_, None) => drop(self.known.remove(&subject)),
            }
        }
    }
}

pub fn fails(why: String) -> ImageCheck {
    ImageCheck::Fails { why, over: false }
}
