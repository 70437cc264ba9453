//! `--image [CONTAINER=]IMAGE`: fills in a template's missing images, or replaces images in a copied revision.

use roadstead_base::error::Error;
use roadstead_client::proto::ecs::ContainerDefinition;

/// Sets container images from `[CONTAINER=]IMAGE` arguments.
///
/// # Errors
/// Fails if the container does not exist, or if none is named and there are several.
pub(in crate::command) fn set(
    containers: &mut [ContainerDefinition],
    images: &[String],
) -> Result<(), Error> {
    for text in images {
        let (container, image) = match text.split_once('=') {
            Some((name, image)) => (named(containers, name)?, image),
            None => (only(containers)?, text.as_str()),
        };
        container.image = Some(image.to_owned());
    }
    Ok(())
}

/// Checks that every container has an image.
///
/// # Errors
/// Fails with the `--image` flags that are needed.
pub(super) fn check(containers: &[ContainerDefinition]) -> Result<(), Error> {
    let open = containers
        .iter()
        .filter(|container| container.image.is_none());
    let missing: Vec<_> = open
        .map(|container| {
            format!(
                "--image {}=IMAGE",
                container.name.as_deref().unwrap_or("NAME")
            )
        })
        .collect();
    if missing.is_empty() {
        return Ok(());
    }
    Err(Error::InvalidInput(format!(
        "some containers have no image; set them with {}",
        missing.join(" ")
    )))
}

fn named<'a>(
    containers: &'a mut [ContainerDefinition],
    name: &str,
) -> Result<&'a mut ContainerDefinition, Error> {
    let names = names(containers);
    containers
        .iter_mut()
        .find(|container| container.name.as_deref() == Some(name))
        .ok_or_else(|| {
            Error::InvalidInput(format!(
                "container {name} not found; the containers are: {names}"
            ))
        })
}

fn only(containers: &mut [ContainerDefinition]) -> Result<&mut ContainerDefinition, Error> {
    let names = names(containers);
    match containers {
        [only] => Ok(only),
        _ => Err(Error::InvalidInput(format!(
            "the task definition has several containers; use --image CONTAINER=IMAGE for one of {names}"
        ))),
    }
}

fn names(containers: &[ContainerDefinition]) -> String {
    let names = containers
        .iter()
        .map(|container| container.name.as_deref().unwrap_or("-"));
    names.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn containers(names: &[&str]) -> Vec<ContainerDefinition> {
        let containers = names.iter().map(|&name| ContainerDefinition {
            name: Some(name.into()),
            ..ContainerDefinition::default()
        });
        containers.collect()
    }

    #[test]
    fn an_image_alone_goes_to_the_only_container() {
        let mut containers = containers(&["app"]);
        set(&mut containers, &["shop/web:v2".into()]).unwrap();
        assert_eq!(containers[0].image.as_deref(), Some("shop/web:v2"));
        check(&containers).unwrap();
    }

    #[test]
    fn a_named_container_takes_its_image_and_the_others_keep_theirs() {
        let mut containers = containers(&["app", "log"]);
        set(&mut containers, &["log=fluent:v2".into()]).unwrap();
        assert_eq!(containers[1].image.as_deref(), Some("fluent:v2"));
        let error = check(&containers).unwrap_err().to_string();
        assert!(
            error.ends_with("set them with --image app=IMAGE"),
            "{error}"
        );
    }

    #[test]
    fn an_image_that_fits_no_container_is_refused_with_the_names() {
        let error = set(&mut containers(&["app", "log"]), &["web:v2".into()]).unwrap_err();
        assert!(
            error.to_string().ends_with("for one of app, log"),
            "{error}"
        );
        let error = set(&mut containers(&["app"]), &["web=web:v2".into()]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "container web not found; the containers are: app"
        );
    }
}
