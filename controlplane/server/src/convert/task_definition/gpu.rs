//! The `resourceRequirements` of a container or an override.

use roadstead_core::Rejection;
use roadstead_core::resources::MAX_GPUS;
use roadstead_proto::ecs::ResourceRequirement;

const GPU: &str = "GPU";

/// Returns the number of GPUs.
pub(crate) fn from_proto(requirements: &[ResourceRequirement]) -> Result<Option<u32>, Rejection> {
    if let Some(other) = requirements
        .iter()
        .find(|requirement| requirement.r#type() != GPU)
    {
        return Err(Rejection::client(format!(
            "resourceRequirements.type '{:.64}' is not supported; use GPU.",
            other.r#type()
        )));
    }
    match requirements {
        [] => Ok(None),
        [requirement] => match requirement.value().parse() {
            Ok(count @ 1..=MAX_GPUS) => Ok(Some(count)),
            Ok(_) | Err(_) => Err(Rejection::client(format!(
                "resourceRequirements.value '{:.64}' must be a whole number of GPUs from 1 to {MAX_GPUS}.",
                requirement.value()
            ))),
        },
        _ => Err(Rejection::client(
            "resourceRequirements may have only one entry of type GPU.",
        )),
    }
}

pub(crate) fn to_proto(gpus: Option<u32>) -> Vec<ResourceRequirement> {
    Vec::from_iter(gpus.map(|count| ResourceRequirement {
        value: Some(count.to_string()),
        r#type: Some(GPU.to_owned()),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_whole_number_of_gpus_is_accepted() {
        let entry = |kind: &str, value: &str| ResourceRequirement {
            value: Some(value.into()),
            r#type: Some(kind.into()),
        };
        for gpus in [None, Some(2)] {
            assert_eq!(from_proto(&to_proto(gpus)).unwrap(), gpus);
        }
        let error = |entries: &[ResourceRequirement]| from_proto(entries).unwrap_err().message;
        for value in ["", "0", "-1", "0.5", "257", "ALL"] {
            assert!(
                error(&[entry(GPU, value)]).contains("from 1 to 256"),
                "{value}"
            );
        }
        assert!(error(&[entry("InferenceAccelerator", "1")]).contains("use GPU"));
        assert!(error(&[entry(GPU, "1"), entry(GPU, "1")]).contains("only one"));
    }
}
