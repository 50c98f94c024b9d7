//! Tests of what is a batch, and of what is refused.

use super::*;

/// First line, last line and repetitions of a batch.
type Lines = (u32, u32, u32);

fn batches(file: &str, bytes: &[u8]) -> Result<Vec<ScriptBatch>, String> {
    let given =
        [("Env", "prod"), ("who", "O'Brien]"), ("kept", "${kept}"), ("escaped", "O''Brien")];
    let given = given.map(|(name, value)| (name.into(), value.into())).into();
    super::batches(file, bytes, &mut Variables::new(&given))
        .map_err(|faults| Vec::from_iter(faults.iter().map(ToString::to_string)).join("\n"))
}

fn texts(bytes: &[u8]) -> String {
    batches("a.sql", bytes)
        .unwrap()
        .iter()
        .map(|batch| batch.text.trim())
        .collect::<Vec<_>>()
        .join("|")
}

fn cuts(text: &str) -> Vec<Lines> {
    batches("a.sql", text.as_bytes())
        .unwrap()
        .iter()
        .map(|batch| (batch.first, batch.last, batch.times))
        .collect()
}

fn fault(text: &[u8]) -> String {
    batches("a.sql", text).unwrap_err()
}

#[test]
fn lines_with_go_end_batches() {
    let table: &[(&str, &[Lines])] = &[
        ("", &[]),
        ("A\nGO;\nB\nGO 5; -- x\nC\nGO /* x */", &[(1, 1, 1), (3, 3, 5), (5, 5, 1)]),
        ("-- one\rA\rGO\r:setvar a 1\rB", &[(1, 2, 1), (4, 5, 1)]),
        ("GO", &[]),
        ("SELECT 1", &[(1, 1, 1)]),
        ("SELECT 1\nGO", &[(1, 1, 1)]),
        ("SELECT 1\nGO\nSELECT 2\nSELECT 3\n\nGO\n", &[(1, 1, 1), (3, 4, 1)]),
        ("SELECT 1\r\ngo\r\nSELECT 2\r\nGo  \r\n", &[(1, 1, 1), (3, 3, 1)]),
        ("\u{feff}SELECT 1\n \t gO -- the end\nSELECT 2", &[(1, 1, 1), (3, 3, 1)]),
        (
            "SELECT 1\nGO--x\nSELECT 2\nGO 3\nSELECT 3\nGO 10000 -- x",
            &[(1, 1, 1), (3, 3, 3), (5, 5, 10_000)],
        ),
        ("\n\nSELECT 1\n\nGO\n\n\n-- two\nSELECT 2", &[(1, 3, 1), (6, 9, 1)]),
    ];
    for (text, expected) in table {
        assert_eq!(cuts(text), *expected, "{text:?}");
    }
}

#[test]
fn what_only_looks_like_go_is_text() {
    let table = [
        "SELECT 1 GO",
        "GOTO done\ndone:\nSELECT 1",
        "go_on\nGO1\nGO@x",
        "/* \nGO\n*/ SELECT 1",
        "/* a /* b */\nGO\n*/ SELECT 1",
        "SELECT '\nGO\n'",
        "SELECT N'it''s\nGO\n'",
        "SELECT 'a'''\n+ N'\nGO\n'",
        "SELECT \"\nGO\n\"\"\nGO\n\"",
        "SELECT [\nGO\n]]\nGO\n]",
        "SELECT '/*', [--], \"'\", [']",
        "SELECT 1 -- ' [ /*\n, 2",
        "SELECT '--\nGO\n'",
        "-- GO\nSELECT 1",
        "SELECT 1 /* ' */ - /* [ */ 2",
        "SELECT 4/2*3 - -1",
    ];
    for text in table {
        let found = batches("a.sql", text.as_bytes()).unwrap();
        assert_eq!(found.len(), 1, "{text:?} {found:?}");
        assert_eq!(found[0].text, text);
    }
}

