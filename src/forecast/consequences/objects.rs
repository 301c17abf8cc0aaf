//! Compares the objects of daemons that stay: what each would be made of if it were empty now, by the commands that it
//! would be sent. Then says what follows from each that comes, goes or changes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Load, Loss, differing, losses};
use crate::desired::{Advertising, Change, DaemonConfig, LastApplied, Roles, Site, Step, Subject, changes};
use crate::ldmsd::{Attribute, Numbering, Observation, Verb};
use crate::notation::secrets::{hide, is_secret};
use crate::notation::{Name, excerpt};

/// The options of an object as its commands have them. A repeated one has all its values.
type Options = BTreeMap<String, String>;
pub(super) type Objects = BTreeMap<Subject, Options>;

impl Load<'_> {
    /// Compares the daemons that both configurations have. What makes a daemon an aggregator is compared only where it
    /// goes on in its group.
    pub(super) fn compare_objects(&mut self) {
        let Load { before, after, .. } = *self;
        let sites = [before, after];
        // Daemons for which nothing differs but their groups change alike, so that one of thousands is compared for all.
        let mut alike: BTreeMap<_, Vec<&Name>> = BTreeMap::new();
        for daemon in after.cluster.daemons.keys() {
            let former = after.relations.group_of(daemon).map(|group| self.formers.get(group).copied());
            if former == before.relations.group_of(daemon).map(Some)
                && sites.iter().all(|site| site.cluster.is_managed(daemon))
            {
                let [was, is] = sites.map(|site| (site.cluster.daemons.get(daemon), site.advertisers.get(daemon)));
                let groups = sites.map(|Site { relations, .. }| {
                    (
                        relations.group_of(daemon),
                        relations.sampler_groups_of(daemon),
                        Vec::from_iter(relations.groups_above(daemon)),
                    )
                });
                alike.entry(((was != is).then_some(daemon), groups)).or_default().push(daemon);
            }
        }
        for daemons in alike.values() {
            let [mut was, is] = sites.map(|site| config(site, daemons[0]));
            // Updaters are numbered over the whole YAML. Another number changes nothing.
            for (was, is) in was.updaters.iter_mut().zip(&is.updaters) {
                was.updater.name.clone_from(&is.name);
            }
            let (was, mut is) = (objects(&was), objects(&is));
            let mut pairs = Vec::new();
            for (object, options) in &was {
                // A plugin that goes while another with the same options comes has got another name.
                let is_alike = |other: &Subject, now: &mut Options| {
                    matches!((object, other), (Subject::Plugin(_), Subject::Plugin(_)))
                        && !was.contains_key(other)
                        && differing(options, now).iter().all(|option| *option == "instance")
                };
                pairs.push((
                    object,
                    Some(options),
                    is.remove_entry(object).or_else(|| is.extract_if(.., is_alike).next()),
                ));
            }
            pairs.extend(is.iter().map(|(object, options)| (object, None, Some((object.clone(), options.clone())))));
            for (object, was, now) in pairs {
                let fate = match (was, &now) {
                    (None, _) => "is new".to_owned(),
                    (_, None) => "leaves the configuration".to_owned(),
                    (_, Some((other, _))) if other != object => format!("becomes the {other}"),
                    (Some(was), Some((_, is))) if was == is => continue,
                    // A variable has one value, often another one on each daemon, and the options of a domain are secret.
                    _ if matches!(object, Subject::Environment(_) | Subject::AuthDomain(_)) => "changes".to_owned(),
                    (Some(was), Some((_, is))) => format!("changes its {}", edits(was, is)),
                };
                if let Some((loss, then)) = judge(after, daemons[0], object, was, now.as_ref()) {
                    self.say(
                        daemons.iter().copied(),
                        loss,
                        format!("the {object} {fate}; {then}").trim_end_matches("; "),
                    );
                }
            }
        }
    }
}

