//! A step waits only for what it depends on (docs/design/architecture.md, "Chain and lanes").

mod cases;
mod controllers;
mod events;
mod logins;
mod requests;
mod steps;
