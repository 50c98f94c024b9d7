//! The authorities that the operator trusts to have signed the certificate of a server. These are
//! the ones in the group's Secret, and earlier ones as long as a pod may still serve a certificate
//! from them. SQL Server reads its certificate only when it starts.

use crate::{
    controller::watch::pod::{WatchedPod, WatchedPods},
    model::ReplicaName,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

/// Seconds until a changed Secret has reached the volumes of all running pods (Kubernetes docs,
/// "Secrets": the period of the kubelet plus the age of its cache).
const SECRET_PROPAGATION_SECONDS: i64 = 120;
/// At most this many certificates are stored, because a Secret may change again and again.
const MAX_KNOWN_CERTIFICATES: usize = 16;
/// A pod that still serves the predecessor of a renewed certificate has to be re-created this many
/// seconds before the old one expires. The time is two weeks, within which most pods restart for
/// other reasons.
const RENEWAL_MARGIN_SECONDS: i64 = 14 * 24 * 3_600;

/// A server certificate that the group's Secret holds or has held.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KnownCertificate {
    /// Identifies the certificate: its [`crate::model::name::hash`]. Empty: the one of format 1.
    /// The operator replaces it by itself, and no pod restarts for that.
    pub certificate: String,
    /// The authorities that signed it, as a PEM bundle.
    pub authorities: String,
    /// When it expires, in seconds since 1970. 0 means that Quorate made it. Such a certificate
    /// never expires, and is replaced only because a person wants that.
    #[serde(default)]
    pub ends: i64,
    /// Since when the Secret has held it, in seconds since 1970.
    pub since: i64,
    /// The name of the Secret. `None`: format 2 has written this.
    pub secret: Option<String>,
}

/// All certificates that the Secret has held, the present one last. The first one also stands for
/// everything before it. The list is stored in a Secret of its own
/// ([`crate::resources::tls_history`]), so that another operator can continue it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Trust(Vec<KnownCertificate>);

impl Trust {
    /// Whether this process has not read the Secret yet.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The authorities of the last good certificate.
    pub fn present(&self) -> Option<Arc<[u8]>> {
        self.0.last().map(|now| now.authorities.as_bytes().into())
    }

    /// The authorities of every certificate that it remembers.
    pub fn all(&self) -> String {
        self.0.iter().map(|held| format!("{}\n", held.authorities.trim_end())).collect()
    }

    /// Whether no other certificate is known than that of format 1.
    pub fn is_provisional(&self) -> bool {
        self.0.iter().all(|held| held.certificate.is_empty())
    }

    /// Adds what the Secret holds now, if that has changed.
    pub fn read(&mut self, now: KnownCertificate) {
        if let Some(last) = self.0.last_mut()
            && last.certificate == now.certificate
            && last.authorities == now.authorities
        {
            last.secret = now.secret;
        } else {
            self.0
                .pop_if(|last| last.certificate.is_empty() && last.authorities == now.authorities);
            self.0.push(now);
        }
        let many = self.0.len().saturating_sub(MAX_KNOWN_CERTIFICATES);
        self.0.drain(..many);
    }

    pub fn forget(&mut self, which: impl Fn(&KnownCertificate) -> bool) {
        self.0.retain(|held| !which(held));
    }

    /// The earlier certificates that a pod may still serve.
    fn served_by(&self, pod: &WatchedPod) -> Vec<&KnownCertificate> {
        let Some((made, started)) = pod.started else { return Vec::new() };
        let replaced = self.0.iter().zip(self.0.iter().skip(1)).enumerate();
        // A pod with former settings has another Secret, whenever it was made.
        let has_own_secret =
            |held: &KnownCertificate| pod.tls_secret.is_some() && held.secret == pod.tls_secret;
        let of_own_secret = self.0.iter().rposition(has_own_secret);
        replaced
            .filter(|(number, (held, next))| {
                of_own_secret == Some(*number)
                    || made < next.since
                        && started < next.since + SECRET_PROPAGATION_SECONDS
                        && (*number == 0 || started >= held.since)
            })
            .map(|(_, (held, _))| held)
            .collect()
    }

