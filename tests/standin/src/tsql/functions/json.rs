//! ISJSON, JSON_VALUE and JSON_MODIFY, for paths of plain names in lax mode (SQL Server docs of
//! these functions).

use super::{Arguments, arg, plain_text, text1};
use crate::errors::{Message, SqlResult};
use rusqlite::types::Value;
use serde_json::Value as Json;

/// Only an object or an array counts.
fn parse(text: &str) -> Option<Json> {
    serde_json::from_str(text).ok().filter(|json: &Json| json.is_object() || json.is_array())
}

pub(super) fn is_json(arguments: Arguments<'_>) -> SqlResult<Value> {
    text1(arguments, |text| Value::Integer(parse(text).is_some().into()))
}

/// The first argument as JSON, and the second as a pointer into it. `None`: the JSON is NULL.
fn located(arguments: Arguments<'_>) -> SqlResult<Option<(Json, String)>> {
    let text = arg(arguments, 0);
    if text == Value::Null {
        return Ok(None);
    }
    let invalid = || Message::new(13_609, 16, "JSON text is not properly formatted.");
    let json = parse(&plain_text(&text)).ok_or_else(invalid)?;
    Ok(Some((json, plain_text(&arg(arguments, 1)).trim_start_matches('$').replace('.', "/"))))
}

/// Only replaces a value that is there, by a text.
pub(super) fn modify(arguments: Arguments<'_>) -> SqlResult<Value> {
    let Some((mut json, pointer)) = located(arguments)? else { return Ok(Value::Null) };
    if let Some(value) = json.pointer_mut(&pointer) {
        *value = plain_text(&arg(arguments, 2)).into();
    }
    Ok(Value::Text(json.to_string()))
}

pub(super) fn value(arguments: Arguments<'_>) -> SqlResult<Value> {
    let Some((json, pointer)) = located(arguments)? else { return Ok(Value::Null) };
    Ok(match json.pointer(&pointer) {
        Some(Json::String(text)) => Value::Text(text.clone()),
        Some(scalar @ (Json::Number(_) | Json::Bool(_))) => Value::Text(scalar.to_string()),
        _ => Value::Null,
    })
}
