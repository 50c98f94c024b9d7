//! The answers of an instance that an attacker has taken over. They are well-formed, but may
//! contain anything.

use super::random::Random;
use standin::{
    errors::Message,
    value::{Column, Output, SqlType, Value},
};

/// What such an instance answers instead of `output`.
pub fn distort(output: Output, random: &mut Random) -> Vec<Output> {
    match random.below(12) {
        0 => vec![],
        1 => vec![output.clone(), output],
        2 => {
            let text = "a word of the tenant ".repeat(random.below(200) as usize);
            vec![Output::Message(Message::new(
                random.below(60_000) as i32,
                11 + random.below(14) as u8,
                text,
            ))]
        }
        3 => {
            let width = random.below(80) as usize;
            let column = Column { name: String::new(), kind: SqlType::Int, nullable: true };
            let rows = vec![vec![Value::Null; width]; random.below(2_000) as usize];
            vec![Output::Rows { columns: vec![column; width], rows }, Output::Done(None)]
        }
        4..=8 => vec![with_other_values(output, random)],
        _ => vec![output],
    }
}

fn with_other_values(output: Output, random: &mut Random) -> Output {
    let Output::Rows { mut columns, mut rows } = output else { return output };
    for (at, column) in columns.iter_mut().enumerate() {
        if !random.chance(30) {
            continue;
        }
        let (kind, value) = match random.below(6) {
            0 => (column.kind, Value::Null),
            1 => (
                SqlType::Int,
                Value::Int(*random.pick(&[
                    -1,
                    0,
                    1,
                    255,
                    i64::from(i32::MAX),
                    i64::from(i32::MIN),
                ])),
            ),
            2 => (SqlType::BigInt, Value::Int(*random.pick(&[i64::MIN, i64::MAX, 1 << 62]))),
            3 => (
                SqlType::NVarCharMax,
                Value::Text("\u{448}\u{0}'".repeat(random.below(40_000) as usize)),
            ),
            4 => (SqlType::VarBinaryMax, Value::Binary(vec![0xff; random.below(200_000) as usize])),
            _ => (
                SqlType::NVarChar(4000),
                Value::Text(
                    random.pick(&["orders-0", "", "{\"epoch\":", "quorate_act"]).to_string(),
                ),
            ),
        };
        column.kind = kind;
        rows.iter_mut().for_each(|row| row[at] = value.clone());
    }
    Output::Rows { columns, rows }
}
