use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::get_current_timestamp as now;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use serde_json::json;

use super::*;

const ISSUER: &str = "issuer.invalid";
const URL: &str = "https://issuer.invalid/";

/// Returns a cache with the issuer's key, and a function that signs a token with an `alg` header and one replaced claim.
fn issuer() -> (Issuers, impl Fn(&str, &str, Value) -> String) {
    let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
    let key = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
    let key = EcdsaKeyPair::from_pkcs8(algorithm, key.as_ref(), &random).unwrap();
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let public = json!({"kty": "EC", "crv": "P-256", "kid": "1", "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y)});
    let keys = Arc::new(KeySet {
        keys: vec![json!({"kty": 7}), public],
    });
    let issuers = Issuers::default();
    issuers
        .kept
        .lock()
        .insert(ISSUER.into(), (Instant::now() + KEY_CACHE_TTL, keys));
    let sign = move |algorithm: &str, claim: &str, value: Value| {
        let mut claims = json!({"iss": URL, "sub": "repo:a", "exp": now() + 600});
        claims[claim] = value;
        let signed = [json!({"alg": algorithm, "kid": "1", "ver": 2}), claims]
            .map(|part| URL_SAFE_NO_PAD.encode(part.to_string()))
            .join(".");
        let signature = key.sign(&random, signed.as_bytes()).unwrap();
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    };
    (issuers, sign)
}

#[tokio::test]
async fn a_token_must_be_current_and_signed_by_its_issuer() {
    let ((issuers, sign), (_, sign_with_other_key)) = (issuer(), issuer());
    let token = sign("ES256", "aud", json!(["x"]));
    assert_eq!(claimed(&token).as_deref(), Some(URL));
    assert_eq!(
        issuers.verify(ISSUER, &token).await.unwrap().texts("aud"),
        ["x"]
    );
    for (token, expected) in [
        (sign("ES256", "exp", json!(now() - 120)), "Token expired"),
        (sign("ES256", "exp", json!("never")), "claim: exp"),
        (sign("ES256", "nbf", json!(now() + 600)), "in the future"),
        (sign("ES256", "nbf", json!("tomorrow")), "claim: nbf"),
        (
            sign("ES256", "iss", json!("https://other.invalid")),
            "another issuer",
        ),
        (sign("ES256", "iss", Value::Null), "claim: iss"),
        (
            sign_with_other_key("ES256", "aud", json!("x")),
            "has not signed",
        ),
        (sign("RS256", "aud", json!("x")), "has not signed"),
        (sign("HS256", "aud", json!("x")), "not supported"),
        (sign("none", "aud", json!("x")), "unknown variant"),
        ("a.b".to_owned(), "not a JSON Web Token"),
    ] {
        let error = issuers.verify(ISSUER, &token).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{expected}: {error}");
    }
}

#[test]
fn user_info_adds_claims_about_the_same_subject() {
    let parse = |value: Value| Claims::deserialize(value).unwrap();
    let mut claims = parse(json!({"sub": "1", "name": "signed", "email_verified": true}));
    assert!(claims.add_user_info(parse(json!({"sub": "2"}))).is_err());
    assert!(parse(json!({})).add_user_info(parse(json!({}))).is_err());
    claims
        .add_user_info(parse(
            json!({"sub": "1", "name": "other", "email": "a@b", "email_verified": false}),
        ))
        .unwrap();
    assert_eq!(
        [claims.texts("name"), claims.texts("email")],
        [["signed"], ["a@b"]]
    );
    assert!(claims.is_false("email_verified"));
}