#[test]
fn text_after_a_comment_or_a_string_has_batches_again() {
    assert_eq!(cuts("/* a /* b */ */\nSELECT '''' \nGO\nSELECT 2"), [(1, 2, 1), (4, 4, 1)]);
    assert_eq!(cuts("SELECT [a]]b']\nGO\nSELECT 2"), [(1, 1, 1), (3, 3, 1)]);
    assert_eq!(cuts("SELECT 'a'\n'\nGO\n'\nGO\nSELECT ''"), [(1, 4, 1), (6, 6, 1)]);
}

#[test]
fn batches_without_anything_to_run_are_left_out() {
    assert_eq!(cuts("-- nothing\nGO\n/* nor\nhere */\n\nGO 5\nSELECT 1\nGO\n\n"), [(7, 7, 1)]);
}

#[test]
fn the_text_of_a_batch_keeps_its_line_ends_and_loses_the_byte_order_mark() {
    let found =
        batches("a.sql", "\u{feff}\r\nSELECT 'ä\r\n'\r\nGO\r\nSELECT 2\r\n".as_bytes()).unwrap();
    assert_eq!(found[0].text, "\r\nSELECT 'ä\r\n'\r\n");
    assert_eq!(found[1].text, "SELECT 2\r\n");
}

#[test]
fn a_count_that_cannot_be_is_refused() {
    for bad in [
        "GO 0",
        "GO 10001",
        "GO -1",
        "GO x",
        "GO; SELECT 1",
        "GO (1)",
        "GO 1 2",
        "GO /* x",
        "GO 99999999999",
    ] {
        let text = format!("SELECT 1\n{bad}\n");
        assert!(
            fault(text.as_bytes()).starts_with("a.sql:2: only a count from 1 to 10000"),
            "{bad}"
        );
    }
    for bad in ["/* x */ GO", "x\n*/ GO 5", "/* a /* b */ */ go -- x"] {
        let text = if bad.starts_with('x') { format!("/*{bad}") } else { bad.to_owned() };
        assert!(fault(text.as_bytes()).contains("GO follows a comment"), "{bad}");
    }
    assert_eq!(cuts("SELECT 1 /* x */ GO"), [(1, 1, 1)], "a name of the column");
}

#[test]
fn what_only_sqlcmd_understands_is_refused_where_it_stands() {
    for bad in [
        ":r other.sql",
        ":on error ignore",
        ":CONNECT other",
        ":out x",
        ":exit",
        "!!rm x",
        "!! dir",
        "QUIT",
        " exit ",
    ] {
        let text = format!("SELECT 1\nGO\n{bad}\nSELECT 2\n");
        let fault = fault(text.as_bytes());
        assert!(
            fault.starts_with("a.sql:3: ")
                && fault.contains("is an unsupported sqlcmd directive: "),
            "{fault}"
        );
    }
}

#[test]
fn what_sqlcmd_would_take_is_ordinary_text_in_strings_and_comments() {
    for text in [
        "SELECT N'$' + N'(x)'",
        "-- $(x)\nSELECT 1",
        "/*\n:r x\n!!x\n$(x) */ SELECT 1",
        "SELECT '\n:r x\nquit\n'",
        "SELECT $ , $1.5, $(1 + 2), $()",
        "GRANT CONNECT ON ENDPOINT\n::e TO u",
        "again:\nGOTO again",
        "SELECT exit FROM t",
    ] {
        assert_eq!(batches("a.sql", text.as_bytes()).unwrap().len(), 1, "{text:?}");
    }
}

#[test]
fn what_has_no_end_is_named_where_it_begins() {
    for (text, line, word) in [
        ("SELECT 1\nGO\nSELECT 'a\nGO\n", 3, "string"),
        ("/* a /* b */\nGO", 1, "comment"),
        ("SELECT 1\n/* a\n*/ /* b", 3, "comment"),
        ("SELECT\n\"a\"\"", 2, "quoted identifier"),
        ("SELECT [a]]\n", 1, "bracketed identifier"),
    ] {
        let fault = fault(text.as_bytes());
        assert!(fault.starts_with(&format!("a.sql:{line}: unterminated {word}")), "{fault}");
    }
}

