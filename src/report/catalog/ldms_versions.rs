//! Conditions of daemons whose build of LDMS differs from those that maestro knows.

use super::declare::conditions;
use super::wording::list;
use crate::ldmsd::Verb;
use crate::report::{Condition, Impact};
use crate::util::NameSet;
use crate::util::words::plural;

const CHECK_BUILD: &str = "If the query is not permitted, run maestro as root or as the daemon's user. Otherwise upgrade \
                           maestro, or return to a supported version of LDMS.";

conditions! {
    /// maestro cannot read the objects of daemons, and leaves them unchanged.
    RESPONSE_UNREADABLE = StateUnreadable { daemons: NameSet, query: String, problem: String } => {
        Condition::warning(unreadable(daemons, query, problem))
            .advice(format!(
                "maestro sends {} no changes, and does not know what is sampled, collected or stored there. {CHECK_BUILD} \
                 To move the producers of such an aggregator, stop its ldmsd.",
                plural(daemons.len(), "this daemon", "these daemons")
            ))
            .resolution(format!("maestro can read the response to `{query}` again"))
            .affecting(daemons)
            .object(query)
    }

    /// maestro cannot read a response that only its checks need.
    RESPONSE_UNREADABLE = CheckUnreadable { daemons: NameSet, query: Verb, problem: String } => {
        let (impact, check) = match query {
            Verb::StoreTimeStats => (Impact::Advisory, "whether the samples reach their stores"),
            Verb::UpdateTimeStats => (Impact::Advisory, "whether fetches are skipped"),
            Verb::SetStats => (Impact::Advisory, "the memory for metric sets"),
            _ => (Impact::Risk, "whether samples arrive"),
        };
        Condition::new(impact, unreadable(daemons, query.word(), problem))
            .advice(format!("Collection continues, but maestro cannot check {check}. {CHECK_BUILD}"))
            .resolution(format!("maestro can read the response to `{query}` again"))
            .affecting(daemons)
            .object(query)
    }

    /// Daemons run a build of LDMS with which this release of maestro was not tested.
    LDMS_UNTESTED = LdmsUntested { daemons: NameSet, version: String, is_newer: bool } => {
        let relation = if *is_newer { "is newer than" } else { "is none of" };
        Condition::new(Impact::None, format!("LDMS {version} on {} {relation} the tested versions", list(daemons)))
            .advice(
                "maestro keeps all its safeguards, and omits the statistics that have crashed other versions. The \
                 manual's page on compatibility shows how to check this build.",
            )
            .affecting(daemons)
            .object(version)
    }

    /// Daemons run a build of the development branch that can deadlock.
    LDMS_OUTDATED = LdmsOutdated { daemons: NameSet, version: String } => {
        Condition::warning(format!("LDMS {version} on {} can deadlock when metric sets are deleted", list(daemons)))
            .advice("A move or a plugin change can hang these daemons. Upgrade LDMS to a release, or to the current development branch.")
            .resolution(format!("no daemon runs LDMS {version}"))
            .affecting(daemons)
            .object(version)
    }
}

fn unreadable(daemons: &NameSet, query: &str, problem: &str) -> String {
    format!("maestro cannot read the response of {} to `{query}` ({problem})", list(daemons))
}
