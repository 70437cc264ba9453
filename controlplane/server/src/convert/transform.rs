//! The host and URL rewrites of a listener rule.

use roadstead_core::Rejection;
use roadstead_core::state::load_balancer::{Transform, TransformKind};
use roadstead_proto::elb::{RewriteConfig, RewriteList, RuleTransform};

const HOST: &str = "host-header-rewrite";
const URL: &str = "url-rewrite";

pub(super) fn to_proto(transform: &Transform) -> RuleTransform {
    let config = Some(RewriteList {
        rewrites: vec![RewriteConfig {
            regex: Some(transform.regex.clone()),
            replace: Some(transform.replace.clone()),
        }],
    });
    let (name, host_header_rewrite_config, url_rewrite_config) = match transform.kind {
        TransformKind::HostHeader => (HOST, config, None),
        TransformKind::Url => (URL, None, config),
    };
    RuleTransform {
        r#type: Some(name.to_owned()),
        host_header_rewrite_config,
        url_rewrite_config,
    }
}

pub(crate) fn from_proto(requested: &[RuleTransform]) -> Result<Vec<Transform>, Rejection> {
    let mut transforms: Vec<Transform> = Vec::new();
    for transform in requested {
        let name = transform.r#type();
        let (kind, config) = match (
            name,
            &transform.host_header_rewrite_config,
            &transform.url_rewrite_config,
        ) {
            (HOST, Some(config), None) => (TransformKind::HostHeader, config),
            (URL, None, Some(config)) => (TransformKind::Url, config),
            _ => {
                return Err(Rejection::validation(format!(
                    "a transform must be {HOST} with HostHeaderRewriteConfig, or {URL} with UrlRewriteConfig"
                )));
            }
        };
        let transform = match config.rewrites.as_slice() {
            [rewrite] if transforms.iter().all(|earlier| earlier.kind != kind) => Transform {
                kind,
                regex: rewrite.regex().to_owned(),
                replace: rewrite.replace().to_owned(),
            },
            _ => {
                return Err(Rejection::validation(format!(
                    "a rule can have one {name} transform, with one rewrite"
                )));
            }
        };
        transform.check()?;
        transforms.push(transform);
    }
    Ok(transforms)
}
