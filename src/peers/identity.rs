//! Which of the configured members this instance is.

use anyhow::{bail, ensure};

use crate::notation::Name;
use crate::spec::etcd_file::Member;

/// Which of `members` we are, as its name `HOST:PORT`: the one that was named, or the only one that is on this machine.
///
/// `is_here` tells whether a host as written in etcd.yaml is this machine, `machine` is what to call it in an error.
///
/// # Errors
/// We do not know which member we are; the text says what to write.
pub fn find_self(
    members: &[Member],
    named: Option<&str>,
    machine: &str,
    is_here: impl Fn(&str) -> bool,
) -> anyhow::Result<Name> {
    let listed = |members: &[&Member]| members.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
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
    fn the_only_member_on_this_machine_is_ours() {
        let members = [member("node-6", 4411), member("node-7", 4411), member("node-8", 4411)];
        assert_eq!(found(&members, None).unwrap(), "node-7:4411");
    }

    #[test]
    fn of_several_on_this_machine_one_is_named() {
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
    fn who_is_not_listed_is_told_what_to_write() {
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