#[test]
fn files_are_read_as_editors_and_shells_save_them() {
    let wide: Vec<_> =
        "\u{feff}A 'ä'\r\nGO\r\nB".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let table: &[(&[u8], &str)] = &[
        (&wide, "A 'ä'|B"),
        (b"A -- caf\xe9\n/* \x80 */", "A -- caf\u{fffd}\n/* \u{fffd} */"),
        (b"A '\xc3\xa4' -- caf\xe9", "A 'ä' -- caf\u{fffd}"),
        (b"A '\xef\xbf\xbd'", "A '\u{fffd}'"),
        (b"\xef\xbb\xbfA\nGO\xef\xbb\xbfB -- x\xef\xbb\xbfC\r\n\x1a", "A|B -- x\nC"),
        (b"-- first\rA '\r\x1a\xef\xbb\xbf'\r", "-- first\nA '\r\u{1a}\u{feff}'"),
        (b"\xff\xfeA\0\x1a", "A"),
        (b"-- migrate:up\nA;\nB;\n-- migrate:down\nC", "-- migrate:up\nA;\nB;"),
        (b"-- +migrate Up\nA; -- a\nB\n;\n-- +migrate Down\nC;", "-- +migrate Up\nA; -- a|B\n;"),
        (
            b"-- +goose up\n-- +goose StatementBegin\nA;\nB;\n-- +goose StatementEnd\nC ';\n';\nD;",
            "-- +goose up\n-- +goose StatementBegin\nA;\nB;|-- +goose StatementEnd\nC ';\n';|D;",
        ),
        (b"-- +goose Up\nA\n-- +goose Down\nB\nGO\nC", "-- +goose Up\nA"),
    ];
    for (bytes, expected) in table {
        assert_eq!(texts(bytes), *expected);
    }
}

#[test]
fn what_a_tool_would_read_otherwise_is_refused_with_the_way_to_run_that_tool() {
    for (text, tool) in [
        ("--liquibase formatted sql\nA", "Liquibase"),
        ("A\n--changeset ann:3 context:test\nB", "Liquibase"),
        ("A\n-- //@UNDO\nB", "MyBatis"),
        ("# --- !Ups\nA", "Play"),
        ("-- +goose Up\n-- +goose ENVSUB ON\nA;", "goose"),
        ("-- atlas:txtar\nA", "Atlas"),
        ("A\n-- ==== DOWN ====\nB", "your tool"),
        ("USE [{{DatabaseName}}]", "grate"),
    ] {
        let fault = fault(text.as_bytes());
        assert!(fault.contains(&format!("run {tool}")), "{fault}");
        assert!(fault.ends_with("deploy/examples/migration-jobs.yaml"), "{fault}");
    }
    assert!(fault(b"A;\n-- +goose Up\nB;").starts_with("a.sql:2: statements stand before"));
    assert!(fault(b"-- +goose Up\n-- +goose StatementBegin\nA;").contains(":2: StatementBegin"));
    assert!(fault(b"'$(escaped)'").contains("would double again"));
    assert_eq!(
        texts(b"-- rollback\n'{{customer}}' -- down"),
        "-- rollback\n'{{customer}}' -- down"
    );
}

#[test]
fn variables_get_their_values() {
    for (text, expected) in [
        (":setvar Db \"a b\"\nGO\n:ON ERROR EXIT\nGO\nUSE [$(db)] -- $(x)", "USE [a b] -- $(x)"),
        (":setvar p \"C:\\\" -- x\n:setvar q \"\"\"\"\n:setvar r \"\"\n'$(p)$(q)$(r)'", "'C:\\\"'"),
        (":setvar a 1\n$(a)\nGO\n:setvar a 2\n$(a)", "1|2"),
        (":setvar env dev\n$(ENV) ${env} t$env$1", "prod prod tprod1"),
        ("'$(who)' [${who}] '${kept}'", "'O''Brien]' [O'Brien]]] '${kept}'"),
    ] {
        assert_eq!(texts(text.as_bytes()), expected);
    }
    for text in [
        "[Shop$Item$1]",
        "'$argon2id$v=19$m' '$2a$10$x'",
        "$action, '$.a', '$5 or 6$'",
        "'$(ESCAPE_NONE(A))'",
    ] {
        assert_eq!(texts(text.as_bytes()), text);
    }
}

