//! Regular expressions in conditions, and rewrites of the host and the URL.

use roadstead_proto::lb;

use crate::harness::{Backend, Lb, target, text};

fn condition(subject: &str, pattern: &str) -> Vec<lb::RegexCondition> {
    vec![lb::RegexCondition {
        subject: subject.to_owned(),
        patterns: vec![pattern.to_owned()],
    }]
}

fn rewrite(regex: &str, replace: &str) -> Option<lb::Rewrite> {
    Some(lb::Rewrite {
        regex: regex.to_owned(),
        replace: replace.to_owned(),
    })
}

#[tokio::test]
async fn rules_match_the_original_request_and_targets_get_the_rewritten_one() {
    let backend = Backend::http(|request| async move {
        text(format!(
            "{}{}",
            request.headers()["host"].to_str().unwrap(),
            request.uri()
        ))
    })
    .await;
    let mut lb = Lb::start(&[target("a", backend.address)]).await;
    lb.apply(|table| {
        let forward = table.listeners[0].rules[0].clone();
        let deny = lb::Rule {
            fixed_response: Some(lb::FixedResponse {
                status_code: 403,
                ..Default::default()
            }),
            ..Default::default()
        };
        table.listeners[0].extended_rules = vec![
            lb::Rule {
                regex_conditions: condition(":path", "^/admin/.*$"),
                ..deny.clone()
            },
            lb::Rule {
                regex_conditions: condition("host", "^bot[0-9]+"),
                ..deny
            },
            lb::Rule {
                regex_conditions: condition(":path", "^/api"),
                url_rewrite: rewrite("^/api", ""),
                ..forward.clone()
            },
            lb::Rule {
                regex_conditions: condition(":host", r"\.old$"),
                host_rewrite: rewrite(r"^(.*)\.old$", "$1_v2.new"),
                ..forward.clone()
            },
            lb::Rule {
                url_rewrite: rewrite("^/files(.*)", "/public/$1"),
                ..forward
            },
        ];
    })
    .await;
    for (host, path, expected) in [
        ("shop", "/api/admin/x?q=1", "shop/admin/x?q=1"),
        ("shop", "/api?q=1", "shop/?q=1"),
        ("Shop.OLD:8080", "/", "Shop_v2.new:8080/"),
        ("shop", "/ADMIN/x", "shop/ADMIN/x"),
        ("shop", "/%61dmin/%0A%FF", "403"),
        ("BOT7", "/", "403"),
        ("shop", "//admin/x", "400"),
        ("shop", "/files%2e./secret", "400"),
    ] {
        let answer = lb.get_with(path, &[&format!("host: {host}")]).await;
        let seen = if answer.status == 200 {
            answer.text().to_owned()
        } else {
            answer.status.to_string()
        };
        assert_eq!(seen, expected, "{host}{path}");
    }
}
