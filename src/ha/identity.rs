//! Determines which of the configured members this instance is.

use anyhow::{bail, ensure};
use itertools::Itertools;

use crate::config::parse::etcd_file::Member;
use crate::util::Name;

/// Returns the name (`HOST:PORT`) of this instance: the member `named`, or otherwise the only member on this machine.
///
/// `is_here` returns whether a host from etcd.yaml is this machine. `machine` describes this machine in errors.
///
/// # Errors
/// The member is not listed or is ambiguous. The message explains the fix.
pub(crate) fn find_self(
    members: &[Member],
    named: Option<&str>,
    machine: &str,
    is_here: impl Fn(&str) -> bool,
) -> anyhow::Result<Name> {
    let listed = |members: &[&Member]| members.iter().join(", ");
    let all: Vec<&Member> = members.iter().collect();
    if let Some(named) = named {
        ensure!(
            !members.is_empty(),
            "--member {named} requires `maestro_members` in etcd.yaml. List all instances there, or omit --member"
        );
        ensure!(
            members.iter().any(|member| member.to_string() == named),
            "--member {named} is not in `maestro_members` of etcd.yaml ({}). Specify one of these entries",
            listed(&all)
        );
        return Ok(Name::from(named));
    }
    let here: Vec<&Member> = members.iter().filter(|member| is_here(&member.host)).collect();
    match here.as_slice() {
        [only] => Ok(Name::from(only.to_string())),
        [] => bail!(
            "this host, {machine}, is not in `maestro_members` of etcd.yaml ({}). Add the host there, or select its \
             entry with --member HOST:PORT",
            listed(&all)
        ),
        [first, ..] => bail!(
            "`maestro_members` of etcd.yaml has several entries for this host ({}). Select one, for example with \
             --member {first}",
            listed(&here)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(host: &str, port: u16) -> Member {
        Member { host: host.into(), port }
    }

    fn found(members: &[Member], named: Option<&str>) -> anyhow::Result<Name> {
        find_self(members, named, "node-7 (10.0.0.7)", |host| ["node-7", "10.0.0.7", "127.0.0.1"].contains(&host))
    }

    #[test]
    fn single_local_member_is_selected() {
        let members = [member("node-6", 4411), member("node-7", 4411), member("node-8", 4411)];
        assert_eq!(found(&members, None).unwrap(), "node-7:4411");
    }

    #[test]
    fn several_local_members_require_a_name() {
        let members = [member("127.0.0.1", 4411), member("127.0.0.1", 4412), member("::1", 4413)];
        let error = found(&members, None).unwrap_err().to_string();
        assert!(
            error.contains("(127.0.0.1:4411, 127.0.0.1:4412)") && error.ends_with("--member 127.0.0.1:4411"),
            "{error}"
        );
        assert_eq!(found(&members, Some("127.0.0.1:4412")).unwrap(), "127.0.0.1:4412");
        assert_eq!(found(&members, Some("[::1]:4413")).unwrap(), "[::1]:4413");
    }

    #[test]
    fn unlisted_member_error_explains_the_fix() {
        let members = [member("node-1", 4411), member("node-2", 4412)];
        let error = found(&members, None).unwrap_err().to_string();
        assert!(error.contains("node-7 (10.0.0.7)"), "{error}");
        assert!(error.contains("(node-1:4411, node-2:4412)") && error.contains("--member HOST:PORT"), "{error}");
        let error = found(&members, Some("node-1")).unwrap_err().to_string();
        assert!(error.starts_with("--member node-1 ") && error.contains("(node-1:4411, node-2:4412)"), "{error}");
        let error = found(&[], Some("node-1:4411")).unwrap_err().to_string();
        assert!(error.contains("`maestro_members`") && !error.contains("()"), "{error}");
    }
}
