//! The seccomp filter of unprivileged containers: an allow-list that matches containerd's default profile.
//!
//! Any other system call fails with EPERM. runc skips the names that its libseccomp does not know, and returns ENOSYS
//! for calls that are newer than all those in the filter, so that C libraries fall back to older calls.

mod calls;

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
    let mut rules = vec![rule(&groups.join(" "), LinuxSeccompAction::ScmpActAllow)?];

    // Each family is named, not "above AF_VSOCK": the filter compares 64 bits, and the kernel reads only 32.
    rules.push(allow_if("socket", LinuxSeccompOperator::ScmpCmpLt, AF_ALG)?);
    for family in (AF_ALG + 1..ADDRESS_FAMILIES).filter(|family| *family != AF_VSOCK) {
        rules.push(allow_if("socket", LinuxSeccompOperator::ScmpCmpEq, family)?);
    }
    for personality in PERSONALITIES {
        let equal = LinuxSeccompOperator::ScmpCmpEq;
        rules.push(allow_if("personality", equal, personality)?);
    }
    if !capabilities.contains(&Capability::SysAdmin) {
        let none_of = LinuxSeccompOperator::ScmpCmpMaskedEq;
        rules.push(allow_if("clone", none_of, NEW_NAMESPACES)?);
        // A filter cannot read the flags of clone3. ENOSYS makes programs fall back to clone.
        let mut clone3 = rule("clone3", LinuxSeccompAction::ScmpActErrno)?;
        clone3.set_errno_ret(Some(ENOSYS));
        rules.push(clone3);
    }
    let filter = LinuxSeccompBuilder::default()
        .default_action(LinuxSeccompAction::ScmpActErrno)
        .architectures(architectures)
        .syscalls(rules);
    Ok(filter.build()?)
}

/// Returns a rule for system calls whose names are separated by white space.
fn rule(names: &str, action: LinuxSeccompAction) -> Result<LinuxSyscall, SpecError> {
    let mut names: Vec<String> = names.split_whitespace().map(str::to_owned).collect();
    names.sort_unstable();
    names.dedup();
    let rule = LinuxSyscallBuilder::default().names(names).action(action);
    Ok(rule.build()?)
}

/// Allows a system call if its first argument passes a comparison. For a masked comparison, `value` is the bits that
/// must be clear.
fn allow_if(
    name: &str,
    operator: LinuxSeccompOperator,
    value: u64,
) -> Result<LinuxSyscall, SpecError> {
    let argument = LinuxSeccompArgBuilder::default()
        .index(0_usize)
        .value(value)
        .op(operator);
    let mut allowed = rule(name, LinuxSeccompAction::ScmpActAllow)?;
    allowed.set_args(Some(vec![argument.build()?]));
    Ok(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Evaluates the filter for a system call with this first argument.
    fn allows(capabilities: &[Capability], name: &str, argument: u64) -> bool {
        let capabilities: Capabilities = capabilities.iter().copied().collect();
        let filter = filter(&capabilities).unwrap();
        assert_eq!(filter.default_action(), LinuxSeccompAction::ScmpActErrno);
        let rules = filter.syscalls().clone().unwrap();
        rules.iter().any(|rule| {
            let mut conditions = rule.args().iter().flatten();
            let applies = conditions.all(|condition| match condition.op() {
                LinuxSeccompOperator::ScmpCmpLt => argument < condition.value(),
                LinuxSeccompOperator::ScmpCmpEq => argument == condition.value(),
                LinuxSeccompOperator::ScmpCmpMaskedEq => argument & condition.value() == 0,
                other => panic!("{other:?}"),
            });
            applies
                && rule.action() == LinuxSeccompAction::ScmpActAllow
                && rule.names().iter().any(|other| other == name)
        })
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
