//! Detects commands that would harm a daemon, so that they are not sent.
//!
//! Every hazard was measured on real daemons: see [`crate::ldmsd::operations::deadly`],
//! [`crate::ldmsd::operations::updaters`], [`crate::ldmsd::operations::stores`] and [`crate::ldmsd::protocol::traps`].
//!
//! A rule depends on the command and on the state of the daemon. [`HazardContext`] holds that state, and updates it
//! from the daemon's responses. If a rule depends on state that has not been queried yet, the command is refused, and
//! the error says what is unknown.
//!
//! | command | harm | affected versions |
//! |---|---|---|
//! | `set_stats` without `summary` | crash | 4.4 |
//! | `start` with an interval of 0 | crash | all |
//! | `updtr_add push=…` | crash on the first set that is pushed to the daemon | development branch |
//! | `prdcr_unsubscribe` of a stream | crash if a message subscription was added later | 4.5, development branch |
//! | `xprt_stats` | crash after a failed `listen` | 4.5, development branch |
//! | `strgp_add` of a policy that exists | a stopped policy is deleted | all |
//! | `prdcr_set_status` with `producer` | the producer can never be deleted again | all |
//! | `store_time_stats` with `name` | the policy can never be deleted again | all |
//! | `store_time_stats`, `msg_stats` | crash | some of 4.5, so any build on which the query was not measured |
//! | a verb of the development branch | its number can mean another command | all releases |
//! | `stream_new` | no response, so the connection times out | all |
//! | a regular expression with thousands of alternatives | gigabytes of memory | all |
//! | thousands of `updtr_match_add` for one updater | overload: each is matched against every set at each tick | all |
//!
//! Some transport-level messages also crash a daemon. A session cannot send them: it always begins with CONNECT, it
//! sends no unknown message, and its munge credentials have a payload.
//!
//! Some hazards are left to the caller. On 4.5 and the development branch, a producer that was started by `prdcr_start`
//! can never be deleted; `prdcr_start_regex` avoids that. Stopping a producer during the tick of a downstream
//! aggregator can crash that aggregator. The caller also avoids commands that would wait for a hung plugin
//! ([`crate::ldmsd::operations::blocking`]), and the objects of a configuration that would crash a daemon
//! ([`super::ConfigHazard`]).

use std::collections::{BTreeMap, BTreeSet};

use super::attribute::Attribute;
use super::build::Build;
use super::codec::Response;
use super::command::Command;
use super::observation::ObservedPolicy;
use super::verb::{Numbering, Verb};
use crate::util::Interval;

/// The maximum number of alternatives in a regular expression. 5,000 take 387 MB and 0.9 s; 1,000 are negligible.
pub(crate) const MAX_ALTERNATIVES: usize = 2_000;

/// The maximum number of match entries for one updater in a batch. 1,200 entries on as many sets cost 40% of a core.
pub(crate) const MAX_MATCHES: usize = 5_000;

/// ENOENT.
const NO_SUCH_POLICY: i32 = 2;

