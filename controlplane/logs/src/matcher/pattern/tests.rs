use proptest::prelude::*;

use super::*;

const JSON: &str = r#"12:00 {"level":"error","path":"\/a\/b","ms":1.5e3,"id":9007199254740993,"ok":false,"user":null,"tags":["x",{"n":2}],"a.b":1}"#;
const ACCESS: &str =
    r#"10.0.0.1 - ann [10/Oct/2026:13:25:15 -0700] "GET /index.html HTTP/1.1" 404 1534"#;

fn check(message: &str, matching: &[&str], others: &[&str]) {
    for pattern in matching.iter().chain(others) {
        assert_eq!(
            Pattern::parse(pattern)
                .unwrap()
                .matcher
                .matches(message.as_bytes()),
            matching.contains(pattern),
            "{pattern}"
        );
    }
}

#[test]
fn terms_are_required_excluded_or_alternatives() {
    check(
        r#"ERROR [main] "a.txt" not found"#,
        &[
            "",
            "\" \"",
            r#"ERROR "not found""#,
            "ERROR -timeout",
            "ERROR - WARN",
            "?WARN ?ERROR",
            r#""[main] \"a.txt\"""#,
            r"%^ERR.*a\.txt%",
            "%WARN|found$% main",
        ],
        &[
            "error",
            r#"ERROR "found not""#,
            r#"ERROR -"not found""#,
            "?WARN ?INFO",
            "%^main%",
            "-%ma.n%",
        ],
    );
}

#[test]
fn json_conditions_compare_fields() {
    check(
        JSON,
        &[
            r#"{ $.level = "error" }"#,
            "{$.level=err*}",
            r#"{ $.path = "/a/*" }"#,
            "{ $.ms = 1500 && $.ms > 1e3 }",
            "{ $.ok IS FALSE && $.user IS NULL && $.other NOT EXISTS }",
            "{ ($.level = warn || $.tags[1].n >= 2) && $.level != info }",
            "{ $.tags[*] = x }",
            "{ $.* = %^err% }",
            "{ $.['a.b'] = 1 }",
            "{ $.ms = * }",
            "{ $.level = a && $.ms = 0 || $.ms != 0 }",
        ],
        &[
            "{ $.level = err }",
            "{ $.other != 1 }",
            "{ $.user NOT EXISTS }",
            "{ $.tags = * }",
            "{ $.level > 0 }",
            "{ $.id = 9007199254740992 }",
        ],
    );
    check("plain text", &[], &["{ $.level NOT EXISTS }"]);
    for (field, expected) in [
        ("path=/a/b", true),
        ("ms>=1500", true),
        ("ok=false", true),
        ("level!=error", false),
    ] {
        assert_eq!(
            Pattern::field(field)
                .unwrap()
                .matcher
                .matches(JSON.as_bytes()),
            expected,
            "{field}"
        );
    }
}

#[test]
fn columns_are_split_at_spaces_outside_quotes_and_brackets() {
    check(
        ACCESS,
        &[
            "[]",
            "[ip, id, user, time, request = *.html*, status = 4*, bytes]",
            "[..., status = 404 || status = 410, bytes > 1000]",
            "[ip = %^10%, rest]",
            "[,, user = ann, ...]",
            "[..., user = ann, ..., bytes]",
        ],
        &[
            "[..., status = 5*, bytes]",
            "[..., status = 404]",
            "[a, b, c, d, e, f, g, h]",
            "[w1 != 10.* && w1 != 11.*, w2]",
        ],
    );
}

#[test]
fn selectors_extract_values() {
    let (json, columns) = (
        Pattern::parse("{ $.ms > 0 }").unwrap(),
        Pattern::parse("[..., bytes]").unwrap(),
    );
    assert_eq!(json.value(JSON, "$.tags[1].n").unwrap(), "2");
    assert_eq!(columns.value(ACCESS, "$bytes").unwrap(), "1534");
    assert!(!columns.has_selector("$size") && !json.has_selector("$ms"));
}

#[test]
fn mistakes_are_named() {
    for (pattern, reason) in [
        ("{ level = error }", "a selector such as"),
        ("{ $.a = 1", "expected } at the end"),
        ("{ $.a > b }", "need a number"),
        ("%a(%", "unclosed group"),
        ("ERROR || WARN", "double quotes"),
        ("ERROR ?WARN", "cannot be combined"),
        ("\"a", "closing \""),
        ("[a = 1 || b = 2]", "name that column"),
        (&format!("{{{}", "(".repeat(99)), "nested"),
        (&"a".repeat(1025), "1024 characters"),
    ] {
        let error = Pattern::parse(pattern).unwrap_err();
        assert!(error.0.contains(reason), "{pattern}: {error}");
    }
}

proptest! {
    #[test]
    fn a_pattern_is_rejected_or_agrees_with_its_shortcut(text in r#"\{( ?\$\.(level|path|ms|\*|é)(=|!=|>)"?(err|or|\*|/a|1500|é){1,2}"?(&&|\|\|)?){1,2}\}"#) {
        match Pattern::parse(&text) {
            Ok(pattern) => prop_assert_eq!(pattern.matcher.matches(JSON.as_bytes()), pattern.structured.unwrap().matches(JSON)),
            Err(error) => prop_assert!(!error.0.is_empty()),
        }
    }
}

#[test]
fn other_braces_and_quotes_do_not_hide_a_match() {
    check(
        r#"request{id=7}: {"level":"error"}"#,
        &["{ $.level = 'error' }"],
        &["{ $.id = 7 }"],
    );
    check(
        r#""GET /\"x\" HTTP/1.1" 404"#,
        &["[request, status = 404]"],
        &[],
    );
    assert!(
        Pattern::parse(r#""allowed":false"#)
            .unwrap_err()
            .0
            .contains("$.allowed")
    );
}

/// The input is a pattern, then a line of a log.
#[test]
fn fuzz_log_patterns() {
    let seeds = [
        r#"ERROR "not found" -timeout %a\.(b|c)+%"#,
        "?warn ?%(?i)ERR%",
        r#"{ ($.level = err* || $.tags[1].n >= 2) && $.['a.b'] IS NULL || $.* = %^err% || $.tags[*] NOT EXISTS }"#,
        "[ip = %^10%, ..., request = *.html*, status = 404 || status = 4*, bytes > 1000]",
    ]
    .map(|pattern| [JSON, ACCESS].map(|line| format!("{pattern}\n{line}")));
    roadstead_fuzz::run(seeds.as_flattened(), |input| {
        let input = String::from_utf8_lossy(input);
        let (text, line) = input.split_once('\n').unwrap_or((&input, ""));
        drop(crate::multiline::check(text));
        let patterns = [Pattern::parse(text), Pattern::field(text)];
        for pattern in patterns.into_iter().flatten() {
            drop((pattern.value(line, "$.ms"), pattern.columns(line)));
            // A search skips the blocks that the prefilter rules out.
            let filter = crate::index::build(line.as_bytes(), 1024);
            assert!(
                !pattern.matcher.matches(line.as_bytes())
                    || crate::index::tests::passes(&filter, &pattern.matcher.prefilter())
            );
        }
    });
}

#[test]
fn a_byte_order_mark_is_not_part_of_the_first_term() {
    check(
        JSON,
        &["\u{feff}error\r\n", "\u{feff}{ $.level = error }"],
        &["\u{feff}warning"],
    );
}
