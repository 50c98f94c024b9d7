//! What applications need besides their rows, tried with programs of other projects. The tests
//! share one group.

mod client;
mod drivers;
mod fixture;
mod hibernation;
mod maintenance;
mod node_port;
mod server_objects;
mod sidecars;
mod upload;