/// A command that is not sent because of what it would do to the daemon.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Hazard {
    /// `set_stats` without `summary` on LDMS 4.4.
    #[error("set_stats was not sent, because it crashes ldmsd 4.4 unless the `summary` attribute is given")]
    SetStats,
    /// A sampler with an interval of zero or less.
    #[error("start was not sent, because an interval of {interval} crashes ldmsd")]
    NoInterval { interval: String },
    /// A push updater on the development branch.
    #[error("updtr_add was not sent, because push updaters crash an ldmsd of the development branch")]
    Push,
    /// A sampler with a negative offset on LDMS 4.4.
    #[error("start was not sent, because the offset {offset} makes ldmsd 4.4 sample continuously")]
    NegativeOffset { offset: String },
    /// A push updater on a daemon that may be of the development branch.
    #[error(
        "updtr_add was not sent, because push updaters crash the development branch and the version of this \
         ldmsd is not yet known"
    )]
    PushToUnknownVersion,
    /// Unsubscribing from a stream.
    #[error(
        "prdcr_unsubscribe was not sent, because it crashes ldmsd if a message subscription was added after \
         the stream subscription"
    )]
    Unsubscribe,
    /// A query for transport statistics.
    #[error("xprt_stats was not sent, because it crashes an ldmsd that has ever failed to listen on an address")]
    TransportStatistics,
    /// Adding a storage policy that already exists.
    #[error(
        "strgp_add was not sent, because storage policy {policy} already exists and ldmsd would delete a \
         stopped policy. Send strgp_del first"
    )]
    PolicyExists { policy: String },
    /// Adding a storage policy that may already exist.
    #[error("strgp_add was not sent, because storage policy {policy} may already exist and could be deleted")]
    PolicyUnknown { policy: String },
    /// A query for the sets of one producer.
    #[error(
        "prdcr_set_status was not sent, because ldmsd could never delete the named producer afterwards. Select a \
         metric set with `instance=` instead"
    )]
    SetsOfProducer,
    /// A query for the statistics of one storage policy.
    #[error("store_time_stats was not sent, because ldmsd could never delete the named storage policy afterwards")]
    StatisticsOfPolicy,
    /// A query that has crashed some version, on a build on which it was not measured.
    #[error("{0} was not sent, because it crashes some versions of ldmsd, and is not known to be safe on this one")]
    UnmeasuredQuery(Verb),
    /// A verb of the development branch, on a daemon that may be a release.
    #[error("{0} was not sent, because only the development branch of LDMS has this command")]
    NotInRelease(Verb),
    /// A command that ldmsd never responds to.
    #[error("{0} was not sent, because ldmsd never responds to this command")]
    NoAnswer(Verb),
    /// A regular expression that takes too much memory.
    #[error(
        "{verb} was not sent, because a regular expression with {alternatives} alternatives makes ldmsd use \
         gigabytes of memory. Use several expressions with at most {MAX_ALTERNATIVES}"
    )]
    LongExpression { verb: Verb, alternatives: usize },
    /// A match list that takes too much time.
    #[error(
        "updtr_match_add was not sent, because more than {MAX_MATCHES} expressions for updater {updater} \
         would overload ldmsd. Combine the expressions with `|`"
    )]
    LongMatchList { updater: String },
}

/// A [`Hazard`], and the command in a batch that causes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HazardAt {
    /// The zero-based index of the command.
    pub index: usize,
    pub hazard: Hazard,
}

/// The state of a daemon that the hazard rules depend on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HazardContext {
    numbering: Numbering,
    /// `None` until the daemon has been identified. Boxed, because each of 30,000 connections has a context.
    build: Option<Box<Build>>,
    policies: Policies,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Policies {
    present: BTreeSet<String>,
    absent: BTreeSet<String>,
    /// Whether all existing policies are in `present`.
    is_complete: bool,
}

impl HazardContext {
    /// Returns the state that is known immediately after connecting to a daemon.
    pub fn new(numbering: Numbering) -> HazardContext {
        // The development branch uses the numbering of 4.5, so only 4.4 is known at once.
        let build = (numbering == Numbering::V44).then(|| Box::new(Build::V44));
        HazardContext { numbering, build, policies: Policies::default() }
    }

    /// Returns the queries whose responses [`HazardContext::learn`] needs to complete the state.
    pub fn questions(&self) -> Vec<Command> {
        let identifying = self.build.is_none().then(Build::queries);
        identifying.into_iter().flatten().chain([Command::new(Verb::StrgpStatus)]).collect()
    }

    /// Updates the state from the daemon's responses to a batch of commands.
    pub fn learn(&mut self, commands: &[Command], responses: &[Response]) {
        let exchanges = || commands.iter().zip(responses);
        let response_to = |verb| exchanges().find(|(command, _)| command.verb == verb).map(|(_, response)| response);
        if self.build.is_none()
            && let [Some(threads), Some(version)] = Build::QUERIES.map(response_to)
        {
            self.build = Build::identify(threads, version).map(Box::new);
        }
        exchanges().for_each(|(command, response)| self.learn_policies(command, response));
    }

    pub(crate) fn build(&self) -> Option<&Build> {
        self.build.as_deref()
    }

    fn learn_policies(&mut self, command: &Command, response: &Response) {
        let name = command.get(Attribute::Name).map(str::to_owned);
        match (command.verb, name) {
            (Verb::StrgpStatus, None) if response.is_ok() => {
                if let Ok(policies) = response.json::<Vec<ObservedPolicy>>() {
                    let present = policies.into_iter().map(|policy| policy.name.to_string()).collect();
                    self.policies = Policies { present, absent: BTreeSet::new(), is_complete: true };
                }
            }
            (Verb::StrgpStatus, Some(name)) if response.is_ok() => self.policies.record(name, true),
            (Verb::StrgpStatus | Verb::StrgpDel, Some(name)) if response.code == NO_SUCH_POLICY => {
                self.policies.record(name, false);
            }
            (Verb::StrgpAdd, Some(name)) if response.is_ok() => self.policies.record(name, true),
            (Verb::StrgpDel, Some(name)) if response.is_ok() => self.policies.record(name, false),
            // The policy may have existed after all, in which case ldmsd may have deleted it.
            (Verb::StrgpAdd, Some(_)) => self.policies = Policies::default(),
            _ => {}
        }
    }

