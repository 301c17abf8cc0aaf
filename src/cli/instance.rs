//! Identifies this instance of maestro among the `maestro_members` of etcd.yaml.

use crate::config::parse::etcd_file::Member;
use crate::ha::find_self;
use crate::supervisor::{ThisHost, local_hosts};
use crate::util::Name;

/// Returns the entry of `maestro_members` that identifies this instance, or `None` for a single instance without
/// members. `named` is the value of `--member`.
///
/// # Errors
/// No member or several members match this host, or `named` is not a member. The message explains the fix.
pub(crate) async fn own_member(members: &[Member], named: Option<&str>) -> anyhow::Result<Option<Name>> {
    if members.is_empty() && named.is_none() {
        return Ok(None);
    }
    // With `--member`, no host names need to be resolved.
    let candidates = if named.is_none() { members } else { &[] };
    let hosts = candidates.iter().map(|member| member.host.as_str()).collect();
    let machine = ThisHost::query()?;
    let here = local_hosts(hosts, &machine).await;
    Ok(Some(find_self(members, named, &machine.to_string(), |host| here.contains(host))?))
}
