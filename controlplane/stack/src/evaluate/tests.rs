use std::collections::BTreeMap;

use roadstead_core::state::settings::Settings;
use serde_json::{Value, json};

use crate::definition::{self, Definition, Place};
use crate::graph::Graph;
use crate::template::Template;
use crate::value::{Invalid, UNKNOWN};

const SECTIONS: &str = "
Parameters:
  Names: {Type: CommaDelimitedList, Default: 'a, b'}
  Size: {Type: Number, Default: 2, MinValue: 1}
Mappings: {Sizes: {eu-west-1: {small: 1.10}}}
Conditions:
  Big: !Equals [!Ref Size, '2']
  Never: !And [!Condition Big, !Not [!Condition Big]]
  Loop: !Not [Condition: Loop]
Resources:
  Other: {Type: AWS::EC2::VPC}
  Absent: {Type: AWS::EC2::VPC, Condition: Never}
";

fn graph(text: &str) -> Result<Graph, Invalid> {
    let parameters =
        definition::parameters(&Template::parse(text)?, &BTreeMap::new(), &BTreeMap::new())?;
    let zones = vec!["a".to_owned(), "b".to_owned()];
    let definition = Definition {
        template: text.to_owned(),
        parameters,
        zones,
        ..Definition::default()
    };
    Graph::new(
        definition,
        Place {
            region: "eu-west-1".to_owned(),
            ..Place::default()
        },
    )
}

fn with_value(expression: &str) -> String {
    format!(
        "{SECTIONS}  Tested:\n    Type: AWS::SSM::Parameter\n    Properties:\n      Value: {expression}\n"
    )
}

fn evaluate(expression: &str) -> Result<Value, Invalid> {
    Ok(graph(&with_value(expression))?
        .node("Tested")
        .unwrap()
        .preview["Value"]
        .clone())
}

