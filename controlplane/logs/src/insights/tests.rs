use super::*;
use crate::search::tests::{search, server_with};
use crate::store::tests::{numbered, stream};

const LINES: &str = r#"1000 stdout {"level":"info","http":{"path":"/a","status":200},"ms":10,"user-id":"ann"}
2000 stdout {"level":"error","http":{"path":"/a","status":500},"ms":30}
61000 stdout {"level":"info","http.path":"/b","ms":200}
62000 stderr WARN [db] user=bob took 9 ms
63000 stderr WARN [db] user=cy took 10 ms
"#;

fn run(lines: &str, query: &str) -> Result<Table, SearchError> {
    let (query, folders) = (
        Query::parse(query).expect(query),
        [server_with(&stream("web", "1"), lines)],
    );
    query.run(&search(&folders, query.matcher()))
}

#[test]
fn queries_filter_parse_aggregate_and_sort() {
    for (query, expected) in [
        (
            "fields ltrim(' a ') as l, rtrim(' a ') as r, trim('xyaxby', 'yx') as t | limit 1",
            "l,r,t; a , a,axb",
        ),
        (
            "limit 1",
            "@timestamp,@message; 1970-01-01 00:01:03.000,WARN [db] user=cy took 10 ms",
        ),
        (
            "fields ms, `user-id` # a comment | limit 1\r\n| FILTER level = 'info' | sort @timestamp asc",
            "ms,user-id; 10,ann; 200,",
        ),
        (
            "fields ms * 2 + 1 as x | filter http.status in [500, 503] or not ms < 100 and ispresent(ms)",
            "x; 401; 61",
        ),
        (
            "filter @message like /(?i)warn/ and @message not like 'cy' | display @logStream, substr(@message, 0, 4)",
            "@logStream,substr(@message, 0, 4); app/1,WARN",
        ),
        (
            "parse @message '[*] user=* took * ms' as part, user, time | sort time desc | limit 2",
            "part,user,time; db,cy,10; db,bob,9",
        ),
        (
            r"parse /user=(?<@user>\w+)/ | fields toupper(@user) as name | filter name = 'BOB'",
            "@user,name; bob,BOB",
        ),
        (
            "stats count(*) by bin(1m) | sort bin(1m) desc",
            "bin(1m),count(*); 1970-01-01 00:01:00.000,3; 1970-01-01 00:00:00.000,2",
        ),
        (
            "stats avg(ms) as a, stddev(ms) as s, 100 * sum(level = 'error') / count() as e by http.path | filter e > 0",
            "http.path,a,s,e; /a,20,10,50",
        ),
        (
            "stats pct(ms, 50) as p, max(ms) as m, count_distinct(level) as d, earliest(ms) as e",
            "p,m,d,e; 30,200,2,10",
        ),
        (
            "filter ispresent(level) | stats count(*) as n by level | sort count(*) desc",
            "level,n; info,2; error,1",
        ),
        (
            "filter level like /INFO|ERR/i | stats count() by level | sort count desc",
            "level,count(); info,2; error,1",
        ),
        (
            "stats count() as n by bin(1m) as t | sort @timestamp desc | display n",
            "n; 3; 2",
        ),
    ] {
        let table = run(LINES, query).unwrap();
        let rows = table
            .rows
            .into_iter()
            .map(|row| Vec::from_iter(row.into_iter().map(Option::unwrap_or_default)).join(","));
        assert_eq!(
            Vec::from_iter([table.columns.join(",")].into_iter().chain(rows)).join("; "),
            expected,
            "{query}"
        );
    }
}

#[test]
fn unsupported_commands_and_functions_are_rejected_by_name() {
    for (query, reason) in [
        ("fields a | dedup a", "command dedup is not"),
        ("SELECT * FROM a", "command SELECT is not"),
        ("fields jsonParse(a)", "function jsonparse is not"),
        ("filter count(*) > 1", "only be used in stats"),
        ("stats a", "needs an aggregate"),
        ("stats sum(max(a))", "another aggregate"),
        ("parse '* *' as a", "one name for each"),
        ("limit 0", "1 to 10000"),
        ("stats count() by a | sort b", "returns only a, count()"),
        (
            &format!("parse /(?<a>.*){}(?:x{{5000}})?/", "()".repeat(1000)),
            "size limit",
        ),
        ("limit 5 | stats count(*)", "after stats"),
        ("fields a b", "at 'b'"),
        ("", "a command"),
        (&format!("filter {}", "(-".repeat(999)), "nested"),
    ] {
        let error = Query::parse(query).unwrap_err();
        assert!(error.0.contains(reason), "{query}: {error}");
    }
}

#[test]
fn the_newest_events_need_few_blocks_and_memory_is_bounded() {
    let lines = numbered(0..200_000);
    let table = run(&lines, "fields tomillis(@timestamp) | limit 1").unwrap();
    assert!(
        table.rows == [[Some("199999".to_owned())]] && table.matched < 100_000,
        "{table:?}"
    );
    assert_eq!(
        run(&lines, "stats count(*) by @message").unwrap_err(),
        SearchError::OutOfMemory(32)
    );
}

#[test]
fn fuzz_log_queries() {
    let seeds = [
        "fields ms * 2 + 1 as x, `user-id` | filter http.status in [500, 503] or not ms < 100 and ispresent(ms) # c\n| limit 2",
        "filter @message like /(?i)warn/ and @message not like 'cy' | display @logStream, substr(@message, 0, 4)",
        r"parse @message '[*] user=* took * ms' as part, user, time | parse /user=(?<@user>\w+)/ | sort time desc, toupper(@user)",
        "stats avg(ms) as a, stddev(ms), pct(ms, 50), count_distinct(level), earliest(ms) by bin(1m), http.path | filter a > 0",
    ];
    let folders = [server_with(&stream("web", "1"), LINES)];
    roadstead_fuzz::run_text(&seeds, |text| {
        if let Ok(query) = Query::parse(text) {
            drop(query.run(&search(&folders, query.matcher())));
        }
    });
}

#[test]
fn a_byte_order_mark_does_not_change_a_query() {
    let rows = |query: &str| run(LINES, query).unwrap().rows;
    let query = "fields ms\r\n| filter ms > 20";
    assert_eq!(rows(&format!("\u{feff}{query}")), rows(query));
}