#[test]
fn what_is_ambiguous_is_named_with_its_line() {
    let table: &[(&[u8], &str)] = &[
        (b"A\n'caf\xe9'", "a.sql:2: unknown character encoding"),
        (b"A\0\n\0B\0", "a.sql:1: a NUL character, as in UTF-16 without a byte order mark"),
        (b":setvar a caf\xe9", "a.sql:1: unknown character encoding"),
        (b"SELECT\0", "a.sql:1: a NUL character"),
        (
            b"'$(a)'\n'${b.c}'",
            "a.sql:2: ${b.c} has no value: add b.c to spec.script.configMap.variables",
        ),
        (b"CREATE TABLE $prefix$Orders", "$prefix$ has no value"),
        (b"'db$stage$'", "$stage$ has no value"),
        (b"'$stage$'", "$stage$ has no value"),
        (b":setvar a 1\n:setvar a\n$(a)", "a.sql:3: $(a) has no value"),
        (b":setvar a b c", ":setvar takes a name and one value"),
        (b":setvar a \"$(b)\"", "use a literal"),
        (b"raiserror (N'a, b)',\n 10, 127)", "use severity 16"),
    ];
    for (bytes, words) in table {
        assert!(fault(bytes).contains(words), "{}", fault(bytes));
    }
    assert_eq!(cuts("RAISERROR('a', 16, 127); RAISERROR('b', 10, 1, 127)").len(), 1);
    let swollen = format!(":setvar a {}\n{}", "x".repeat(500_000), "$(a)".repeat(100_000));
    assert_eq!(
        fault(swollen.as_bytes()),
        "a.sql:2: variables add more than 8 MiB to the script: use shorter values"
    );
}

/// A user who may write a ConfigMap could otherwise keep the operator busy, and so delay everything
/// else that it does.
#[test]
fn a_long_line_is_read_once_whatever_is_in_it() {
    let half = 400_000;
    let comments = format!("{}{}", "/**/".repeat(half / 4), " ".repeat(half));
    assert_eq!(batches("a.sql", comments.as_bytes()), Ok(vec![]));
    assert!(batches("a.sql", "$(".repeat(half).as_bytes()).is_ok());
}

#[test]
fn no_text_makes_it_fail_or_lose_a_line() {
    let parts = [
        "GO", "\n", "'", "''", "[", "]", "]]", "\"", "/*", "*/", "--", " ", "x", "ä", ":r", "$(",
        ")", "5", "\r\n",
    ];
    let mut random = 7_u64;
    for _ in 0..20_000 {
        let mut text = String::new();
        for _ in 0..12 {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            text.push_str(parts[(random >> 33) as usize % parts.len()]);
        }
        let Ok(found) = batches("a.sql", text.as_bytes()) else { continue };
        let lines: Vec<_> = text.split_inclusive('\n').collect();
        for batch in found {
            let first = batch.first as usize - 1;
            assert!(batch.last >= batch.first, "{text:?}");
            assert!(lines[first..].concat().starts_with(&batch.text), "{text:?} {batch:?}");
        }
    }
}

#[test]
fn any_text_is_cut_alike_in_every_encoding() {
    let parts: Vec<_> = "GO|;|\n|\r|\u{feff}|'|\"|[|]|/*|*/|--|:setvar a |$(a)|$|${|}|env|é|𝄞| "
        .split('|')
        .collect();
    let mut random = 11_u64;
    for _ in 0..10_000 {
        let mut text = String::from(BOM);
        for _ in 0..10 {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            text.push_str(parts[(random >> 33) as usize % parts.len()]);
        }
        let wide: Vec<_> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        assert_eq!(batches("a.sql", text.as_bytes()), batches("a.sql", &wide), "{text:?}");
    }
}
