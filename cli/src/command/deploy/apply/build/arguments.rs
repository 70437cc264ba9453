//! Makes the layer cache of buildah and podman depend on build arguments.
//!
//! Their cache matches `ENV VERSION=$VERSION` by its text, so it returns the layer of an earlier value. A label with a hash of the values
//! before each `ARG` invalidates the layers after it, and only those.

use ring::digest::{SHA256, digest};

/// Returns the Dockerfile with these labels, or `None` if it needs none. `flags` are the builder's.
pub(super) fn with_cache_keys(dockerfile: &str, flags: &[String]) -> Option<String> {
    let arguments = Vec::from_iter(
        flags
            .iter()
            .filter_map(|flag| flag.strip_prefix("--build-arg=")?.split_once('=')),
    );
    let (mut globals, mut in_stage, mut output) = (String::new(), false, String::new());
    for instruction in instructions(dockerfile) {
        let keyword = instruction
            .split_whitespace()
            .next()
            .unwrap_or_default()
            .to_uppercase();
        in_stage |= keyword == "FROM";
        if keyword == "ARG" && !in_stage {
            globals += &instruction;
        } else if keyword == "ARG" {
            // An `ARG` without a value inherits one from above the first stage, which may use other arguments.
            let inherits = names(&instruction)
                .skip(1)
                .any(|name| names(&globals).any(|global| global == name));
            let inherited = if inherits { globals.as_str() } else { "" };
            let values = Vec::from_iter(arguments.iter().filter(|(name, _)| {
                names(&instruction)
                    .chain(names(inherited))
                    .any(|used| used == *name)
            }));
            if inherits || !values.is_empty() {
                let hash = digest(&SHA256, format!("{inherited}{values:?}").as_bytes());
                let key = u64::from_be_bytes(*hash.as_ref().first_chunk()?);
                output += &format!("LABEL roadstead.build-arguments={key:016x}\n");
            }
        }
        output += &instruction;
    }
    (output != dockerfile).then_some(output)
}

fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_alphanumeric() && !"_-.".contains(character))
        .filter(|name| !name.is_empty())
}

/// Splits a Dockerfile into instructions, each with its continuation lines and its here-document.
pub(super) fn instructions(dockerfile: &str) -> Vec<String> {
    let (mut all, mut continues, mut terminator) = (Vec::<String>::new(), false, None);
    for line in dockerfile.split_inclusive('\n') {
        match all.last_mut().filter(|_| continues || terminator.is_some()) {
            Some(last) => last.push_str(line),
            None => all.push(line.to_owned()),
        }
        let text = line.trim();
        if terminator.is_some() {
            terminator.take_if(|end| *end == text);
        } else if !text.is_empty() && !text.starts_with('#') {
            let word = text
                .split_once("<<")
                .and_then(|(_, rest)| names(rest.trim_start_matches('-')).next());
            terminator = word.filter(|word| dockerfile.lines().any(|line| line.trim() == *word));
            continues = text.ends_with('\\') && terminator.is_none();
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewrite(dockerfile: &str, argument: &str) -> Option<String> {
        with_cache_keys(dockerfile, &[format!("--build-arg={argument}")])
    }

    #[test]
    fn an_argument_invalidates_only_the_layers_after_it() {
        let dockerfile =
            "FROM base\r\nARG OTHER\r\nRUN install\r\narg A \\\r\n VERSION\r\nENV VERSION=$VERSION";
        let [one, two] =
            ["VERSION=1", "VERSION=2"].map(|argument| rewrite(dockerfile, argument).unwrap());
        assert_ne!(one, two);
        assert!(one.lines().take(3).eq(dockerfile.lines().take(3)), "{one}");
        assert_eq!(rewrite(dockerfile, "UNUSED=1"), None);
    }

    #[test]
    fn a_value_from_above_the_stage_counts() {
        let dockerfile = "ARG MAJOR\nARG VERSION=$MAJOR.0\nFROM base\nARG VERSION\n";
        assert_ne!(
            rewrite(dockerfile, "MAJOR=1"),
            rewrite(dockerfile, "MAJOR=2")
        );
    }

    #[test]
    fn the_text_of_a_command_stays_as_it_is() {
        assert_eq!(
            rewrite(
                "FROM base\nRUN echo \\\n# comment\nARG A\nCOPY <<-'END' /file\nARG A\nEND\n",
                "A=1"
            ),
            None
        );
    }
}
