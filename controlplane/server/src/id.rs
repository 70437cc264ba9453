//! The only place where the control plane generates IDs.

use roadstead_core::id::{
    AccessKeyId, CertificateId, DeploymentId, JoinTokenId, ListenerId, RuleId, TaskId,
};

fn random() -> u128 {
    #[cfg(feature = "simulation")]
    if let Some(drawn) = crate::seeded::draw() {
        return drawn;
    }
    rand::random()
}

/// Returns 32 hex digits.
pub(crate) fn hex32() -> String {
    format!("{:032x}", random())
}

fn hex16() -> String {
    format!("{:016x}", random() >> 64)
}

/// Returns a secret of 128 bits.
pub(crate) fn secret() -> String {
    hex32()
}

/// Returns an AWS request ID.
pub(crate) fn request() -> String {
    let id = hex32();
    let (parts, last) = id.split_at(20);
    format!(
        "{}-{}-{}-{}-{last}",
        &parts[..8],
        &parts[8..12],
        &parts[12..16],
        &parts[16..]
    )
}

/// Returns an access key ID in AWS's format.
pub(crate) fn access_key() -> AccessKeyId {
    AccessKeyId::new(format!("AKIA{}", letters(16)))
}

/// Returns a role ID in AWS's format.
pub(crate) fn role() -> String {
    format!("AROA{}", letters(17))
}

/// Returns a security group ID in EC2's format.
pub(crate) fn security_group() -> String {
    format!("sg-0{}", hex16())
}

/// Returns a security group rule ID in EC2's format.
pub(crate) fn security_group_rule() -> String {
    format!("sgr-0{}", hex16())
}

/// Returns a user ID in AWS's format.
pub(crate) fn user() -> String {
    format!("AIDA{}", letters(17))
}

/// Returns a policy ID in AWS's format.
pub(crate) fn policy() -> String {
    format!("ANPA{}", letters(17))
}

/// Returns a temporary access key ID in AWS's format.
pub(crate) fn session_key() -> AccessKeyId {
    AccessKeyId::new(format!("ASIA{}", letters(16)))
}

fn letters(count: u32) -> String {
    const LETTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    let bits = random();
    let letter = |at| char::from(LETTERS[(bits >> (5 * at)) as usize % LETTERS.len()]);
    (0..count).map(letter).collect()
}

/// Returns the end of a name that CloudFormation generates.
pub(crate) fn name_suffix() -> String {
    letters(12)
}

/// Returns a uniformly random number in `0..end`.
pub(crate) fn below(end: usize) -> usize {
    // With 128 random bits, the modulo bias is negligible.
    (random() % end as u128) as usize
}

/// Returns 40 letters and digits: 160 bits.
pub(crate) fn access_key_secret() -> String {
    format!("{}{:08x}", hex32(), random() >> 96)
}

/// Returns an EC2 resource ID. A repeated client token gives the same ID.
pub(crate) fn ec2(prefix: &str, client_token: Option<&str>) -> String {
    format!(
        "{prefix}-0{}",
        client_token.map_or_else(hex16, roadstead_core::arn::name_id)
    )
}

/// Returns a resource ID in Cloud Map's format.
pub(crate) fn cloud_map(prefix: &str) -> String {
    format!("{prefix}-{}", hex16())
}

/// Returns an ID in the form of a UUID that is the same for the same text.
pub(crate) fn derived(text: &str) -> String {
    let hex = roadstead_store::blobs::sha256(text.as_bytes());
    [
        &hex[..8],
        &hex[8..12],
        &hex[12..16],
        &hex[16..20],
        &hex[20..32],
    ]
    .join("-")
}

pub(crate) fn join_token() -> JoinTokenId {
    JoinTokenId::new(hex16())
}

pub(crate) fn task_with_prefix(first_byte: u8) -> TaskId {
    TaskId::new(format!("{first_byte:02x}{:030x}", random() >> 8))
}

pub(crate) fn task() -> TaskId {
    TaskId::new(hex32())
}

pub(crate) fn listener() -> ListenerId {
    ListenerId::new(hex16())
}

pub(crate) fn certificate() -> CertificateId {
    CertificateId::new(hex32())
}

pub(crate) fn rule() -> RuleId {
    RuleId::new(hex16())
}

/// Returns a generation for files that will become a volume. The top bit is set to avoid the generations of
/// task-created volumes, which are numbered by the raft log.
pub(crate) fn volume_generation() -> u64 {
    (random() >> 64) as u64 | 1 << 63
}

/// Returns a number of 19 digits, as ECS numbers its deployments.
pub(crate) fn deployment() -> DeploymentId {
    const FIRST: u64 = 1_000_000_000_000_000_000;
    // Draw all 64 bits, so that the whole range is covered.
    DeploymentId(FIRST + (random() >> 64) as u64 % (8 * FIRST))
}