    /// Checks whether the commands can safely be sent in this order.
    ///
    /// # Errors
    /// Returns the hazard of the first command that must not be sent.
    pub fn check<'a>(&self, commands: impl IntoIterator<Item = &'a Command>) -> Result<(), HazardAt> {
        let mut policies = self.policies.clone();
        let mut matches: BTreeMap<&str, usize> = BTreeMap::new();
        for (index, command) in commands.into_iter().enumerate() {
            let name = command.get(Attribute::Name).unwrap_or_default();
            let hazard = match command.verb {
                Verb::StrgpAdd => {
                    let hazard = policies.hazard_of_adding(name);
                    policies.record(name.to_owned(), true);
                    hazard
                }
                Verb::StrgpDel => {
                    policies.record(name.to_owned(), false);
                    None
                }
                Verb::UpdtrMatchAdd => {
                    let count = matches.entry(name).or_default();
                    *count += 1;
                    (*count > MAX_MATCHES).then(|| Hazard::LongMatchList { updater: name.to_owned() })
                }
                _ => self.hazard_of(command),
            };
            if let Some(hazard) = hazard.or_else(|| long_expression(command)) {
                return Err(HazardAt { index, hazard });
            }
        }
        Ok(())
    }

    /// Returns the hazard of a command that does not depend on the other commands of a batch.
    fn hazard_of(&self, command: &Command) -> Option<Hazard> {
        let is_v44 = self.numbering == Numbering::V44;
        let lacks = |has: fn(&Build) -> bool| !self.build.as_deref().is_some_and(has);
        match command.verb {
            verb if verb.needs_development_branch() && !is_v44 && lacks(Build::has_development_verbs) => {
                Some(Hazard::NotInRelease(verb))
            }
            Verb::SetStats if is_v44 && command.get(Attribute::Summary).is_none() => Some(Hazard::SetStats),
            Verb::Start => {
                let us = |time: &str| Interval::parse(time).ok()?.us();
                let interval = command.get(Attribute::Interval)?;
                let offset =
                    command.get(Attribute::Offset).filter(|offset| is_v44 && us(offset).is_some_and(|us| us < 0));
                if us(interval).is_some_and(|us| us <= 0) {
                    return Some(Hazard::NoInterval { interval: interval.to_owned() });
                }
                offset.map(|offset| Hazard::NegativeOffset { offset: offset.to_owned() })
            }
            Verb::UpdtrAdd if command.get(Attribute::Push).is_some() => {
                match self.build.as_ref().map(|build| build.line.crashes_on_push()) {
                    Some(false) => None,
                    Some(true) => Some(Hazard::Push),
                    None => Some(Hazard::PushToUnknownVersion),
                }
            }
            Verb::PrdcrUnsubscribe if !is_v44 && command.get(Attribute::Stream).is_some() => Some(Hazard::Unsubscribe),
            Verb::XprtStats if !is_v44 => Some(Hazard::TransportStatistics),
            Verb::PrdcrSetStatus if command.get(Attribute::Producer).is_some() => Some(Hazard::SetsOfProducer),
            Verb::StoreTimeStats if command.get(Attribute::Name).is_some() => Some(Hazard::StatisticsOfPolicy),
            Verb::StoreTimeStats if lacks(Build::has_store_statistics) => Some(Hazard::UnmeasuredQuery(command.verb)),
            Verb::MsgStats if !is_v44 && lacks(Build::has_message_statistics) => {
                Some(Hazard::UnmeasuredQuery(command.verb))
            }
            Verb::StreamNew => Some(Hazard::NoAnswer(command.verb)),
            _ => None,
        }
    }
}

impl Policies {
    fn record(&mut self, name: String, exists: bool) {
        let (to, from) =
            if exists { (&mut self.present, &mut self.absent) } else { (&mut self.absent, &mut self.present) };
        from.remove(&name);
        to.insert(name);
    }

    fn hazard_of_adding(&self, name: &str) -> Option<Hazard> {
        let policy = name.to_owned();
        if self.present.contains(name) {
            Some(Hazard::PolicyExists { policy })
        } else if self.is_complete || self.absent.contains(name) {
            None
        } else {
            Some(Hazard::PolicyUnknown { policy })
        }
    }
}

