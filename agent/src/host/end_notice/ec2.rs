//! Reads EC2's notices from the instance metadata service: spot interruption, Auto Scaling termination and rebalance recommendation.

use std::io;

use roadstead_aws::Metadata;
use serde::Deserialize;

const SPOT: &str = "meta-data/spot/instance-action";
const LIFECYCLE: &str = "meta-data/autoscaling/target-lifecycle-state";
const REBALANCE: &str = "meta-data/events/recommendations/rebalance";

#[derive(Deserialize)]
struct InstanceAction {
    /// `terminate`, `stop` or `hibernate`.
    action: String,
    time: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Recommendation {
    notice_time: String,
}

pub(super) async fn termination(metadata: Metadata) -> io::Result<Option<String>> {
    if let Some(text) = metadata.get(SPOT).await.map_err(io::Error::other)? {
        let InstanceAction { action, time } = serde_json::from_str(&text)?;
        return Ok(Some(format!(
            "EC2 will {action:.20} this spot instance at {time:.40}"
        )));
    }
    let lifecycle = metadata.get(LIFECYCLE).await.map_err(io::Error::other)?;
    let is_terminating = lifecycle.is_some_and(|state| state.trim() == "Terminated");
    Ok(is_terminating.then(|| "EC2 Auto Scaling is terminating this instance".to_owned()))
}

pub(super) async fn rebalance(metadata: Metadata) -> io::Result<Option<String>> {
    let Some(text) = metadata.get(REBALANCE).await.map_err(io::Error::other)? else {
        return Ok(None);
    };
    let Recommendation { notice_time } = serde_json::from_str(&text)?;
    Ok(Some(format!(
        "EC2 recommended rebalancing this spot instance at {notice_time:.40}"
    )))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// Queries a metadata service on loopback that has one item, and requires its token.
    async fn query(
        path: &'static str,
        status: u16,
        body: &'static str,
    ) -> io::Result<Option<String>> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let metadata = Metadata(listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") {
                    head.push(stream.read_u8().await.unwrap().into());
                }
                let (status, body) = if head.starts_with("PUT /latest/api/token ") {
                    (200, "t0ken")
                } else if !head.contains("x-aws-ec2-metadata-token: t0ken") {
                    (401, "")
                } else if head.starts_with(&format!("GET /latest/{path} ")) {
                    (status, body)
                } else {
                    (404, "")
                };
                let response = format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}");
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        Ok(termination(metadata).await?.or(rebalance(metadata).await?))
    }

    #[tokio::test]
    async fn each_kind_of_notice_is_reported() {
        for (path, body, expected) in [
            (
                SPOT,
                r#"{"action": "stop", "time": "2026-09-18T08:22:00Z"}"#,
                "EC2 will stop this spot instance at 2026-09-18T08:22:00Z",
            ),
            (
                LIFECYCLE,
                "Terminated",
                "EC2 Auto Scaling is terminating this instance",
            ),
            (
                REBALANCE,
                r#"{"noticeTime": "2026-09-18T08:22:00Z"}"#,
                "EC2 recommended rebalancing this spot instance at 2026-09-18T08:22:00Z",
            ),
        ] {
            assert_eq!(query(path, 200, body).await.unwrap().unwrap(), expected);
            assert!(query(path, 500, body).await.is_err());
        }
    }

    #[tokio::test]
    async fn other_responses_are_not_notices() {
        assert_eq!(query(LIFECYCLE, 200, "InService").await.unwrap(), None);
        assert_eq!(query(LIFECYCLE, 200, "Warmed:Stopped").await.unwrap(), None);
        assert!(query(SPOT, 200, "<html>").await.is_err());
        assert!(query(REBALANCE, 200, "<html>").await.is_err());
    }
}
