//! The resources of CloudFormation's requests, and of the bucket that stages its templates.

use roadstead_stack::lookup;

use super::Subject;

/// Uses the client's region, as the evaluation of policies does. Otherwise a stack's ID would evade a denial from another region.
fn arn(subject: &Subject<'_>, name: &str) -> Vec<String> {
    let resource = match lookup::stack(subject.state, name) {
        Ok(Some(stack)) => format!("stack/{}/{}", stack.name, stack.uuid),
        _ => format!("stack/{name}/*"),
    };
    Vec::from_iter((!name.is_empty()).then(|| subject.state.arns().of("cloudformation", &resource)))
}

pub(crate) fn stack(subject: &Subject<'_>) -> Vec<String> {
    arn(
        subject,
        subject.members.text(&["StackName"]).unwrap_or_default(),
    )
}

pub(crate) fn of_change_set(subject: &Subject<'_>) -> Vec<String> {
    let [stack, change_set] = ["StackName", "ChangeSetName"]
        .map(|field| subject.members.text(&[field]).unwrap_or_default());
    arn(subject, lookup::resolve(stack, change_set).0)
}

pub(crate) fn staged(subject: &Subject<'_>) -> Vec<String> {
    let parts = ["Bucket", "Key"]
        .into_iter()
        .filter_map(|field| subject.members.text(&[field]));
    vec![format!("arn:aws:s3:::{}", Vec::from_iter(parts).join("/"))]
}
