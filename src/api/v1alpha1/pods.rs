//! The parts of a replica: volumes, resources, pod fields, Services.

use k8s_openapi::{
    api::{
        core::v1::{Affinity, LocalObjectReference, Toleration, TopologySpreadConstraint},
        networking::v1::NetworkPolicyPeer,
    },
    apimachinery::pkg::api::resource::Quantity,
};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// Replicas of one mode that hold data.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct DataReplicas {
    /// Number of replicas. Synchronous and asynchronous ones together are 1 to 9.
    #[x_kube(validation = Rule::new("self >= 0").message("replicas must not be negative"))]
    pub replicas: i32,
    /// Volumes of these replicas. Default: `spec.storage`.
    pub storage: Option<Storage>,
    /// Resources of these replicas. Default: `spec.resources`.
    pub resources: Option<Resources>,
    /// Pod fields of these replicas. Default: `spec.pod`.
    pub pod: Option<PodTemplate>,
}

/// The configuration-only replica.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ConfigurationOnlyReplicas {
    /// Number of replicas: 0 or 1.
    #[x_kube(validation =
        Rule::new("self >= 0")
        .message("replicas must not be negative; set it to 0 or 1"))]
    pub replicas: i32,
    /// Edition of this replica (`MSSQL_PID`). Default: Express.
    #[serde(default, deserialize_with = "super::scalar::edition")]
    #[schemars(with = "Option<String>", length(max = 40))]
    #[x_kube(validation =
        Rule::new("self.lowerAscii().matches('^(express|developer( \
                   ?standard)?|evaluation|standard( ?developer)?|enterprise( ?core| \
                   ?developer)?)( edition)?$')")
        .message("edition must be Express, Developer, Evaluation, Standard, StandardDeveloper, \
                  Enterprise, EnterpriseCore or EnterpriseDeveloper"))]
    pub edition: Option<ConfigurationOnlyEdition>,
    /// Volumes of this replica. Default: `spec.storage`.
    pub storage: Option<Storage>,
    /// Resources of this replica. Default: `spec.resources`.
    pub resources: Option<Resources>,
    /// Pod fields of this replica. Default: `spec.pod`.
    pub pod: Option<PodTemplate>,
}

/// Edition of a configuration-only replica. Express is enough.
#[derive(
    Serialize, Clone, Copy, Debug, Default, PartialEq, Eq, strum::Display, strum::EnumString,
)]
#[strum(ascii_case_insensitive)]
#[allow(missing_docs, reason = "the words are SQL Server's own")]
pub enum ConfigurationOnlyEdition {
    #[default]
    Express,
    Developer,
    Evaluation,
    Standard,
    Enterprise,
    EnterpriseCore,
    EnterpriseDeveloper,
    // Its value for `MSSQL_PID` differs from the name in SQL Server's own tables of editions.
    #[strum(to_string = "DeveloperStandard", serialize = "StandardDeveloper")]
    StandardDeveloper,
}

/// Volumes of a replica.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[x_kube(validation =
    Rule::new("isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('128Mi'))")
    .message("storage.size must be at least 128Mi, which the system databases need; write it like 20Gi")
    .field_path(".size"))]
#[x_kube(validation =
    Rule::new("!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || \
               !quantity(self.maxSize).isLessThan(quantity(self.size)))")
    .message("storage.maxSize must be a quantity of at least storage.size, such as 200Gi; raise or \
              remove it")
    .field_path(".maxSize"))]
#[x_kube(validation =
    Rule::new("has(self.log) == has(oldSelf.log)")
    .message("storage.log cannot be added or removed later: the log files already exist"))]