    /// Whether a pod has to be re-created because it serves, or may serve, an earlier certificate.
    /// If the same authority renewed the certificate, the earlier one is good enough until shortly
    /// before it expires. `at` is in seconds since 1970.
    pub fn is_outdated(&self, pod: &WatchedPod, at: i64) -> bool {
        let other = |held: &&KnownCertificate| {
            let renewed = |now: &KnownCertificate| {
                now.authorities == held.authorities && at < held.ends - RENEWAL_MARGIN_SECONDS
            };
            self.0.last().is_some_and(|now| now.certificate != held.certificate && !renewed(now))
        };
        self.served_by(pod).iter().any(other)
    }

    /// When the first of the certificates that a pod may serve expires, in seconds since 1970.
    /// `None`: none does.
    pub fn ends(&self, pod: &WatchedPod) -> Option<i64> {
        self.served_by(pod)
            .into_iter()
            .chain(self.0.last())
            .map(|held| held.ends)
            .filter(|ends| *ends > 0)
            .min()
    }

    /// The authorities of all certificates that the pods may serve, which clients have to
    /// trust. The present ones come first.
    pub fn authorities(&self, pods: &WatchedPods) -> String {
        let mut bundles: Vec<_> =
            self.0.last().map(|now| now.authorities.as_str()).into_iter().collect();
        for held in pods.values().flat_map(|pod| self.served_by(pod)) {
            if !bundles.contains(&held.authorities.as_str()) {
                bundles.push(&held.authorities);
            }
        }
        bundles.iter().map(|bundle| format!("{}\n", bundle.trim_end())).collect()
    }

