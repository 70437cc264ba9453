use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_proto::lb;
use tokio::io::AsyncWriteExt;

use crate::harness::{Backend, Lb, draining, get, group, request, rule, target, text};

#[tokio::test]
async fn requests_go_by_host_and_path_to_their_target_group() {
    let (web, api, shop) = (
        Backend::text("web").await,
        Backend::text("api").await,
        Backend::text("shop").await,
    );
    let mut lb = Lb::start(&[target("w", web.address)]).await;
    let revision = lb.change(|table| {
        table
            .target_groups
            .push(group("api", &[target("a", api.address)]));
        table
            .target_groups
            .push(group("shop", &[target("s", shop.address)]));
        let rules = &mut table.listeners[0].rules;
        rules.insert(0, rule(&[], &["/api/*"], &[("api", 1)]));
        rules.insert(1, rule(&["shop.*"], &[], &[("shop", 1)]));
    });
    lb.until(|report| report.table_revision == revision).await;
    assert_eq!(get(lb.address, "/").await.text(), "web");
    assert_eq!(get(lb.address, "/api/x?y").await.text(), "api");
    let mut connection = lb.connect().await;
    connection
        .send("GET / HTTP/1.1\r\nHost: SHOP.example:80\r\n\r\n")
        .await;
    assert_eq!(connection.answer().await.text(), "shop");
}

#[tokio::test]
async fn targets_of_a_group_take_turns() {
    let (a, b) = (Backend::text("a").await, Backend::text("b").await);
    let lb = Lb::start(&[target("a", a.address), target("b", b.address)]).await;
    let mut connection = lb.connect().await;
    let mut answers = Vec::new();
    for _ in 0..4 {
        answers.push(connection.get("/").await.text().to_owned());
    }
    assert_eq!(answers[..2], answers[2..]);
    assert_eq!(answers.iter().collect::<BTreeSet<_>>().len(), 2);
}

#[tokio::test]
async fn a_target_sees_the_client_and_the_host_and_nothing_that_concerns_one_hop() {
    let echo = Backend::http(|request| async move {
        let headers = request
            .headers()
            .iter()
            .map(|(name, value)| format!("{name}: {}\n", value.to_str().unwrap()));
        text(headers.collect::<String>())
    })
    .await;
    let lb = Lb::start(&[target("e", echo.address)]).await;
    let mut connection = lb.connect().await;
    connection
        .send(
            "GET / HTTP/1.1\r\nHost: shop.example\r\nConnection: keep-alive, X-Secret\r\n\
             X-Secret: 1\r\nTE: trailers\r\nKeep-Alive: timeout=9\r\nUpgrade: h2c\r\n\
             X-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: https\r\nX-Other: 2\r\n\r\n",
        )
        .await;
    let answer = connection.answer().await;
    let mut seen: Vec<_> = answer.text().lines().collect();
    seen.sort_unstable();
    let port = format!("x-forwarded-port: {}", lb.address.port());
    assert_eq!(
        seen,
        [
            "host: shop.example",
            "x-forwarded-for: 192.0.2.7, 127.0.0.1",
            &port,
            "x-forwarded-proto: http",
            "x-other: 2",
        ]
    );
}

#[tokio::test]
async fn hop_by_hop_response_headers_do_not_reach_the_client() {
    let backend = Backend::raw(|mut stream, _| async move {
        assert!(request(&mut stream).await);
        let answer = "HTTP/1.1 200 OK\r\nConnection: close, X-Hop\r\nX-Hop: 1\r\nX-End: 2\r\n\
                      Server: shop\r\nContent-Length: 2\r\n\r\nok";
        stream.write_all(answer.as_bytes()).await.unwrap();
    })
    .await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut connection = lb.connect().await;
    let answer = connection.get("/").await;
    assert_eq!(answer.header("x-hop"), None);
    assert_eq!(answer.header("connection"), None);
    assert_eq!(answer.header("x-end"), Some("2"));
    assert_eq!(answer.header("server"), Some("shop"));
    assert_eq!(
        connection.get("/").await.status,
        200,
        "the client's connection stays"
    );
}

