//! The questions that come first, because a whole feature rests on each.

use crate::{
    agent::{after_fence, obeys_at_once},
    encryption::encrypted_database_seeds,
    fence::fence_follows_the_role,
    imports::copies_join,
    questions::{Question, questions},
    routing::any_address_routes,
};
use futures::FutureExt;

questions! { FIRST;
    "Do copies that were restored up to a tail-log backup join the group, also from an older \
     version?" yes,
        "`restored_copies_join`, `adds_restored_databases`; else every import and restore waits \
         for seeding" => copies_join;
    "Does a listener on 0.0.0.0 route readers, before and after a failover?" yes,
        "`routes_on_any_address`; `spec.readOnlyRouting`" => any_address_routes;
    "Is an encrypted database seeded, with a certificate that was made FROM BINARY?" yes,
        "`seeds_encrypted`; `spec.encryption`" => encrypted_database_seeds;
    "Does the fence admit a client only on a secondary that is connected to its primary?" yes,
        "`src/sql/statement/fence.rs`; else an upgrade or a twin can lose a write, or refuses \
         readers" => fence_follows_the_role;
    "Does Agent start a job no more that was disabled a second before it was due?" either,
        "`agent_obeys_after`: else a job may start once more after a failover" => obeys_at_once;
    "Does Agent run jobs again after a logon trigger refused it for a minute?" either,
        "`agent_survives_refusal`; `src/sql/statement/fence.rs`" => after_fence;
}
