//! Secrets that the operator generates. They belong to the volumes: they stay when the group is
//! deleted, unless its volumes are deleted, too.

use super::{
    HISTORY, PASSWORD, card_name, object, operator_history_name, operator_secret_name, with,
};
use crate::model::{
    Group,
    twin::{CARD, Card},
};
use k8s_openapi::ByteString;
use serde_json::{Value, json};

/// A password of 24 characters from random bytes. It has characters of four classes, as SQL
/// Server's policy requires.
pub fn password(random: &[u8; 24]) -> String {
    const CLASSES: [&str; 4] =
        ["ABCDEFGHJKLMNPQRSTUVWXYZ", "abcdefghijkmnopqrstuvwxyz", "23456789", "-_.+="];
    let character = |(i, byte): (usize, &u8)| {
        // The first four characters come from one class each, the others from letters and digits.
        let class = if i < CLASSES.len() { i } else { usize::from(*byte >> 6) % 3 };
        let letters = CLASSES.get(class).copied().unwrap_or("x");
        letters.chars().nth(usize::from(*byte) % letters.len()).unwrap_or('x')
    };
    random.iter().enumerate().map(character).collect()
}

/// Secret with the password of `sa`: an inherited one, or else a generated one.
pub fn admin_secret(group: &Group, inherited: Option<String>, random: &[u8; 24]) -> Value {
    let data = json!({ PASSWORD: inherited.unwrap_or_else(|| password(random)) });
    with(own_secret(group, &group.name.admin_secret()), "stringData", data)
}

/// Secret with the passwords of `quorate_look` and `quorate_act`, and with the text from which
/// those of `quorate_admin` are derived.
pub fn operator_secret(group: &Group, random: [[u8; 24]; 3]) -> Value {
    let secret = own_secret(group, &operator_secret_name(group.name.as_str()));
    let [look, act, admin] = random.map(|random| password(&random));
    with(secret, "stringData", json!({ "look": look, "act": act, "admin": admin }))
}

/// Secret with the last values of [`operator_secret`], which an instance may still have.
pub fn operator_history(group: &Group, history: &str) -> Value {
    let data = json!({ HISTORY: ByteString(history.into()) });
    with(own_secret(group, &operator_history_name(group)), "data", data)
}

/// Secret with the card of the group. It is public text, and a Secret because its content decides
/// whom a twin trusts.
pub fn card(group: &Group, card: &Card) -> Value {
    let text = ByteString(serde_json::to_vec_pretty(card).unwrap_or_default());
    let secret = object(group, "v1", "Secret", &card_name(group.name.as_str()), true);
    with(secret, "data", json!({ CARD: text }))
}

/// Name, labels and owner of a Secret of the group. They tell an existing Secret of the group from
/// any other one.
pub fn own_secret(group: &Group, name: &str) -> Value {
    object(group, "v1", "Secret", name, group.pods.delete_volumes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_has_four_classes_whatever_the_bytes_are() {
        for byte in 0..=255u8 {
            let text = password(&[byte; 24]);
            assert_eq!(text.len(), 24);
            let has = |test: fn(char) -> bool| text.chars().any(test);
            assert!(
                has(|c| c.is_ascii_uppercase())
                    && has(|c| c.is_ascii_lowercase())
                    && has(|c| c.is_ascii_digit())
                    && has(|c| c.is_ascii_punctuation()),
                "{text}"
            );
        }
    }
}