#[tokio::test]
async fn a_request_goes_by_all_that_a_rule_can_ask() {
    let (web, beta) = (Backend::text("web").await, Backend::text("beta").await);
    let mut lb = Lb::start(&[target("w", web.address)]).await;
    let revision = lb.change(|table| {
        table
            .target_groups
            .push(group("beta", &[target("b", beta.address)]));
        let asks = lb::Rule {
            http_headers: vec![lb::HttpHeader {
                name: "x-version".to_owned(),
                patterns: vec!["2.*".to_owned()],
                ..Default::default()
            }],
            http_request_methods: vec!["POST".to_owned()],
            query_strings: vec![lb::QueryString {
                parameters: vec![lb::QueryParameter {
                    key: Some("beta".to_owned()),
                    value: "yes".to_owned(),
                }],
            }],
            source_ips: vec!["127.0.0.0/8".to_owned()],
            ..rule(&[], &[], &[("beta", 1)])
        };
        table.listeners[0].rules.insert(0, asks);
    });
    lb.until(|report| report.table_revision == revision).await;
    let mut connection = lb.connect().await;
    for (line, version, expected) in [
        ("POST /?a&beta=YES", "2.1", "beta"),
        ("POST /?a&beta=no", "2.1", "web"),
        ("POST /?a&beta=yes", "1.2", "web"),
        ("GET /?a&beta=yes", "2.1", "web"),
    ] {
        let head = format!("{line} HTTP/1.1\r\nHost: h\r\nX-Version: {version}\r\n");
        connection
            .send(&format!("{head}Content-Length: 0\r\n\r\n"))
            .await;
        assert_eq!(
            connection.answer().await.text(),
            expected,
            "{line} {version}"
        );
    }
}

#[tokio::test]
async fn a_secret_header_matches_only_its_exact_value() {
    let web = Backend::text("web").await;
    let mut lb = Lb::start(&[target("w", web.address)]).await;
    let requires = |name: &str, is_password| lb::Rule {
        http_headers: vec![lb::HttpHeader {
            name: name.to_owned(),
            secret_digest: ring::digest::digest(&ring::digest::SHA256, b"Op:n*")
                .as_ref()
                .to_vec(),
            is_password,
            ..Default::default()
        }],
        ..rule(&[], &[], &[("web", 1)])
    };
    let challenge = lb::Rule {
        fixed_response: Some(lb::FixedResponse {
            status_code: 401,
            asks_for_password: true,
            ..Default::default()
        }),
        ..rule(&[], &[], &[])
    };
    let revision = lb.change(|table| {
        table.listeners[0].rules = vec![
            requires("x-key", false),
            requires("authorization", true),
            challenge,
        ];
    });
    lb.until(|report| report.table_revision == revision).await;

    let mut connection = lb.connect().await;
    for (header, expected) in [
        ("X-Key: Op:n*", 200),
        ("X-Key: op:n*", 401),
        ("X-Key: Op:n1", 401),
        ("X-Key: ", 401),
        // "me:Op:n*", and then "Op:n*" without a user name.
        ("Authorization: basic bWU6T3A6bio=", 200),
        ("Authorization: Basic T3A6bio=", 401),
        ("Authorization: Op:n*", 401),
    ] {
        connection
            .send(&format!("GET / HTTP/1.1\r\nHost: h\r\n{header}\r\n\r\n"))
            .await;
        let answer = connection.answer().await;
        assert_eq!(
            (answer.status, answer.header("www-authenticate").is_some()),
            (expected, expected == 401),
            "{header}"
        );
    }
}

#[tokio::test]
async fn after_the_password_a_cookie_admits_the_applications_own_token() {
    let web = Backend::http(|request| async move {
        let headers = ["authorization", "cookie"].map(|name| request.headers().get(name).cloned());
        text(format!("{headers:?}"))
    })
    .await;
    let mut lb = Lb::start(&[target("w", web.address)]).await;
    let revision = lb.change(|table| {
        let password = lb::HttpHeader {
            name: "Authorization".to_owned(),
            secret_digest: ring::digest::digest(&ring::digest::SHA256, b"open")
                .as_ref()
                .to_vec(),
            is_password: true,
            ..Default::default()
        };
        let challenge = lb::FixedResponse {
            status_code: 401,
            ..Default::default()
        };
        table.listeners[0].rules = vec![
            lb::Rule {
                http_headers: vec![password],
                ..rule(&[], &[], &[("web", 1)])
            },
            lb::Rule {
                fixed_response: Some(challenge),
                ..rule(&[], &[], &[])
            },
        ];
    });
    lb.until(|report| report.table_revision == revision).await;

    // The credentials are "me:open".
    let mut connection = lb.connect().await;
    connection
        .send("GET / HTTP/1.1\r\nHost: h\r\nAuthorization: Basic bWU6b3Blbg==\r\n\r\n")
        .await;
    let answer = connection.answer().await;
    assert_eq!(answer.text(), "[None, None]");
    let (cookie, _) = answer
        .header("set-cookie")
        .unwrap()
        .split_once(';')
        .unwrap();

    for (host, status) in [("h", 200), ("other", 401)] {
        let head = format!("GET / HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer a\r\n");
        connection
            .send(&format!("{head}Cookie: {cookie}; b=1\r\n\r\n"))
            .await;
        let answer = connection.answer().await;
        assert_eq!((answer.status, answer.header("set-cookie")), (status, None));
        assert_eq!(
            answer.text() == r#"[Some("Bearer a"), Some("b=1")]"#,
            status == 200
        );
    }

    // Another region checks the password itself.
    let revision = lb.change(|table| table.target_groups[0].remote = true);
    lb.until(|report| report.table_revision == revision).await;
    connection
        .send("GET / HTTP/1.1\r\nHost: h\r\nAuthorization: Basic bWU6b3Blbg==\r\n\r\n")
        .await;
    assert_eq!(
        connection.answer().await.text(),
        r#"[Some("Basic bWU6b3Blbg=="), None]"#
    );
}