#[serde(rename_all = "camelCase")]
pub struct Storage {
    /// Data volume size, such as `20Gi`. Volumes cannot shrink, so an increase can be reverted only
    /// until a volume has been expanded.
    #[schemars(length(min = 1, max = 32))]
    pub size: String,
    /// Size up to which the data volumes grow by themselves, whenever one is 80% full. Default: they
    /// do not.
    #[schemars(length(min = 1, max = 32))]
    pub max_size: Option<String>,
    /// Storage class of the volumes. A change affects only new claims; the status lists those with
    /// the old class. Default: the cluster's default class.
    #[schemars(length(min = 1, max = 253))]
    pub storage_class_name: Option<String>,
    /// Separate volume for transaction logs. Cannot be added or removed later. Default: logs are on
    /// the data volume.
    pub log: Option<LogStorage>,
    /// Whether the volumes and their Secrets are retained or deleted when the `AvailabilityGroup`
    /// is deleted. Default: Retain.
    pub deletion_policy: Option<DeletionPolicy>,
}

/// The volume for transaction logs.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[x_kube(validation =
    Rule::new("isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('16Mi'))")
    .message("storage.log.size must be at least 16Mi, for the log of a new database; write it like 10Gi")
    .field_path(".size"))]
#[x_kube(validation =
    Rule::new("!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || \
               !quantity(self.maxSize).isLessThan(quantity(self.size)))")
    .message("storage.log.maxSize must be a quantity of at least storage.log.size, such as 200Gi; raise or \
              remove it")
    .field_path(".maxSize"))]
#[serde(rename_all = "camelCase")]
pub struct LogStorage {
    /// Log volume size, such as `10Gi`. Volumes cannot shrink, so an increase can be reverted only
    /// until a volume has been expanded.
    #[schemars(length(min = 1, max = 32))]
    pub size: String,
    /// Size up to which the log volumes grow by themselves. Default: they do not.
    #[schemars(length(min = 1, max = 32))]
    pub max_size: Option<String>,
}

/// What happens to volumes when the `AvailabilityGroup` is deleted.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
#[allow(missing_docs, reason = "the words explain themselves")]
pub enum DeletionPolicy {
    #[default]
    Retain,
    Delete,
}

/// Resources of the SQL Server container.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[x_kube(validation =
    Rule::new("has(self.limits) && 'memory' in self.limits && \
               isQuantity(string(self.limits['memory'])) && \
               quantity(string(self.limits['memory'])).compareTo(quantity('2Gi')) >= 0")
    .message("resources.limits.memory must be at least 2Gi, the minimum for SQL Server"))]
#[serde(rename_all = "camelCase")]
pub struct Resources {
    /// Resource requests, such as `cpu: "2"`. Default: the limits.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 8))]
    pub requests: BTreeMap<String, Quantity>,
    /// Resource limits. `memory` is required and must be at least `2Gi`. SQL Server uses 80% of it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 8))]
    pub limits: BTreeMap<String, Quantity>,
}