fn long_expression(command: &Command) -> Option<Hazard> {
    let alternatives = command.get(Attribute::Regex)?.bytes().filter(|byte| *byte == b'|').count() + 1;
    (alternatives > MAX_ALTERNATIVES).then_some(Hazard::LongExpression { verb: command.verb, alternatives })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::codec::WireAttribute;

    fn command(line: &str) -> Command {
        Command::from_words(line.split(' ')).unwrap()
    }

    fn commands(lines: &[&str]) -> Vec<Command> {
        lines.iter().map(|line| command(line)).collect()
    }

    fn hazard(context: &HazardContext, line: &str) -> Option<Hazard> {
        context.check([&command(line)]).err().map(|at| at.hazard)
    }

    fn response(code: i32, json: &str) -> Response {
        Response { msg_no: 1, code, attributes: vec![WireAttribute::json(json)] }
    }

    const RELEASE: &str = r#"{"io_threads":[],"worker_threads":[]}"#;
    const BRANCH: &str = r#"{"io_threads":[],"worker_threads":[],"storage threads":[]}"#;

    fn identified(threads: &str, version: &str) -> HazardContext {
        let mut context = HazardContext::new(Numbering::V45);
        let responses = [threads, &format!(r#"{{"LDMSD Version":"{version}"}}"#), "[]"].map(|json| response(0, json));
        context.learn(&context.questions(), &responses);
        context
    }

    /// Returns the response to `strgp_status` of a daemon with the stopped policy `p`.
    fn stopped_policy() -> Response {
        let fields = r#""plugin":"store_csv","container":"c","schema":"s","regex":"-","decomp":"-","flush":"0""#;
        response(0, &format!(r#"[{{"name":"p",{fields},"state":"STOPPED","producers":[],"metrics":[]}}]"#))
    }

    #[test]
    fn commands_are_withheld_only_from_affected_versions() {
        let (v44, v45) = (HazardContext::new(Numbering::V44), HazardContext::new(Numbering::V45));
        assert_eq!(hazard(&v44, "set_stats"), Some(Hazard::SetStats));
        assert_eq!(hazard(&v44, "set_stats summary=true"), None);
        assert_eq!(hazard(&v45, "set_stats"), None);
        assert_eq!(hazard(&v45, "store_time_stats"), Some(Hazard::UnmeasuredQuery(Verb::StoreTimeStats)));
        assert_eq!(hazard(&v44, "store_time_stats"), None);
        for (line, expected) in
            [("prdcr_unsubscribe regex=.* stream=s", Hazard::Unsubscribe), ("xprt_stats", Hazard::TransportStatistics)]
        {
            assert_eq!(hazard(&v45, line), Some(expected));
            assert_eq!(hazard(&v44, line), None);
        }
        assert_eq!(hazard(&v45, "prdcr_unsubscribe regex=.* message_tag=t"), None);
        for context in [&v44, &v45] {
            assert_eq!(hazard(context, "store_time_stats name=p"), Some(Hazard::StatisticsOfPolicy));
            assert_eq!(hazard(context, "stream_new name=s"), Some(Hazard::NoAnswer(Verb::StreamNew)));
            assert_eq!(hazard(context, "prdcr_status"), None);
            assert_eq!(
                hazard(context, "prdcr_set_status producer=n1 instance=n1/meminfo"),
                Some(Hazard::SetsOfProducer)
            );
            assert_eq!(hazard(context, "prdcr_set_status instance=n1/meminfo"), None);
        }
    }

    #[test]
    fn sampler_is_never_started_without_an_interval() {
        let context = HazardContext::new(Numbering::V45);
        for interval in ["0", "0s", "0.0ms", "-1"] {
            let expected = Hazard::NoInterval { interval: interval.to_owned() };
            assert_eq!(hazard(&context, &format!("start name=m interval={interval}")), Some(expected));
        }
        // An interval that maestro cannot parse is left for the daemon to validate.
        for interval in ["1", "1s", "${INTERVAL}", "soon"] {
            assert_eq!(hazard(&context, &format!("start name=m interval={interval}")), None);
        }
    }

    #[test]
    fn sampler_of_4_4_is_never_started_with_a_negative_offset() {
        let start = "start name=m interval=1s offset=-200ms";
        let expected = Hazard::NegativeOffset { offset: "-200ms".into() };
        assert_eq!(hazard(&HazardContext::new(Numbering::V44), start), Some(expected));
        assert_eq!(hazard(&HazardContext::new(Numbering::V45), start), None);
        assert_eq!(hazard(&HazardContext::new(Numbering::V44), "start name=m interval=1s offset=200ms"), None);
    }

    #[test]
    fn push_updaters_are_sent_only_to_versions_known_to_be_safe() {
        let push = "updtr_add name=u interval=1s push=true";
        assert_eq!(hazard(&HazardContext::new(Numbering::V44), push), None);
        let context = HazardContext::new(Numbering::V45);
        assert_eq!(hazard(&context, push), Some(Hazard::PushToUnknownVersion));
        assert_eq!(hazard(&context, "updtr_add name=u interval=1s"), None);
        assert_eq!(hazard(&identified(RELEASE, "4.5.4"), push), None);
        assert_eq!(hazard(&identified(BRANCH, "UNKNOWN"), push), Some(Hazard::Push));
    }

    #[test]
    fn verbs_of_the_development_branch_never_go_to_a_release() {
        for line in ["strgp_pi_stats name=p", "smplrp_start name=p", "profiling_enable"] {
            let expected = Some(Hazard::NotInRelease(command(line).verb));
            for context in
                [HazardContext::new(Numbering::V45), identified(RELEASE, "4.5.5"), identified(BRANCH, "4.5.5")]
            {
                assert_eq!(hazard(&context, line), expected);
            }
            assert_eq!(hazard(&identified(BRANCH, "UNKNOWN"), line), None);
        }
    }

    #[test]
    fn policy_is_added_only_where_it_is_known_not_to_exist() {
        let add = "strgp_add name=p plugin=store_csv schema=s";
        let exists = Some(Hazard::PolicyExists { policy: "p".into() });
        let unknown = Some(Hazard::PolicyUnknown { policy: "p".into() });
        let mut context = HazardContext::new(Numbering::V44);
        assert_eq!(hazard(&context, add), unknown);
        context.learn_policies(&command("strgp_status"), &stopped_policy());
        assert_eq!(hazard(&context, add), exists);
        assert_eq!(hazard(&context, "strgp_add name=q plugin=store_csv schema=s"), None);
        context.learn_policies(&command("strgp_del name=p"), &response(16, ""));
        assert_eq!(hazard(&context, add), exists, "a refused deletion deletes nothing");
        context.learn_policies(&command("strgp_del name=p"), &response(0, ""));
        assert_eq!(hazard(&context, add), None);
        context.learn_policies(&command(add), &response(0, ""));
        assert_eq!(hazard(&context, add), exists);
        context.learn_policies(&command(add), &response(17, ""));
        assert_eq!(hazard(&context, add), unknown, "the second addition may have deleted it");
        context.learn_policies(&command("strgp_status name=p"), &response(2, ""));
        assert_eq!(hazard(&context, add), None);
    }

    #[test]
    fn earlier_commands_of_a_batch_are_taken_into_account() {
        let mut context = HazardContext::new(Numbering::V44);
        context.learn_policies(&command("strgp_status"), &stopped_policy());
        let add = "strgp_add name=p plugin=store_csv schema=s";
        let renewed = commands(&["strgp_stop name=p", "strgp_del name=p", add, "strgp_start name=p"]);
        assert_eq!(context.check(&renewed), Ok(()));
        let twice = commands(&["strgp_del name=p", add, add]);
        let hazard = Hazard::PolicyExists { policy: "p".into() };
        assert_eq!(context.check(&twice), Err(HazardAt { index: 2, hazard }));
    }

    #[test]
    fn expressions_and_match_lists_stay_short() {
        let context = HazardContext::new(Numbering::V45);
        let names = |count: usize| (0..count).map(|number| format!("n{number}")).collect::<Vec<_>>().join("|");
        assert_eq!(hazard(&context, &format!("prdcr_start_regex regex=^({})$", names(2_000))), None);
        let expected = Hazard::LongExpression { verb: Verb::PrdcrStartRegex, alternatives: 2_001 };
        assert_eq!(hazard(&context, &format!("prdcr_start_regex regex=^({})$", names(2_001))), Some(expected));

        let of = |updater: &str, count: usize| {
            vec![command(&format!("updtr_match_add name={updater} regex=x match=inst")); count]
        };
        assert_eq!(context.check(&[of("u", 5_000), of("v", 5_000)].concat()), Ok(()));
        let hazard = Hazard::LongMatchList { updater: "v".into() };
        assert_eq!(context.check(&[of("u", 5_000), of("v", 5_001)].concat()), Err(HazardAt { index: 10_000, hazard }));
    }
}