#[tokio::test]
async fn a_rule_redirects_or_answers_without_any_target() {
    let mut lb = Lb::start(&[]).await;
    let revision = lb.change(|table| {
        let redirect = lb::Rule {
            forward: Vec::new(),
            redirect: Some(lb::Redirect {
                protocol: "HTTPS".to_owned(),
                host: "www.#{host}".to_owned(),
                port: "443".to_owned(),
                path: "/new/#{path}".to_owned(),
                query: "#{query}".to_owned(),
                status_code: 301,
            }),
            ..rule(&[], &["/old/*"], &[])
        };
        let fixed = lb::Rule {
            forward: Vec::new(),
            fixed_response: Some(lb::FixedResponse {
                status_code: 503,
                content_type: "application/json".to_owned(),
                body: "{}".to_owned(),
                asks_for_password: false,
            }),
            ..rule(&[], &["/closed"], &[])
        };
        let rules = &mut table.listeners[0].rules;
        rules.insert(0, redirect);
        rules.insert(1, fixed);
    });
    lb.until(|report| report.table_revision == revision).await;
    let moved = get(lb.address, "/old/a?b=c").await;
    assert_eq!(moved.status, 301);
    assert_eq!(
        moved.header("location"),
        Some("https://www.lb/new/old/a?b=c")
    );
    let closed = get(lb.address, "/closed").await;
    assert_eq!((closed.status, closed.text()), (503, "{}"));
    assert_eq!(closed.header("content-type"), Some("application/json"));
}

#[tokio::test]
async fn a_client_stays_with_the_target_group_that_it_got_first() {
    let (blue, green) = (Backend::text("blue").await, Backend::text("green").await);
    let mut lb = Lb::start(&[target("b", blue.address)]).await;
    let revision = lb.change(|table| {
        table
            .target_groups
            .push(group("green", &[target("g", green.address)]));
        let default = table.listeners[0].rules.last_mut().unwrap();
        *default = lb::Rule {
            stickiness_seconds: 60,
            ..rule(&[], &[], &[("web", 1), ("green", 1)])
        };
    });
    lb.until(|report| report.table_revision == revision).await;
    let mut connection = lb.connect().await;
    let first = connection.get("/").await;
    let cookies = first.headers.iter();
    let cookies: Vec<_> = cookies.filter(|(name, _)| name == "set-cookie").collect();
    let [(_, own), (_, twin)] = cookies[..] else {
        panic!("two cookies are expected, not {cookies:?}");
    };
    let own = own.split(';').next().unwrap();
    assert!(twin.contains("SameSite=None; Secure"));
    for _ in 0..20 {
        connection
            .send(&format!(
                "GET / HTTP/1.1\r\nHost: h\r\nCookie: {own}\r\n\r\n"
            ))
            .await;
        assert_eq!(connection.answer().await.text(), first.text());
    }
    // A sticky client leaves a group whose weight drops to zero.
    let other = if first.text() == "blue" {
        "green"
    } else {
        "blue"
    };
    let revision = lb.change(|table| {
        let default = table.listeners[0].rules.last_mut().unwrap();
        for choice in &mut default.forward {
            let is_other = (choice.target_group_arn == "green") == (other == "green");
            choice.weight = u32::from(is_other);
        }
    });
    lb.until(|report| report.table_revision == revision).await;
    connection
        .send(&format!(
            "GET / HTTP/1.1\r\nHost: h\r\nCookie: {own}\r\n\r\n"
        ))
        .await;
    assert_eq!(connection.answer().await.text(), other);
}

