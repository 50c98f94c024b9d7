//! Faults of replicas, of nodes, and of the connections between them.

use super::Stage;
use crate::world::{apiserver::link::Delivery, random::Random};
use standin::instance::Instance;

impl Stage {
    fn fault(&self, what: String) {
        self.plane.history.note("fault", what);
    }

    /// Sends SIGKILL to the container of a replica.
    pub fn kill(&self, pod: &str) -> bool {
        self.cluster.kill_container(&self.namespace, pod)
    }

    /// Deletes the volume of a replica. Its process ends, and the next container finds an empty
    /// volume.
    pub fn loses_its_volume(&self, pod: &str) {
        self.fault(format!("{pod} loses its volume"));
        self.host.wipe(&self.host_of(pod));
        self.kill(pod);
    }

    /// Freezes the processes of a replica without ending them.
    pub fn freeze(&self, pod: &str) {
        self.fault(format!("{pod} freezes"));
        self.net.freeze(&self.host_of(pod));
    }

    pub fn thaw(&self, pod: &str) {
        self.fault(format!("{pod} goes on"));
        self.net.thaw(&self.host_of(pod));
    }

    fn running_instance(&self, pod: &str) -> Instance {
        self.host
            .server(&self.host_of(pod))
            .unwrap_or_else(|| panic!("{pod} is not running"))
            .instance
            .clone()
    }

    /// Makes one copy of a database SUSPECT or RECOVERY_PENDING, until it is cured or dropped.
    pub fn damage(&self, pod: &str, database: &str, state: &str) {
        self.fault(format!("{database} is {state} on {pod}"));
        self.running_instance(pod).damage(database, state.parse().unwrap()).unwrap();
    }

    /// `sp_server_diagnostics` reports an error of a component, until the instance is cured or
    /// restarts.
    pub fn component_fails(&self, pod: &str, component: &str) {
        self.fault(format!("the component {component} of {pod} fails"));
        self.running_instance(pod).component_fails(component).unwrap();
    }

    /// An instance answers no login and no batch, until it is cured or restarts. Its partners stay
    /// connected.
    pub fn hang(&self, pod: &str) {
        self.fault(format!("{pod} hangs"));
        self.running_instance(pod).hang();
    }

    /// Ends the damage, the errors of components and the hang of a running instance.
    pub fn cure(&self, pod: &str) {
        self.fault(format!("{pod} is cured"));
        self.running_instance(pod).cure().unwrap();
    }

    /// From now on, nothing arrives between these two hosts.
    pub fn cut(&self, one: &str, other: &str) {
        self.fault(format!("{one} and {other} are cut off from each other"));
        self.net.cut(one, other);
    }

    pub fn heal(&self, one: &str, other: &str) {
        self.fault(format!("{one} and {other} reach each other again"));
        self.net.heal(one, other);
    }

    /// Cuts a replica off from the other replicas and from operators. Clients can still reach it.
    pub fn isolate(&self, pod: &str) {
        self.fault(format!("{pod} is cut off from everyone but its own clients"));
        let others: Vec<_> = self.pods().into_iter().filter(|other| other != pod).collect();
        for other in others.iter().map(String::as_str).chain(["operator", "second"]) {
            self.net.cut(pod, other);
        }
    }

    /// Repeats and swaps events of an operator's watches, and closes watches. With `loses`, events
    /// are lost as well.
    pub fn watches_fail(&self, operator: &str, loses: bool, mut random: Random) {
        self.fault(format!("the watches of {operator} fail now and then"));
        self.link(operator).set_courier(move |_| match random.below(8) {
            0 if loses => Delivery::Drop,
            1 => Delivery::Twice,
            2 => Delivery::Swap,
            3 => Delivery::Close,
            _ => Delivery::Pass,
        });
    }

    pub fn heal_all(&self) {
        self.fault("every way is open again".into());
        self.net.heal_all();
    }

    /// Takes the power from a node.
    pub fn node_off(&self, node: &str) {
        for pod in self.plane.api.all("pods", &self.namespace) {
            if pod["spec"]["nodeName"] == node {
                self.net.power_off(pod["metadata"]["name"].as_str().unwrap());
            }
        }
        self.cluster.power_off(node);
    }

    pub fn node_on(&self, node: &str) {
        self.cluster.power_on(node);
    }

    /// The node of a pod. `None`: the pod has none.
    pub fn node_of(&self, pod: &str) -> Option<String> {
        self.cluster.node_of(&self.namespace, pod)
    }
}
