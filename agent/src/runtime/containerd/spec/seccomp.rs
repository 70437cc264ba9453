//! The seccomp filter of unprivileged containers: an allow-list that matches containerd's default profile.
//!
//! Any other system call fails: with EPERM if the filter names it, and otherwise with ENOSYS, so that C libraries fall back to an
//! older call. The OCI runtime skips the names that its libseccomp does not know, so those calls get ENOSYS too.

mod calls;

use std::collections::BTreeSet;

use oci_spec::runtime::LinuxSeccompOperator::{ScmpCmpEq, ScmpCmpLt, ScmpCmpMaskedEq};
use oci_spec::runtime::{
    Arch, Capabilities, Capability, LinuxSeccomp, LinuxSeccompAction, LinuxSeccompArgBuilder,
    LinuxSeccompBuilder, LinuxSeccompOperator, LinuxSyscall, LinuxSyscallBuilder,
};

use super::SpecError;

/// The kernel's cryptography interface, a recurring source of privilege escalations.
const AF_ALG: u64 = 38;
/// Reaches the hypervisor from any network namespace.
const AF_VSOCK: u64 = 40;
/// Linux 6 has 46 address families. The rest is room for new ones.
const ADDRESS_FAMILIES: u64 = 48;
/// Linux and 32-bit Linux, each with and without UNAME26, and the query for the current value.
const PERSONALITIES: [u64; 5] = [0, 0x8, 0x2_0000, 0x2_0008, 0xFFFF_FFFF];
/// The flags of clone(2) that create a namespace.
const NEW_NAMESPACES: u64 = 0x7E02_0000;
const EPERM: u32 = 1;
const ENOSYS: u32 = 38;

/// Returns the filter for a container with this bounding set of capabilities.
pub(super) fn filter(capabilities: &Capabilities) -> Result<LinuxSeccomp, SpecError> {
    let mut groups = calls::COMMON.to_vec();
    let architectures = if cfg!(target_arch = "aarch64") {
        groups.push(calls::ARM);
        vec![Arch::ScmpArchAarch64, Arch::ScmpArchArm]
    } else {
        groups.push(calls::X86);
        vec![Arch::ScmpArchX86_64, Arch::ScmpArchX86, Arch::ScmpArchX32]
    };
    for (capability, group) in calls::BY_CAPABILITY {
        if capabilities.contains(capability) {
            groups.push(*group);
        }
    }
    let allowed = BTreeSet::from_iter(groups.into_iter().flat_map(str::split_whitespace));
    let known = calls::BY_CAPABILITY
        .iter()
        .map(|(_, group)| *group)
        .chain([calls::DENIED]);
    let mut denied = BTreeSet::from_iter(known.flat_map(str::split_whitespace));
    // `clone` has its own rules. A filter cannot read the flags of `clone3`, and ENOSYS makes programs fall back to `clone`.
    denied.retain(|name| !allowed.contains(name) && !name.starts_with("clone"));
    let mut rules = vec![allow(allowed)?, deny(allow(denied)?)];

    // Each family is named, not "above AF_VSOCK": the filter compares 64 bits, and the kernel reads only 32.
    rules.push(allow_if("socket", ScmpCmpLt, AF_ALG, 0)?);
    for family in AF_ALG..ADDRESS_FAMILIES {
        let rule = allow_if("socket", ScmpCmpEq, family, 0)?;
        rules.push(match family {
            AF_ALG | AF_VSOCK => deny(rule),
            _ => rule,
        });
    }
    for personality in PERSONALITIES {
        rules.push(allow_if("personality", ScmpCmpEq, personality, 0)?);
    }
    if !capabilities.contains(&Capability::SysAdmin) {
        rules.push(allow_if("clone", ScmpCmpMaskedEq, NEW_NAMESPACES, 0)?);
        // Programs that test for user namespaces expect EPERM.
        for flag in (0..32)
            .map(|bit| 1 << bit)
            .filter(|flag| flag & NEW_NAMESPACES != 0)
        {
            rules.push(deny(allow_if("clone", ScmpCmpMaskedEq, flag, flag)?));
        }
    }
    let filter = LinuxSeccompBuilder::default()
        .default_action(LinuxSeccompAction::ScmpActErrno)
        .default_errno_ret(ENOSYS)
        .architectures(architectures)
        .syscalls(rules);
    Ok(filter.build()?)
}