#[tokio::test]
async fn a_client_stays_with_its_target_until_that_one_drains() {
    let (a, b) = (Backend::text("a").await, Backend::text("b").await);
    let targets = [target("a", a.address), target("b", b.address)];
    let mut lb = Lb::start(&targets).await;
    let revision = lb.change(|table| {
        table.target_groups[0].stickiness = Some(lb::Stickiness {
            seconds: 60,
            application_cookie: String::new(),
        });
    });
    lb.until(|report| report.table_revision == revision).await;
    let mut connection = lb.connect().await;
    let first = connection.get("/").await;
    let cookie = first.header("set-cookie").unwrap();
    let cookie = cookie.split(';').next().unwrap().to_owned();
    assert!(cookie.starts_with("AWSALB="), "{cookie}");
    for _ in 0..8 {
        connection
            .send(&format!(
                "GET / HTTP/1.1\r\nHost: h\r\nCookie: x=y; {cookie}\r\n\r\n"
            ))
            .await;
        assert_eq!(connection.answer().await.text(), first.text());
    }
    let leaving = usize::from(first.text() == "b");
    let revision = lb.change(|table| {
        let target = &mut table.target_groups[0].targets[leaving];
        *target = draining(target, Duration::from_secs(30));
    });
    lb.until(|report| report.table_revision == revision).await;
    connection
        .send(&format!(
            "GET / HTTP/1.1\r\nHost: h\r\nCookie: {cookie}\r\n\r\n"
        ))
        .await;
    let next = connection.answer().await;
    assert_ne!(next.text(), first.text());
    assert!(!next.header("set-cookie").unwrap().starts_with(&cookie));
}

#[tokio::test]
async fn a_sticky_client_stays_with_its_target_while_a_canary_splits_the_rule() {
    let (old, new) = (Backend::text("old").await, Backend::text("new").await);
    let mut lb = Lb::start(&[target("o", old.address)]).await;
    let revision = lb.change(|table| {
        let green = group("green", &[target("n", new.address)]);
        table.target_groups.push(green);
        for target_group in &mut table.target_groups {
            target_group.stickiness = Some(lb::Stickiness {
                seconds: 60,
                application_cookie: String::new(),
            });
        }
    });
    lb.until(|report| report.table_revision == revision).await;
    let mut connection = lb.connect().await;
    let first = connection.get("/").await;
    let cookie = first.header("set-cookie").unwrap();
    let cookie = cookie.split(';').next().unwrap();
    let sticky = format!("GET / HTTP/1.1\r\nHost: h\r\nCookie: {cookie}\r\n\r\n");
    for (weight, expected) in [(1, "old"), (0, "new")] {
        let revision = lb.change(|table| {
            table.listeners[0].rules = vec![rule(&[], &[], &[("web", weight), ("green", 99)])];
        });
        lb.until(|report| report.table_revision == revision).await;
        for _ in 0..20 {
            connection.send(&sticky).await;
            assert_eq!(connection.answer().await.text(), expected);
        }
    }
}

#[tokio::test]
async fn a_session_of_the_application_stays_with_its_target() {
    let session = |name: &'static str| {
        Backend::http(move |request| async move {
            let mut answer = text(name.to_owned());
            if request.uri().path() == "/login" {
                let cookie = http::HeaderValue::from_static("session=1; Path=/");
                answer.headers_mut().append("set-cookie", cookie);
            }
            answer
        })
    };
    let (a, b) = (session("a").await, session("b").await);
    let mut lb = Lb::start(&[target("a", a.address), target("b", b.address)]).await;
    let revision = lb.change(|table| {
        table.target_groups[0].stickiness = Some(lb::Stickiness {
            seconds: 60,
            application_cookie: "session".to_owned(),
        });
    });
    lb.until(|report| report.table_revision == revision).await;
    let mut connection = lb.connect().await;
    assert_eq!(connection.get("/").await.header("set-cookie"), None);
    let login = connection.get("/login").await;
    let cookies = login
        .headers
        .iter()
        .filter(|(name, _)| name == "set-cookie");
    let pairs: Vec<_> = cookies
        .filter_map(|(_, value)| value.split(';').next())
        .collect();
    assert_eq!(pairs.len(), 2, "{pairs:?}");
    let (both, alone) = (pairs.join("; "), pairs[1]);
    let mut ask = async |cookies: &str| {
        connection
            .send(&format!(
                "GET / HTTP/1.1\r\nHost: h\r\nCookie: {cookies}\r\n\r\n"
            ))
            .await;
        connection.answer().await.text().to_owned()
    };
    for _ in 0..8 {
        assert_eq!(ask(&both).await, login.text());
    }
    let mut seen = BTreeSet::new();
    for _ in 0..4 {
        seen.insert(ask(alone).await);
    }
    assert_eq!(
        seen.len(),
        2,
        "without the application's cookie the session is over"
    );
}

#[tokio::test]
async fn a_target_that_fails_one_request_after_the_other_gets_none_for_a_while() {
    let good = Backend::text("good").await;
    // It reads a request and hangs up.
    let bad = Backend::raw(|mut stream, _| async move {
        request(&mut stream).await;
    })
    .await;
    let lb = Lb::start(&[target("bad", bad.address), target("good", good.address)]).await;
    let mut failures = 0;
    for _ in 0..40 {
        // A POST may already have been processed, so it is not retried.
        let answer = lb.connect().await.post("/", "body").await;
        failures += usize::from(answer.status == 502);
    }
    assert_eq!(failures, 5);
}