/// Additional fields for the pods.
#[skip_serializing_none]
#[serde_with::apply(Vec => #[serde(default, skip_serializing_if = "Vec::is_empty")])]
#[serde_with::apply(BTreeMap => #[serde(default, skip_serializing_if = "BTreeMap::is_empty")])]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct PodTemplate {
    /// Additional pod labels, such as `team: shop`.
    #[schemars(extend("maxProperties" = 64))]
    #[x_kube(validation =
        Rule::new("self.all(key, !key.startsWith('quorate.dev/') && !(key in \
                   ['app.kubernetes.io/name', 'app.kubernetes.io/instance', \
                   'app.kubernetes.io/managed-by', 'app.kubernetes.io/component']))")
        .message("pod.labels must not have the labels that the operator sets: quorate.dev/*, and \
                  app.kubernetes.io/name, instance, managed-by and component; remove them"))]
    pub labels: BTreeMap<String, String>,
    /// Additional pod annotations.
    #[schemars(extend("maxProperties" = 64))]
    pub annotations: BTreeMap<String, String>,
    /// Labels that a node must have to run the pods, such as `disk: fast`. Unless you set them,
    /// `kubernetes.io/arch: amd64` and `kubernetes.io/os: linux` are added.
    #[schemars(extend("maxProperties" = 64))]
    pub node_selector: BTreeMap<String, String>,
    /// Pod tolerations, such as `{key: databases, operator: Exists}`.
    #[schemars(length(max = 64))]
    pub tolerations: Vec<Toleration>,
    /// Pod affinity. Replaces the default, which prefers a different node for each replica.
    pub affinity: Option<Affinity>,
    /// Topology spread constraints. They replace the default, which prefers a different zone for
    /// each replica.
    #[schemars(length(max = 16))]
    pub topology_spread_constraints: Vec<TopologySpreadConstraint>,
    /// Pod priority class. Default: the cluster's default.
    #[schemars(length(max = 253))]
    pub priority_class_name: Option<String>,
    /// Seconds that a replica's pod has to stop, of which up to 20 are for a switchover: at least
    /// 30. If SQL Server is killed after that, it needs a crash recovery. Default: 1800.
    #[schemars(range(min = 30))]
    pub termination_grace_period_seconds: Option<i32>,
    /// Secrets for pulling images, such as `{name: registry}`.
    #[schemars(length(max = 16))]
    pub image_pull_secrets: Vec<LocalObjectReference>,
    /// If true, two replicas of the group never share a node. Default: false (best effort).
    pub require_spread: Option<bool>,
    /// Additional variables of the SQL Server container, such as `{name: TZ, value: Europe/Berlin}`.
    #[schemars(length(max = 64))]
    pub env: Vec<PodField>,
    /// ConfigMaps and Secrets with variables of the SQL Server container. Quorate does not check
    /// their keys.
    #[schemars(length(max = 16))]
    pub env_from: Vec<PodField>,
    /// Additional volumes, as in a pod.
    #[schemars(length(max = 32))]
    pub volumes: Vec<PodField>,
    /// Where the SQL Server container mounts `volumes`.
    #[schemars(length(max = 32))]
    pub volume_mounts: Vec<PodField>,
    /// Additional containers, as in a pod. A failing one causes no failover. With `restartPolicy:
    /// Always` it is a native sidecar, which starts before SQL Server and stops after it.
    #[schemars(length(max = 8))]
    pub sidecars: Vec<PodField>,
    /// Service account of the pods. Its token is not mounted. Default: `default`.
    #[schemars(length(max = 253))]
    pub service_account_name: Option<String>,
    /// Additional entries for `/etc/hosts`, as in a pod.
    #[schemars(length(max = 64))]
    pub host_aliases: Vec<PodField>,
    /// ClusterFirst, or None with a `dnsConfig` that resolves cluster names. Default: ClusterFirst.
    #[schemars(length(max = 32))]
    pub dns_policy: Option<String>,
    /// Additional name servers, search domains and resolver options, as in a pod.
    pub dns_config: Option<PodField>,
    /// Pod security context. Each field replaces Quorate's default, such as `runAsUser: 10001`.
    pub security_context: Option<PodField>,
}

/// An object as in a pod. The operator checks it, because the schemas of containers and volumes
/// would make the CRD too large for `kubectl apply`.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(transparent)]
pub struct PodField(pub serde_json::Value);

impl JsonSchema for PodField {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "PodField".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({
            "type": "object",
            "maxProperties": 64,
            "x-kubernetes-preserve-unknown-fields": true,
        })
    }
}

/// Additional labels and annotations.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ObjectMetadata {
    /// Additional labels, such as `team: shop`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 64))]
    #[x_kube(validation =
        Rule::new("self.all(key, !key.startsWith('quorate.dev/') && !(key in \
                   ['app.kubernetes.io/name', 'app.kubernetes.io/instance', \
                   'app.kubernetes.io/managed-by', 'app.kubernetes.io/component']))")
        .message("metadata.labels must not have the labels that the operator sets: quorate.dev/*, and \
                  app.kubernetes.io/name, instance, managed-by and component; remove them"))]
    pub labels: BTreeMap<String, String>,
    /// Additional annotations.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 64))]
    pub annotations: BTreeMap<String, String>,
}

