//! Checks that the client withholds each hazardous command, and that the command does harm the simulated daemon, which
//! reproduces the defects of real daemons.

use maestro::ldmsd::hazards::{Hazard, HazardContext};
use maestro::ldmsd::{Attribute, Command, Response, Verb};
use maestro::simulation::VirtualCluster;
use maestro::simulation::daemon::{Action, Daemon, LdmsVersion};

const NOW_US: u64 = 1_795_328_000_000_000;

const ALL_VERSIONS: [LdmsVersion; 3] = [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44];
const SINCE_4_5: [LdmsVersion; 2] = [LdmsVersion::Main, LdmsVersion::V45];

/// A simulated daemon and the client's knowledge of its state.
struct Conversation {
    daemon: Daemon,
    context: HazardContext,
}

impl Conversation {
    fn new(version: LdmsVersion) -> Conversation {
        Conversation { daemon: Daemon::new(version), context: HazardContext::new(version.numbering()) }
    }

    /// Sends a command even if it is hazardous, and updates the hazard context from the response.
    fn send(&mut self, line: &str) -> i32 {
        self.send_all(&[command(line)])[0].code
    }

    fn send_all(&mut self, commands: &[Command]) -> Vec<Response> {
        let respond = |command: &Command| {
            let attributes: Vec<_> = command.attributes.iter().map(|(key, value)| (*key, value.as_str())).collect();
            self.daemon.request(command.verb, &attributes, NOW_US).to_response(1)
        };
        let responses: Vec<Response> = commands.iter().map(respond).collect();
        self.context.learn(commands, &responses);
        responses
    }

    fn learn(&mut self) {
        self.send_all(&self.context.questions());
    }

    fn withholds(&self, line: &str) -> Option<Hazard> {
        self.context.check([&command(line)]).err().map(|at| at.hazard)
    }

    fn has_died(&mut self) -> bool {
        self.daemon.take_actions().iter().any(|action| matches!(action, Action::Exit { .. }))
    }
}

fn command(line: &str) -> Command {
    Command::from_words(line.split(' ')).unwrap()
}

/// Asserts that after the commands in `before`, `fatal` is withheld, and that it kills the daemon if sent anyway.
#[track_caller]
fn assert_fatal(version: LdmsVersion, before: &[&str], fatal: &str) {
    let mut conversation = Conversation::new(version);
    for line in before {
        assert_eq!(conversation.withholds(line), None, "{line}");
        assert_eq!(conversation.send(line), 0, "{line}");
    }
    assert!(conversation.withholds(fatal).is_some(), "{fatal} is sent to {version:?}");
    assert!(!conversation.has_died());
    conversation.send(fatal);
    assert!(conversation.has_died(), "{version:?} survives {fatal}");
}

#[test]
fn fatal_commands_are_withheld() {
    assert_fatal(LdmsVersion::V44, &[], "set_stats");
    let sampler = ["load name=meminfo", "config name=meminfo producer=n1 instance=n1/meminfo"];
    for version in [LdmsVersion::V44, LdmsVersion::V45] {
        assert_fatal(version, &sampler, "start name=meminfo interval=0");
    }
    let producer = "prdcr_add name=p type=active xprt=sock host=127.0.0.1 port=1 reconnect=1s";
    let subscriptions = ["prdcr_subscribe regex=.* stream=s", "prdcr_subscribe regex=.* message_tag=t"];
    for version in SINCE_4_5 {
        let before = [producer, subscriptions[0], subscriptions[1]];
        assert_fatal(version, &before, "prdcr_unsubscribe regex=.* stream=s");

        let mut conversation = Conversation::new(version);
        conversation.send("listen xprt=sock port=411");
        conversation.daemon.listen_failed(&[]);
        assert_eq!(conversation.withholds("xprt_stats"), Some(Hazard::TransportStatistics));
        conversation.send("xprt_stats");
        assert!(conversation.has_died());
    }
}

#[test]
fn harmless_commands_are_sent() {
    let mut old = Conversation::new(LdmsVersion::V44);
    for line in ["set_stats summary=true", "xprt_stats"] {
        assert_eq!(old.withholds(line), None, "{line}");
        old.send(line);
        assert!(!old.has_died(), "{line}");
    }
    let mut conversation = Conversation::new(LdmsVersion::Main);
    for line in ["set_stats", "prdcr_stats", "prdcr_status", "updtr_status", "strgp_status", "plugn_status"] {
        assert_eq!(conversation.withholds(line), None, "{line}");
        conversation.send(line);
        assert!(!conversation.has_died(), "{line}");
    }
}

#[test]
fn push_updater_is_fatal_and_withheld_only_on_development_branch() {
    for version in ALL_VERSIONS {
        let mut conversation = Conversation::new(version);
        conversation.learn();
        let withheld = conversation.withholds("updtr_add name=u interval=1000000 push=true");
        assert_eq!(withheld.is_some(), version == LdmsVersion::Main, "{version:?}: {withheld:?}");

        let mut cluster = VirtualCluster::new(version, &["s1", "a"], NOW_US);
        let named = |verb, name: &str| Command::new(verb).with(Attribute::Name, name);
        let by_regex = |command: Command| command.with(Attribute::Regex, ".*");
        for (daemon, command) in [
            ("s1", named(Verb::Load, "meminfo")),
            ("s1", command("config name=meminfo producer=s1 instance=s1/meminfo")),
            ("s1", named(Verb::Start, "meminfo").with(Attribute::Interval, 1_000_000)),
            ("a", command("prdcr_add name=s1 type=active xprt=sock host=s1 port=1 reconnect=1s")),
            ("a", by_regex(Command::new(Verb::PrdcrStartRegex))),
            ("a", command("updtr_add name=u interval=1000000 push=true")),
            ("a", by_regex(named(Verb::UpdtrPrdcrAdd, "u"))),
            ("a", named(Verb::UpdtrStart, "u")),
        ] {
            assert_eq!(cluster.request(daemon, &command).map(|reply| reply.code), Some(0), "{command}");
        }
        cluster.run_for(10_000_000);
        let is_alive = cluster.request("a", &Command::new(Verb::DaemonStatus)).is_some();
        assert_eq!(is_alive, version != LdmsVersion::Main, "{version:?}");
    }
}

#[test]
fn storage_policy_is_not_lost_by_adding_it_twice() {
    let add = "strgp_add name=p plugin=store_csv container=c schema=meminfo";
    for version in ALL_VERSIONS {
        let mut conversation = Conversation::new(version);
        conversation.send("load name=store_csv");
        conversation.send("config name=store_csv path=/tmp");
        assert!(conversation.withholds(add).is_some(), "the client does not know yet whether the policy exists");
        conversation.learn();
        assert_eq!(conversation.withholds(add), None);
        assert_eq!(conversation.send(add), 0);
        assert!(conversation.withholds(add).is_some());
        // If the command is sent anyway, the daemon rejects it and loses the existing policy.
        assert_eq!(conversation.send(add), 17);
        assert_eq!(conversation.send("strgp_status name=p"), 2);
        assert_eq!(conversation.withholds(add), None);
        assert_eq!(conversation.send(add), 0);
        // Querying the statistics leaks a reference to the policy, which can then never be deleted.
        assert_eq!(conversation.withholds("store_time_stats name=p"), Some(Hazard::StatisticsOfPolicy));
        conversation.send("store_time_stats name=p");
        assert_eq!(conversation.send("strgp_del name=p"), 16);
    }
}
