//! Web ACLs.

use roadstead_proto::lb::{self, statement::Kind};

use crate::harness::{Lb, get};

fn block(kind: Kind) -> lb::WebAclRule {
    lb::WebAclRule {
        statement: Some(lb::Statement { kind: Some(kind) }),
        block_status: 403,
        ..Default::default()
    }
}

async fn enforce(lb: &mut Lb, rule: lb::WebAclRule) {
    lb.apply(|table| table.listeners[0].web_acl = Some(lb::WebAcl { rules: vec![rule] }))
        .await;
}

#[tokio::test]
async fn an_ip_set_matches_the_connection_and_not_a_forwarded_address() {
    let mut lb = Lb::start(&[]).await;
    lb.answer_itself().await;
    for (ranges, status) in [
        (&["10.0.0.0/8", "127.0.0.2/32", "::/0"][..], 200),
        (&["192.0.2.0/24", "127.0.0.0/32", "126.0.0.0/7"], 403),
        (&[], 200),
    ] {
        let ranges = ranges.iter().map(ToString::to_string).collect();
        lb.apply(|table| table.ip_sets = [("set".to_owned(), lb::IpSet { ranges })].into())
            .await;
        enforce(&mut lb, block(Kind::IpSet("set".to_owned()))).await;
        assert_eq!(
            lb.get_with("/", &["host: a", "x-forwarded-for: 10.0.0.1"])
                .await
                .status,
            status
        );
    }
}

#[tokio::test]
async fn a_rate_rule_counts_only_its_scope_and_keeps_counting_in_a_new_table() {
    let mut lb = Lb::start(&[]).await;
    lb.answer_itself().await;
    let login = Kind::Text(lb::TextMatch {
        subject: ":path".to_owned(),
        position: "STARTS_WITH".to_owned(),
        text: b"/login".to_vec(),
        transformations: ["URL_DECODE", "LOWERCASE", "NORMALIZE_PATH"]
            .map(str::to_owned)
            .into(),
    });
    let rule = lb::WebAclRule {
        rate_limit: 2,
        window_seconds: 600,
        block_status: 429,
        ..block(login)
    };
    for (path, status) in [
        ("/", 200),
        ("/login", 200),
        ("/x/../%4Cogin", 200),
        ("/login", 429),
        ("/", 200),
    ] {
        enforce(&mut lb, rule.clone()).await;
        assert_eq!(get(lb.address, path).await.status, status, "{path}");
    }
}