/// Services for clients.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Services {
    /// Settings for Service `<name>-rw`, which routes to the primary.
    pub read_write: Option<ServiceSettings>,
    /// Settings for Service `<name>-ro`, which routes to synchronized, readable secondaries.
    pub read_only: Option<ServiceSettings>,
    /// Settings for Service `<name>-twin`, through which the twin reaches the primary on ports 1433
    /// and 5022.
    #[x_kube(validation =
        Rule::new("!has(self.port)")
        .message("spec.services.twin always uses ports 1433 and 5022; remove port"))]
    pub twin: Option<ServiceSettings>,
    /// NetworkPolicy peers that may connect to SQL Server, such as `podSelector: {matchLabels:
    /// {app: shop}}`. The operator and upgrade scripts are always allowed. An empty list allows no
    /// other clients. With `spec.twin`, also list the other region's addresses; the peers may then
    /// reach port 5022 too. Default: no NetworkPolicy.
    #[schemars(length(max = 64))]
    #[x_kube(validation =
        Rule::new("self.all(peer, has(peer.ipBlock) != (has(peer.podSelector) || \
                   has(peer.namespaceSelector)))")
        .message("each peer in spec.services.allowFrom must have either an ipBlock or selectors"))]
    pub allow_from: Option<Vec<NetworkPolicyPeer>>,
    /// Whether the hosts that clients are given end in `.svc.cluster.local`, as Windows pods need:
    /// in connection Secrets, read-only routing and upgrade scripts. A certificate of your own needs
    /// those names. Default: false, so they end in `.svc`, which works in any cluster domain.
    pub full_host_names: Option<bool>,
}

/// Settings of one Service.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[x_kube(validation =
    Rule::new("(has(self.type) && self.type == 'LoadBalancer') || (!has(self.loadBalancerClass) \
               && !has(self.loadBalancerSourceRanges))")
    .message("loadBalancerClass and loadBalancerSourceRanges are for Services of type \
              LoadBalancer; set the type, or remove them"))]
#[x_kube(validation =
    Rule::new("(has(self.type) && self.type != 'ClusterIP') || !has(self.externalTrafficPolicy)")
    .message("externalTrafficPolicy is for Services of type LoadBalancer or NodePort; set the \
              type, or remove it"))]
#[serde(rename_all = "camelCase")]
pub struct ServiceSettings {
    /// Type of the Service. Default: ClusterIP. Some clouds give a LoadBalancer a public address
    /// unless an annotation prevents it.
    #[serde(rename = "type")]
    pub type_: Option<ServiceType>,
    /// Annotations of the Service, such as
    /// `service.beta.kubernetes.io/azure-load-balancer-internal: "true"`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 64))]
    pub annotations: BTreeMap<String, String>,
    /// Port of the Service. Default: 1433.
    #[x_kube(validation =
        Rule::new("self >= 1 && self <= 65535")
        .message("a Service port must be from 1 to 65535; the default is 1433"))]
    pub port: Option<i32>,
    /// Fixed node port for SQL clients, with type NodePort or LoadBalancer. Default: any free one.
    #[schemars(range(min = 1, max = 65535))]
    pub node_port: Option<i32>,
    /// With Local, external connections go directly to the serving pod's node and keep their source
    /// address. Default: Cluster.
    pub external_traffic_policy: Option<ExternalTrafficPolicy>,
    /// Load balancer class, such as `service.k8s.aws/nlb`. Cannot be changed later. Default: the
    /// cloud provider's.
    #[schemars(length(min = 1, max = 316))]
    pub load_balancer_class: Option<String>,
    /// Address ranges that may connect through the load balancer, such as 10.0.0.0/8. Default: all
    /// addresses, even from the internet if the load balancer has a public address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 64)))]
    pub load_balancer_source_ranges: Vec<String>,
}

/// Where connections from outside the cluster go first.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
#[allow(missing_docs, reason = "the words are Kubernetes' own")]
pub enum ExternalTrafficPolicy {
    #[default]
    Cluster,
    Local,
}

/// Type of a Service.
#[derive(
    Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, strum::Display,
)]
#[allow(missing_docs, reason = "the words are Kubernetes' own")]
pub enum ServiceType {
    #[default]
    ClusterIP,
    NodePort,
    LoadBalancer,
}