/// The loss when an object of a daemon `was` one way and is `now` another, with its words; `None` if nobody notices.
fn judge(
    site: &Site,
    daemon: &Name,
    object: &Subject,
    was: Option<&Options>,
    now: Option<&(Subject, Options)>,
) -> Option<(Loss, String)> {
    use Subject::{
        Advertiser, AuthDomain, Environment, Listener, LogFile, Plugin, ProducerListener, Service, Setting,
        StoragePolicy, Subscription, Updater,
    };
    let (is_renamed, is) = (now.is_some_and(|(other, _)| other != object), now.map(|(_, is)| is));
    let changed = was.zip(is).map(|(was, is)| differing(was, is)).unwrap_or_default();
    let interval_us = |options: Option<&Options>| options?.get("interval")?.parse::<u64>().ok();
    let is_taken_running = changed == ["perm"] || changed.iter().all(|option| ["interval", "offset"].contains(option));
    let samples = was.or(is)?.contains_key("interval");
    let groups = site.relations.groups_above(daemon).chain(site.relations.group_of(daemon));
    let is_subscribed_to = groups.map(|group| &site.cluster.groups[group]).any(|group| !group.subscriptions.is_empty());
    let anew = losses::of_new_connection(site, daemon);
    let (loss, then) = match (object, was, is) {
        (Environment(_) | Setting(_) | Listener(_) | Subscription(_), _, None) => {
            (Loss::Nothing, "it stays until the daemon restarts")
        }
        (Environment(_), ..) => (Loss::Nothing, "running plugins notice when they start anew"),
        (AuthDomain(_), Some(_), Some(_)) | (ProducerListener(_), _, None) => {
            (Loss::Nothing, "connections that exist go on as they are")
        }
        // Subscriptions need a connection that was made after the service was switched on.
        (Service(_), None, _) if is_subscribed_to => {
            return Some((anew, format!("producers are connected anew, and {anew}")));
        }
        (Setting(_) | LogFile | Service(_) | AuthDomain(_), ..) => return None,
        // A store comes and goes with its policies.
        (Plugin(_), None, _) | (Plugin(_), _, None) if !samples => return None,
        (_, None, _) => (Loss::Nothing, ""),
        // It is stopped, which ends the connection. Another aggregator may be told of the daemon as well.
        (Advertiser(_), _, None) if site.relations.groups_above(daemon).next().is_some() => {
            return Some((anew, format!("where it is in use, {anew}")));
        }
        (StoragePolicy(_), _, None) => (Loss::Data, "what only it stored is no longer stored"),
        (Updater(_), _, None) => (Loss::Data, "what only it fetched is no longer fetched"),
        (_, _, None) => (Loss::Data, "its data end"),
        (Listener(_) | ProducerListener(_) | Advertiser(_), ..) => {
            (Loss::Nothing, "the former one stays until the daemon restarts")
        }
        (StoragePolicy(_), ..) if changed.contains(&"schema") || changed.contains(&"regex") => {
            (Loss::Data, "what it no longer selects is not stored")
        }
        (Updater(_), ..) if interval_us(is) > interval_us(was).max(Some(losses::kept_us(site))) => {
            (Loss::Data, "samples in between are no longer fetched")
        }
        // A sampler takes another schedule or permission while it runs. Otherwise it is loaded anew, with its sets.
        (Plugin(_), ..) if samples && (is_renamed || !is_taken_running) => {
            let loss = losses::of_new_set(site, daemon, interval_us(is));
            let effects = [
                (changed.contains(&"instance"), ", its sets change their names"),
                (changed.contains(&"producer"), ", its data name another producer"),
                (changed.contains(&"component_id"), ", its data get another component_id"),
                (
                    site.relations.collected_by(daemon).len() > 1,
                    ", with ldmsd 4.5.1, the other sets there may lose one as well",
                ),
            ];
            let effects: String = effects.into_iter().filter_map(|(holds, effect)| holds.then_some(effect)).collect();
            return Some((loss, format!("{loss}{effects}")));
        }
        // Stores and policies are replaced between two ticks, and a new updater begins before the former one ends.
        _ => (Loss::Nothing, "no sample is lost"),
    };
    Some((loss, then.to_owned()))
}

/// `interval from 1s to 2s, password`: without secrets, and without values that differ from daemon to daemon.
pub(super) fn edits(was: &Options, is: &Options) -> String {
    let edit = |option: &str| {
        if is_secret(option) || ["component_id", "host", "instance", "producer"].contains(&option) {
            return option.to_owned();
        }
        let [was, is] = [was, is].map(|options| {
            let value = options.get(option).map_or("nothing", String::as_str);
            let us = value.parse().ok().filter(|_| ["flush", "interval", "offset", "reconnect"].contains(&option));
            us.map_or(excerpt(value), |us| humantime::format_duration(Duration::from_micros(us)).to_string())
        });
        format!("{option} from {was} to {is}")
    };
    differing(was, is).into_iter().map(edit).collect::<Vec<_>>().join(", ")
}

/// The configuration of a daemon, apart from its producers.
fn config(site: &Site, daemon: &Name) -> DaemonConfig {
    let advertisers = site.advertisers.get(daemon).cloned().unwrap_or_default();
    let advertising = Some(Advertising { advertisers, starts_what_comes: false });
    site.daemon_config(daemon, &Roles { advertising, ..Roles::default() }, &Observation::default())
}

/// The objects that an empty daemon would be given.
pub(super) fn objects(config: &DaemonConfig) -> Objects {
    let changes = changes(config, &Observation::default(), &LastApplied::default(), Numbering::V45);
    let object = |change: Change| {
        let options = options(&change.steps);
        match (&change.subject, options.get("host"), options.get("port")) {
            // Its name begins with that of its daemon.
            (Subject::Advertiser(_), Some(host), Some(port)) => {
                (Subject::Advertiser(format!("to {host}:{port}").into()), options)
            }
            _ => (change.subject, options),
        }
    };
    changes.into_iter().map(object).collect()
}

fn options(steps: &[Step]) -> Options {
    let mut options = Options::new();
    let mut add = |option: &str, value: &str| {
        let values = options.entry(option.to_owned()).or_default();
        if !values.is_empty() {
            values.push(',');
        }
        values.push_str(value);
    };
    for command in steps.iter().map(|step| &step.command) {
        for (attribute, value) in &command.attributes {
            match (command.verb, attribute) {
                // Every policy is for all producers.
                (_, Attribute::Name) | (Verb::StrgpPrdcrAdd, _) => {}
                (Verb::UpdtrPrdcrAdd, _) => add("producers", value),
                (Verb::UpdtrMatchAdd, _) => add("sets", value),
                (_, Attribute::String) => {
                    let public = hide(value, is_secret);
                    for word in public.split_whitespace() {
                        let (option, value) = word.split_once('=').unwrap_or((word, ""));
                        add(option, value);
                    }
                    // Another secret is a change, too. A quoted one may consist of several words.
                    let mut secret = "";
                    for word in value.split_whitespace().filter(|word| !public.contains(word)) {
                        secret = word.split_once('=').map_or(secret, |(option, _)| option);
                        add(secret, word);
                    }
                }
                _ => add(&attribute.to_string(), value),
            }
        }
    }
    options
}