    /// For each replica whose pod may serve a certificate of earlier authorities: these authorities
    /// and the present ones. No other replica may present such a certificate.
    pub fn older(&self, pods: &WatchedPods) -> BTreeMap<ReplicaName, Arc<[u8]>> {
        let Some(now) = self.0.last() else { return BTreeMap::new() };
        let all = pods.iter().filter_map(|(name, pod)| {
            let mut bundles: Vec<_> =
                self.served_by(pod).iter().map(|held| held.authorities.as_str()).collect();
            bundles.retain(|bundle| *bundle != now.authorities);
            let older = !bundles.is_empty();
            bundles.push(&now.authorities);
            older.then(|| (name.clone(), bundles.join("\n").into_bytes().into()))
        });
        all.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resources;
    use k8s_openapi::jiff::Timestamp;
    use serde_json::json;

    /// A certificate with its authority, written as `"b of y"`.
    fn held(words: &str, since: i64) -> KnownCertificate {
        let (certificate, authority) = words.split_once(" of ").unwrap();
        KnownCertificate {
            certificate: certificate.into(),
            authorities: authority.into(),
            ends: 0,
            since,
            secret: None,
        }
    }

    /// A pod that was created in second `made`, and whose server started in second `started`.
    fn pod(made: i64, started: i64) -> WatchedPod {
        let at = |second: i64| Timestamp::from_second(second).unwrap().to_string();
        let status = |name: &str, second: i64| {
            json!({ "name": name, "ready": true, "restartCount": 0, "image": "", "imageID": "",
                    "state": { "running": { "startedAt": at(second) } } })
        };
        let statuses = [status("sidecar", made), status(resources::CONTAINER, started)];
        let metadata = json!({ "creationTimestamp": at(made) });
        let pod = json!({ "metadata": metadata, "status": { "containerStatuses": statuses } });
        WatchedPod::new(serde_json::from_value(pod).unwrap())
    }

    #[test]
    fn a_pod_serves_what_the_secret_held_when_its_server_started() {
        // Each row begins with what the Secret held from seconds 0, 1000 and 2000 on. Then follow
        // pods: when pod and server started, whether the pod is outdated, and which earlier
        // authorities signed what it may serve.
        type Pods<'a> = &'a [((i64, i64), bool, &'a str)];
        let table: [(&[&str], Pods<'_>); 5] = [
            (&["a of x"], &[((500, 500), false, "")]),
            (
                &["a of x", "b of y"],
                &[
                    ((500, 500), true, "x"),
                    ((500, 1_100), true, "x"),
                    ((500, 1_200), false, ""),
                    ((1_001, 1_001), false, ""),
                ],
            ),
            (&["a of x", "b of x"], &[((500, 500), true, ""), ((1_500, 1_500), false, "")]),
            (
                &["a of x", "b of y", "a of x"],
                &[((500, 500), false, ""), ((1_500, 1_500), true, "y")],
            ),
            (
                &["a of x", "a of y", "b of z"],
                &[((500, 500), true, "x"), ((500, 1_050), true, "x y")],
            ),
        ];
        for (all, pods) in table {
            let mut trust = Trust::default();
            for (number, words) in all.iter().enumerate() {
                trust.read(held(words, 1_000 * number as i64));
                trust.read(held(words, 1_000 * number as i64 + 30));
            }
            for ((made, started), outdated, older) in pods {
                let pod = pod(*made, *started);
                assert_eq!(trust.is_outdated(&pod, 0), *outdated, "{all:?} {made} {started}");
                let name = ReplicaName::new("orders-0").unwrap();
                let pods = BTreeMap::from([(name.clone(), Arc::new(pod))]);
                let bundle = trust.older(&pods).remove(&name);
                let present = all.last().unwrap().split_once(" of ").unwrap().1;
                let published = trust.authorities(&pods);
                let mut published: Vec<_> = published.lines().collect();
                assert_eq!(published.remove(0), present, "{all:?}");
                assert_eq!(
                    published.join(" "),
                    *older,
                    "clients trust whoever vouches for what is served: {all:?}"
                );
                let wanted =
                    (!older.is_empty()).then(|| format!("{older} {present}").replace(' ', "\n"));
                assert_eq!(
                    bundle.map(|bundle| String::from_utf8(bundle.to_vec()).unwrap()),
                    wanted,
                    "{all:?}"
                );
            }
        }
    }

    #[test]
    fn a_renewed_certificate_is_served_until_two_weeks_before_its_end() {
        let day = 24 * 3_600;
        let outdated = |now: &str, at: i64| {
            let mut trust = Trust::default();
            trust.read(KnownCertificate { ends: 90 * day, ..held("a of x", 0) });
            trust.read(KnownCertificate { ends: 150 * day, ..held(now, 60 * day) });
            assert_eq!(
                [5, 61 * day].map(|at| trust.ends(&pod(at, at))),
                [Some(90 * day), Some(150 * day)]
            );
            trust.is_outdated(&pod(5, 5), at)
        };
        assert!(!outdated("b of x", 60 * day) && !outdated("b of x", 75 * day));
        assert!(outdated("b of x", 77 * day), "it ends soon");
        assert!(outdated("b of y", 60 * day), "clients may trust the new authority alone");
    }

    #[test]
    fn a_pod_that_is_made_with_the_former_secret_is_trusted() {
        let mut trust = Trust::default();
        trust.read(KnownCertificate { secret: Some("old".into()), ..held("a of x", 0) });
        trust.read(KnownCertificate { secret: Some("new".into()), ..held("b of y", 1_000) });
        for (secret, earlier) in [("old", 1), ("new", 0)] {
            let pod = WatchedPod { tls_secret: Some(secret.into()), ..pod(2_000, 2_000) };
            assert_eq!(trust.served_by(&pod).len(), earlier);
        }
    }

    #[test]
    fn the_oldest_of_many_certificates_is_forgotten_first() {
        let mut trust = Trust::default();
        (0..40).for_each(|number| trust.read(held(&format!("{number} of x"), number)));
        assert_eq!(
            (trust.0.len(), trust.0[0].since),
            (MAX_KNOWN_CERTIFICATES, 40 - MAX_KNOWN_CERTIFICATES as i64)
        );
    }
}