#[test]
fn functions_have_their_documented_results() {
    for (expression, expected) in [
        ("!Ref Names", json!(["a", "b"])),
        (
            "!Join ['-', [x, !Ref Size, !Ref 'AWS::NoValue', 3]]",
            json!("x-2-3"),
        ),
        ("!Select [1, !Split [':', 'a:b']]", json!("b")),
        ("!Select [1, [!Ref 'AWS::NoValue', b]]", json!("b")),
        ("!Select [0, !GetAZs '']", json!("a")),
        (
            "!FindInMap [Sizes, !Ref 'AWS::Region', small]",
            json!("1.10"),
        ),
        ("!If [Big, yes, !Ref Absent]", json!("yes")),
        ("!If [Never, 1, !Ref 'AWS::NoValue']", Value::Null),
        (
            "!Sub ['${AWS::Region} ${!Size} ${X} ${', {X: !Ref Size}]",
            json!("eu-west-1 ${Size} 2 ${"),
        ),
        ("{a: 1, a: 2}", json!({"a": 2})),
        ("!FindInMap [Sizes, a, b, {DefaultValue: c}]", json!("c")),
        ("!Length {Ref: Names}", json!(2)),
        ("!ToJsonString {a: !Ref Names}", json!(r#"{"a":["a","b"]}"#)),
        ("!Base64 hi", json!("aGk=")),
        (
            "!Cidr [10.0.0.0/16, 2, 8]",
            json!(["10.0.0.0/24", "10.0.1.0/24"]),
        ),
        ("!Cidr ['2001:db8::/56', 1, 64]", json!(["2001:db8::/64"])),
        (
            "!Select [5, !Split [',', !GetAtt Other.CidrBlock]]",
            json!(UNKNOWN),
        ),
    ] {
        assert_eq!(evaluate(expression), Ok(expected), "{expression}");
    }
}

#[test]
fn errors_name_their_cause() {
    for (expression, expected) in [
        ("!Ref Missing", "Unresolved resource dependencies [Missing]"),
        ("!Ref Absent", "its condition is false"),
        (
            "!Ref Tested",
            "Circular dependency between resources: [Tested]",
        ),
        ("!If [Loop, 1, 2]", "the condition Loop depends on itself"),
        ("!Select [2, [a]]", "cannot select index 2"),
        ("!Join [a]", "Fn::Join has the wrong number"),
        ("!Sub '${Names}'", "Names of Fn::Sub is not a string"),
        ("!Cidr [10.0.0.0/24, 2, 8]", "a size that fits"),
        ("!Transform {Name: a}", "Fn::Transform is not supported"),
        (
            "!GetStackOutput {StackName: a}",
            "takes StackName, OutputName",
        ),
        (
            "!GetStackOutput {StackName: a, OutputName: B}",
            "--export eu-west-1/a/B=VALUE",
        ),
        (
            "!GetStackOutput {StackName: a, OutputName: B, RoleArn: 'arn:aws:iam::1:role/c'}",
            "--export 1/eu-west-1/a/B=VALUE",
        ),
        (
            "!GetStackOutput {StackName: !Ref Other, OutputName: B}",
            "cannot depend on a resource",
        ),
        ("!Rain::Embed x", "the tag !Rain::Embed is not supported"),
    ] {
        let error = evaluate(expression).unwrap_err().0;
        assert!(error.contains(expected), "{expression}: {error}");
    }
}

#[test]
fn a_misspelt_type_is_unknown_and_a_type_of_another_service_is_not() {
    let with_type = |name: &str| graph(&format!("Resources: {{Web: {{Type: '{name}'}}}}"));

    for name in ["AWS::ECS::Servce", "AWS::ECS:Service", "AWS::ecs::service"] {
        let error = with_type(name).unwrap_err().0;
        assert!(
            error.ends_with(&format!(
                "unknown type {name}. Did you mean AWS::ECS::Service?"
            )),
            "{error}"
        );
    }
    for name in [
        "AWS::EKS::Cluster",
        "AWS::EC2::Instance",
        "Custom::LogRetention2",
    ] {
        assert!(with_type(name).unwrap().to_bind.contains_key("Web"));
    }
}

#[test]
fn a_file_as_windows_saves_it_is_the_same_template() {
    let text = with_value("!Ref Size");
    assert_eq!(
        Template::parse(&format!("\u{feff}{}", text.replace('\n', "\r\n"))),
        Template::parse(&text)
    );
}

#[test]
fn expansion_and_nesting_are_limited() {
    let repeated = (0..12).fold("x".to_owned(), |inner, _| {
        format!("!Sub ['{}', {{X: {inner}}}]", "${X}".repeat(10))
    });
    assert!(
        evaluate(&repeated)
            .unwrap_err()
            .0
            .contains("more than 16 MiB")
    );

    let (separator, parts) = ("x".repeat(100_000), ",".repeat(100_000));
    assert!(
        evaluate(&format!("!Join [{separator}, !Split [',', '{parts}']]"))
            .unwrap_err()
            .0
            .contains("more than 16 MiB")
    );

    let chain = String::from_iter(
        (0..5000).map(|index| format!("  C{index}: !Not [!Condition C{}]\n", index + 1)),
    );
    let error = graph(&format!(
        "Conditions:\n{chain}Resources: {{A: {{Type: T, Condition: C0}}}}"
    ))
    .unwrap_err();
    assert!(error.0.contains("more than 100 levels"), "{error}");

    let resources = String::from_iter((0..501).map(|index| format!("  R{index}: {{Type: T}}\n")));
    assert!(
        graph(&format!("Resources:\n{resources}"))
            .unwrap_err()
            .0
            .contains("limited to 500")
    );
}

#[test]
fn a_constraint_is_checked_without_quoting_the_value() {
    let template = Template::parse("Parameters: {Key: {Type: String, NoEcho: true, AllowedPattern: '[a-z]+'}}\nResources: {A: {Type: T}}").unwrap();
    let given = |value: &str| BTreeMap::from([("Key".to_owned(), Some(value.to_owned()))]);

    assert!(definition::parameters(&template, &given("abc"), &BTreeMap::new()).is_ok());
    let error = definition::parameters(&template, &given("abc1"), &BTreeMap::new()).unwrap_err();
    assert_eq!(error.0, "Parameter 'Key' is invalid: it must match [a-z]+");
}

#[test]
fn no_echo_accepts_the_booleans_of_yaml_1_1() {
    for (word, is_hidden) in [("yes", true), ("On", true), ("no", false)] {
        assert_eq!(definition::is_hidden(&json!({"NoEcho": word})), is_hidden);
    }
}

#[test]
fn fuzz_template() {
    let seeds = [
        with_value("!Sub ['${Other.CidrBlock} ${X}', {X: !Join ['', !Cidr [10.0.0.0/16, 2, 8]]}]"),
        with_value("!If [Big, !Select [0, !Split [',', a]], !FindInMap [Sizes, a, b]]\nOutputs: {A: {Value: !ImportValue x, Export: {Name: a}}}"),
        r#"{"Rules": {"A": {"Assertions": [{"Assert": {"Fn::Contains": [["a"], "a"]}}]}}, "Resources": {"Q": {"Type": "AWS::SQS::Queue"},
            "T": {"Type": "AWS::ECS::TaskDefinition", "DependsOn": ["Q"], "Properties": {"TaskRoleArn": {"Fn::GetAtt": ["R", "Arn"]}}},
            "R": {"Type": "AWS::IAM::Role", "DeletionPolicy": "Retain", "Properties": {"Policies": [{"Ref": "Q"}]}}}}"#
            .to_owned(),
    ];
    roadstead_fuzz::run_text(&seeds.each_ref().map(String::as_str), |text| {
        if let Ok(graph) = graph(text) {
            drop(crate::review::check(&graph, None, &Settings::default()));
        }
    });
}

#[test]
fn a_reference_to_a_resource_that_sam_generates_names_the_next_step() {
    let template = "
Transform: AWS::Serverless-2016-10-31
Resources: {Hello: {Type: 'AWS::Serverless::Function'}}
Outputs: {Api: {Value: !Ref ServerlessRestApi}}";
    let error = graph(template).unwrap_err().0;
    assert!(error.contains("--template-stage Processed"), "{error}");
}