fn allow(names: BTreeSet<&str>) -> Result<LinuxSyscall, SpecError> {
    let names = Vec::from_iter(names.into_iter().map(str::to_owned));
    let rule = LinuxSyscallBuilder::default().names(names);
    Ok(rule.action(LinuxSeccompAction::ScmpActAllow).build()?)
}

fn deny(mut rule: LinuxSyscall) -> LinuxSyscall {
    rule.set_action(LinuxSeccompAction::ScmpActErrno);
    rule.set_errno_ret(Some(EPERM));
    rule
}

/// Allows a system call if its first argument passes a comparison. A masked comparison is `argument & value == masked`.
fn allow_if(
    name: &str,
    operator: LinuxSeccompOperator,
    value: u64,
    masked: u64,
) -> Result<LinuxSyscall, SpecError> {
    let argument = LinuxSeccompArgBuilder::default()
        .index(0_usize)
        .value(value)
        .value_two(masked)
        .op(operator);
    let mut allowed = allow([name].into())?;
    allowed.set_args(Some(vec![argument.build()?]));
    Ok(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(capabilities: &[Capability], name: &str, argument: u64) -> bool {
        errno(capabilities, name, argument).is_none()
    }

    /// Evaluates the filter for a system call with this first argument.
    fn errno(capabilities: &[Capability], name: &str, argument: u64) -> Option<u32> {
        let capabilities: Capabilities = capabilities.iter().copied().collect();
        let filter = filter(&capabilities).unwrap();
        assert_eq!(filter.default_action(), LinuxSeccompAction::ScmpActErrno);
        let rules = filter.syscalls().clone().unwrap();
        let matching = rules.iter().filter(|rule| {
            let mut conditions = rule.args().iter().flatten();
            let applies = conditions.all(|condition| match condition.op() {
                LinuxSeccompOperator::ScmpCmpLt => argument < condition.value(),
                LinuxSeccompOperator::ScmpCmpEq => argument == condition.value(),
                LinuxSeccompOperator::ScmpCmpMaskedEq => {
                    Some(argument & condition.value()) == condition.value_two()
                }
                other => panic!("{other:?}"),
            });
            applies && rule.names().iter().any(|other| other == name)
        });
        let mut results = BTreeSet::from_iter(matching.map(LinuxSyscall::errno_ret));
        assert!(results.len() <= 1, "the rules for {name} conflict");
        results.pop_first().unwrap_or(filter.default_errno_ret())
    }

    #[test]
    fn a_forbidden_call_gets_eperm_and_an_unknown_one_gets_enosys() {
        for (name, argument) in [
            ("mount", 0),
            ("keyctl", 0),
            ("socket", AF_ALG),
            ("clone", 0x1000_0011),
        ] {
            assert_eq!(errno(&[], name, argument), Some(EPERM), "{name}");
        }
        for name in ["clone3", "a_future_call"] {
            assert_eq!(errno(&[], name, 0), Some(ENOSYS), "{name}");
        }
    }

    #[test]
    fn every_address_family_is_allowed_except_alg_and_vsock() {
        for family in 0..46 {
            let expected = family != 38 && family != 40;
            assert_eq!(allows(&[], "socket", family), expected, "{family}");
        }
        assert!(!allows(&[Capability::SysAdmin], "socket", AF_ALG));
        assert!(!allows(&[], "socket", (1_u64 << 32) + AF_ALG));
    }

    #[test]
    fn a_system_call_is_denied_unless_it_is_listed() {
        for name in ["read", "execve", "futex", "ptrace", "statx"] {
            assert!(allows(&[], name, 0), "{name}");
        }
        for name in ["io_uring_setup", "keyctl", "userfaultfd", "a_future_call"] {
            assert!(!allows(&[Capability::SysAdmin], name, 0), "{name}");
        }
    }

    #[test]
    fn a_capability_allows_the_system_calls_that_need_it() {
        for (capability, name) in [
            (Capability::SysAdmin, "mount"),
            (Capability::SysAdmin, "clone3"),
            (Capability::SysChroot, "chroot"),
            (Capability::SysPtrace, "pidfd_getfd"),
            (Capability::Bpf, "bpf"),
        ] {
            assert!(!allows(&[], name, 0), "{name}");
            assert!(allows(&[capability], name, 0), "{name}");
        }
    }

    #[test]
    fn only_sys_admin_can_clone_into_a_new_namespace() {
        let (thread, new_user) = (0x003D_0F00, 0x1000_0000);
        assert!(allows(&[], "clone", thread));
        assert!(!allows(&[], "clone", new_user));
        assert!(allows(&[Capability::SysAdmin], "clone", new_user));
    }
}
