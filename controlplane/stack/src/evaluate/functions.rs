//! The intrinsic functions that need nothing but their arguments.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use ipnet::IpNet;
use serde_json::Value;

use crate::value::{Invalid, invalid, is_same, items, text};

const MAX_RANGES: usize = 256;
const SUPPORTED: &str = "Ref Fn::And Fn::Base64 Fn::Cidr Fn::Contains Fn::EachMemberEquals Fn::EachMemberIn Fn::Equals Fn::FindInMap \
    Fn::GetAtt Fn::If Fn::ImportValue Fn::Join Fn::Length Fn::Not Fn::Or Fn::Select Fn::Split Fn::Sub";

pub(super) fn apply(name: &str, argument: &Value) -> Result<Value, Invalid> {
    let contains = |list: &[Value], wanted| list.iter().any(|item| is_same(item, wanted));
    Ok(match (name, items(argument)) {
        ("Fn::Base64", [Value::String(source)]) => BASE64_STANDARD.encode(source).into(),
        ("Fn::Cidr", [range, count, bits]) => ranges(range, count, bits)?,
        ("Fn::Select", [index, Value::Array(options)]) => select(index, options)?.clone(),
        ("Fn::Split", [Value::String(separator), Value::String(source)])
            if !separator.is_empty() =>
        {
            source.split(separator.as_str()).collect()
        }
        ("Fn::Length", list) if argument.is_array() => list.len().into(),
        ("Fn::ToJsonString", _) => argument.to_string().into(),
        ("Fn::Equals", [left, right]) => is_same(left, right).into(),
        ("Fn::Contains", [Value::Array(list), wanted]) => contains(list, wanted).into(),
        ("Fn::EachMemberEquals", [Value::Array(list), wanted]) => {
            list.iter().all(|item| is_same(item, wanted)).into()
        }
        ("Fn::EachMemberIn", [Value::Array(list), Value::Array(allowed)]) => {
            let allowed = std::collections::BTreeSet::from_iter(allowed.iter().map(text));
            list.iter().all(|item| allowed.contains(&text(item))).into()
        }
        _ if SUPPORTED.split(' ').any(|known| known == name) => {
            return Err(invalid!("{name} has the wrong number or type of arguments"));
        }
        _ => return Err(invalid!("the function {name:.100} is not supported")),
    })
}

pub(super) fn join(separator: &Value, parts: &[Value]) -> Result<Value, Invalid> {
    let parts = parts.iter().map(text).collect::<Option<Vec<_>>>();
    let (separator, parts) = text(separator)
        .zip(parts)
        .ok_or_else(|| invalid!("Fn::Join can join only strings"))?;
    Ok(parts.join(&separator).into())
}

pub(super) fn select<'a>(index: &Value, options: &'a [Value]) -> Result<&'a Value, Invalid> {
    let index =
        number(index).ok_or_else(|| invalid!("the index of Fn::Select must be a number"))?;
    options.get(index).ok_or_else(|| {
        invalid!(
            "Fn::Select cannot select index {index} from {} items",
            options.len()
        )
    })
}

fn number(value: &Value) -> Option<usize> {
    text(value)?.parse().ok()
}

fn ranges(range: &Value, count: &Value, bits: &Value) -> Result<Value, Invalid> {
    let split = || {
        let range: IpNet = range.as_str()?.parse().ok()?;
        let count = number(count).filter(|count| (1..=MAX_RANGES).contains(count))?;
        let length = range
            .max_prefix_len()
            .checked_sub(number(bits)?.try_into().ok()?)?;
        let ranges = Vec::from_iter(
            range
                .trunc()
                .subnets(length)
                .ok()?
                .take(count)
                .map(|range| range.to_string()),
        );
        (ranges.len() == count).then_some(ranges)
    };
    let ranges = split().ok_or_else(|| {
        invalid!(
            "Fn::Cidr needs an address range, a count of 1 to {MAX_RANGES}, and a size that fits"
        )
    })?;
    Ok(ranges.into())
}
