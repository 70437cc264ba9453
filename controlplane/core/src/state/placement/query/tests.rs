use super::*;
use crate::Timestamp;
use crate::scheduler::tests::instance;

fn chooses(text: &str) -> Result<bool, QueryError> {
    let mut host = instance("i-abcd", "us-east-1a", 1, 1);
    for (name, value) in [
        ("ecs.instance-type", "g2.large"),
        ("cores", "16"),
        ("room", "first floor"),
    ] {
        host.attributes.insert(name.to_owned(), value.to_owned());
    }
    host.agent_version = "1.12.0".to_owned();
    // 2018-06-18T22:28:28.5Z
    host.registered_at = Timestamp(1_529_360_908_500);
    let query = Query::try_from(text.to_owned())?;
    Ok(query.matches_with(&host, &|| vec!["service:production", "database"]))
}

#[test]
fn every_subject_and_operator_chooses_as_in_ecs() {
    for (text, expected) in [
        ("attribute:ecs.instance-type == g2.large", true),
        ("attribute:ecs.instance-type equals g2", false),
        (
            "attribute:ecs.availability-zone in [us-east-1a, us-east-1b]",
            true,
        ),
        (
            "attribute:ecs.availability-zone not_in (us-east-1a,us-east-1b)",
            false,
        ),
        (
            "attribute:ecs.instance-type =~ g2.* and attribute:ecs.availability-zone != us-east-1d",
            true,
        ),
        ("attribute:ecs.instance-type matches g2", false),
        (
            "(attribute:ecs.instance-type =~ (t|g)[0-9]{1,2}\\..*)",
            true,
        ),
        ("attribute:ecs.instance-type !~ t2.*", true),
        ("attribute:stack != prod", false),
        ("not(attribute:stack == prod)", true),
        ("attribute:stack !exists&&attribute:cores exists", true),
        ("attribute:cores>8&&attribute:cores<=16", true),
        ("attribute:cores less_than 16", false),
        ("attribute:room > 8", false),
        ("attribute:room == 'first floor'", true),
        ("task:group == service:production", true),
        ("not(task:group == database)", false),
        ("task:group != database", false),
        ("task:group !in [cache]", true),
        ("runningTasksCount == 2", true),
        ("agentVersion greater_than_equal 1.9.5", true),
        ("agentConnected == false", false),
        ("ec2InstanceId in ['i-abcd', \"i-wxyx\"]", true),
        (
            "registeredAt >= 2018-06-18 AND registeredAt < 2018-06-19",
            true,
        ),
        ("registeredAt == 2018-06-19T00:28:28+02:00", true),
        ("registeredAt == 2018-06-18T21:28:28-01:00", true),
        ("registeredAt > 2018-06-18T22:28:28Z", false),
        (
            "attribute:cores exists or attribute:a exists and attribute:b exists",
            true,
        ),
        (
            "(attribute:cores exists || attribute:a exists) and attribute:b exists",
            false,
        ),
    ] {
        assert_eq!(chooses(text), Ok(expected), "{text}");
    }
}

#[test]
fn a_syntax_error_names_the_expected_token() {
    for (text, message) in [
        ("", "task:group, found the end"),
        ("zone == a", "task:group, found 'zone'"),
        ("attribute:a = b", "or =~, found '='"),
        ("attribute:a ==", "a value, found the end"),
        ("attribute:a == b c", "the end, found 'c'"),
        ("attribute:a in [b", "the end of the list"),
        ("attribute:a == 'b", "a closing quote"),
        ("(attribute:a exists", "')'"),
        ("attribute:a =~ 'a)|(b'", "not a valid regular expression"),
        (
            "attribute:a =~ (a{999}){999}",
            "not a valid regular expression",
        ),
        ("registeredAt > yesterday", "a date"),
        ("runningTasksCount > many", "a whole number"),
        (&"(".repeat(2000), "32 levels"),
        (&"a".repeat(2001), "2000 characters"),
    ] {
        let error = chooses(text).unwrap_err().to_string();
        assert!(error.contains(message), "{text}: {error}");
    }
}

proptest::proptest! {
    #[test]
    fn no_text_makes_the_parser_panic(
        text in r"[(!]{0,2}(attribute:a|registeredAt|agentVersion) ?(==|=~|in|>) ?(2018-06-18T|00:|[é'()\[\],&| +.0-]){0,12}",
    ) {
        drop(chooses(&text));
    }
}
