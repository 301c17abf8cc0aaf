//! Calls to people: they name all that has begun or is over since the last one.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::facts::{Condition, Phrase, Tone, in_ms, utc};
use crate::notation::{Name, NameSet, printable};

/// So many calls may come at once.
const AT_ONCE: u64 = 10;
/// After this time there may be one more.
const ONE_MORE_MS: u64 = 300_000;
/// A matter that comes and goes for ever is over when it has been gone for this long.
const LONGEST_CALM_MS: u64 = 3_600_000;

/// A call, in the words of the status. Scripts of operators read its JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct News {
    pub event: Turn,
    /// `alarm` or `warning`; of what ends, how grave it was.
    pub tone: Tone,
    pub what: String,
    pub doing: String,
    /// When the problem began. The value is the same in all notifications from `begins` to `ends`.
    pub since: Option<String>,
    /// Of whom it is told: a hostlist. It is empty if `what` names the only one.
    pub names: String,
    pub count: usize,
    /// Of whom it is over, while it lasts for others.
    pub over: String,
    /// The same for each call about one matter.
    pub key: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Turn {
    Begins,
    /// It concerns others, too, or some of them no more, or has become an alarm.
    Changes,
    /// It is over for all.
    Ends,
}

/// The matters that people have been told, by the keys of the calls. They outlive maestro.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Told {
    matters: BTreeMap<String, Matter>,
    /// The calls so far are made up for at this time. A new start may say all that has happened meanwhile.
    #[serde(skip)]
    spent_until_ms: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Matter {
    /// The gravity that people were told.
    tone: Tone,
    called_ms: u64,
    /// The start that the notifications report, until the problem ends. Earlier releases did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    began_ms: Option<u64>,
    /// How it is told: of other names, or always in the same words.
    phrase: Option<Box<Phrase>>,
    what: String,
    #[serde(with = "together")]
    cases: BTreeMap<Name, Case>,
}

/// One of those that a matter concerns. A matter without names has one, without a name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Case {
    /// 0 if nobody knows.
    since_ms: u64,
    seen_ms: u64,
    is_told: bool,
    /// Since when it is over.
    over_ms: Option<u64>,
    /// How often people have been told that it is over.
    ends: u32,
}

/// The matters of one key, as they are now.
#[derive(Default)]
struct Seen<'f> {
    /// The worst.
    fact: Option<&'f Condition>,
    since_ms: BTreeMap<Name, u64>,
}

impl Told {
    /// Takes all that lasts now as told: at the first start, it is no news.
    pub fn all<'f>(matters: impl Iterator<Item = &'f Condition>, now_ms: u64) -> Told {
        let mut told = Told::default();
        let seen = told.see(matters, now_ms);
        for (key, matter) in &mut told.matters {
            matter.tone = seen[key].fact.map_or(matter.tone, |fact| fact.tone);
            matter.cases.values_mut().for_each(|case| case.is_told = true);
        }
        told
    }

    /// Looks at the matters, the worst first, and says what is to be told now: what has been so for `after`.
    pub fn look<'f>(
        &mut self,
        matters: impl Iterator<Item = &'f Condition>,
        after: Duration,
        now_ms: u64,
    ) -> Vec<News> {
        let after_ms = in_ms(after);
        let seen = self.see(matters, now_ms);
        let mut due: Vec<(Tone, &String, &mut Matter)> = self
            .matters
            .iter_mut()
            .filter_map(|(key, matter)| Some((matter.due(seen[key].fact, after_ms, now_ms)?, key, matter)))
            .collect();
        due.sort_by_key(|(tone, ..)| *tone);
        let mut calls = Vec::new();
        for (tone, key, matter) in due {
            let spent = self.spent_until_ms.saturating_sub(now_ms).div_ceil(ONE_MORE_MS);
            // Nothing is lost by waiting: the next call names all.
            if spent >= AT_ONCE && tone != Tone::Alarm {
                continue;
            }
            self.spent_until_ms = self.spent_until_ms.max(now_ms) + ONE_MORE_MS;
            calls.push(matter.tell(key, seen[key].fact, after_ms, now_ms));
        }
        calls
    }

    /// Forgets those whom nobody misses from now on: nothing of them is over.
    pub fn forget(&mut self, is_missed: impl Fn(&Name) -> bool) {
        self.matters.values_mut().for_each(|matter| matter.cases.retain(|name, _| is_missed(name)));
        self.matters.retain(|_, matter| !matter.cases.is_empty());
    }

    /// Notes what is so now. The answer has an entry for each matter that is kept.
    fn see<'f>(&mut self, matters: impl Iterator<Item = &'f Condition>, now_ms: u64) -> BTreeMap<String, Seen<'f>> {
        let mut all: BTreeMap<String, Seen<'f>> =
            self.matters.keys().map(|key| (key.clone(), Seen::default())).collect();
        for fact in matters.filter(|fact| fact.is_warning()) {
            let seen = all.entry(subject(&fact.key)).or_default();
            seen.fact.get_or_insert(fact);
            for (since_ms, names) in &fact.cases {
                seen.since_ms.extend(names.iter().map(|name| (name.clone(), *since_ms)));
            }
            if fact.cases.is_empty() {
                seen.since_ms.insert(Name::from(""), fact.since_ms.unwrap_or_default());
            }
        }
        for (key, seen) in &all {
            self.matters.entry(key.clone()).or_default().see(seen, now_ms);
        }
        self.matters.retain(|_, matter| !matter.cases.is_empty());
        all
    }
}

impl Matter {
    fn see(&mut self, seen: &Seen<'_>, now_ms: u64) {
        if let Some(fact) = seen.fact {
            (self.phrase, self.what) = (fact.phrase.clone(), fact.what.clone());
        }
        for (name, since_ms) in &seen.since_ms {
            let new = Case { since_ms: *since_ms, seen_ms: now_ms, ..Case::default() };
            let case = self.cases.entry(name.clone()).or_insert(new);
            if case.over_ms.take().is_some() && !case.is_told {
                *case = Case { ends: case.ends, ..new };
            }
        }
        self.cases.retain(|name, case| {
            if seen.since_ms.contains_key(name) {
                return true;
            }
            let over_ms = *case.over_ms.get_or_insert(now_ms);
            case.is_told || (case.ends > 0 && now_ms < over_ms.saturating_add(LONGEST_CALM_MS))
        });
    }

    /// How grave the call is that is due now.
    fn due(&self, fact: Option<&Condition>, after_ms: u64, now_ms: u64) -> Option<Tone> {
        let tone = fact.map_or(Tone::Well, |fact| fact.tone);
        let lasts = |since_ms: u64, for_ms: u64| now_ms >= since_ms.saturating_add(for_ms);
        let is_due = |case: &Case| match case.over_ms {
            None => !case.is_told && lasts(case.began_ms(), after_ms),
            Some(_) => case.is_over(after_ms, now_ms),
        };
        let is_graver = tone < self.tone && self.cases.values().any(|case| case.is_told);
        let is_rested = lasts(self.called_ms, after_ms) || tone == Tone::Alarm;
        ((is_graver || self.cases.values().any(is_due)) && is_rested).then_some(tone.min(self.tone))
    }

    fn tell(&mut self, key: &str, fact: Option<&Condition>, after_ms: u64, now_ms: u64) -> News {
        let reported = self.cases.values().filter(|case| case.is_told || case.over_ms.is_none());
        let began_ms = self.began_ms.or(reported.map(Case::began_ms).min());
        let (mut new, mut over, mut left) = (NameSet::default(), NameSet::default(), NameSet::default());
        for (name, case) in &mut self.cases {
            match (case.is_told, case.over_ms) {
                (false, None) => {
                    case.is_told = true;
                    new.insert(name.clone());
                }
                // Names that are back by now are told with the others.
                (true, Some(_)) if case.ends == 0 || case.is_over(after_ms, now_ms) => {
                    (case.is_told, case.ends) = (false, case.ends.saturating_add(1));
                    over.insert(name.clone());
                }
                (true, _) => {
                    left.insert(name.clone());
                }
                (false, Some(_)) => {}
            }
        }
        let event = match (new.is_empty(), left.is_empty()) {
            (true, true) => Turn::Ends,
            (false, true) if over.is_empty() => Turn::Begins,
            _ => Turn::Changes,
        };
        let before = self.tone;
        self.tone = fact.map_or(before, |fact| fact.tone);
        self.called_ms = now_ms;
        self.began_ms = if event == Turn::Ends { None } else { began_ms };
        let what = self.words(&new, &over, &left);
        let told = match event {
            Turn::Ends => &over,
            // It has become graver.
            _ if new.is_empty() && over.is_empty() => &left,
            _ => &new,
        };
        let is_in_words = self.phrase.as_ref().is_none_or(|phrase| phrase.has_name_of(told));
        let told = if is_in_words { NameSet::default() } else { told.clone() };
        News {
            event,
            tone: if event == Turn::Ends { before } else { self.tone },
            what: printable(&what).into_owned(),
            doing: match fact {
                Some(fact) if event != Turn::Ends => printable(&fact.doing).into_owned(),
                _ => "It is over.".to_owned(),
            },
            since: began_ms.map(utc),
            names: told.folded(),
            count: told.len(),
            over: if event == Turn::Changes { over.folded() } else { String::new() },
            key: key.to_owned(),
        }
    }

    fn words(&self, new: &NameSet, over: &NameSet, left: &NameSet) -> String {
        let Some(phrase) = &self.phrase else { return self.what.clone() };
        let begun = match left.len() {
            0 => phrase.begun(new),
            rest => format!("{}, {} in all", phrase.begun(new), new.len() + rest),
        };
        match (new.len(), over.len(), left.len()) {
            (0, 0, _) => phrase.begun(left),
            (0, _, 0) => phrase.over(over),
            (0, gone, rest) => format!("{}, {rest} left", phrase.over_for(gone)),
            (_, 0, _) => begun,
            (_, gone, _) => format!("{begun}; {}", phrase.over_for(gone)),
        }
    }
}

impl Case {
    /// When the problem began for this name or, if that is unknown, when maestro first saw it.
    fn began_ms(&self) -> u64 {
        if self.since_ms == 0 { self.seen_ms } else { self.since_ms }
    }

    /// Whether it has been over for long enough. People who are called again and again by something that comes and goes stop
    /// listening.
    fn is_over(&self, after_ms: u64, now_ms: u64) -> bool {
        let calm_ms = after_ms.saturating_mul(1 << self.ends.min(12)).min(LONGEST_CALM_MS.max(after_ms));
        self.is_told && self.over_ms.is_some_and(|over_ms| now_ms >= over_ms.saturating_add(calm_ms))
    }
}

/// Writes the names together of which the same has been told: there may be thousands.
mod together {
    use serde::{Deserializer, Serializer};

    use super::*;

    pub(super) fn serialize<S: Serializer>(cases: &BTreeMap<Name, Case>, serializer: S) -> Result<S::Ok, S::Error> {
        let mut alike: BTreeMap<Case, NameSet> = BTreeMap::new();
        for (name, case) in cases {
            alike.entry(*case).or_default().insert(name.clone());
        }
        serializer.collect_seq(alike)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<Name, Case>, D::Error> {
        let alike = Vec::<(Case, NameSet)>::deserialize(deserializer)?;
        Ok(alike
            .into_iter()
            .flat_map(|(case, names)| names.iter().map(|name| (name.clone(), case)).collect::<Vec<_>>())
            .collect())
    }
}

/// The subject of a key. The reason and numbers may change while that lasts.
fn subject(key: &str) -> String {
    let about = key.split_once(": ").map_or(key, |(about, _)| about);
    let is_number = |word: &&str| word.trim_end_matches('%').parse::<f64>().is_ok();
    about.split_whitespace().filter(|word| !is_number(word)).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const AFTER: Duration = Duration::from_secs(30);

    fn samplers(names: &[&str], tone: Tone) -> Condition {
        let phrase = Phrase::new("sampler", "{are} down", "{are} up again");
        let cases = names.iter().map(|name| (1_000, NameSet::from_iter([Name::from(*name)]))).collect();
        Condition { key: "samplers: refused".into(), tone, phrase: Some(phrase.into()), cases, ..Condition::default() }
    }

    fn matter(key: &str, tone: Tone) -> Condition {
        Condition { key: key.into(), tone, what: format!("{key} is wrong"), ..Condition::default() }
    }

    /// The calls for a cluster that has these matters at each time, and is looked at every 10 s for so long.
    fn told(told: &mut Told, seconds: std::ops::Range<u64>, matters: impl Fn(u64) -> Vec<Condition>) -> Vec<String> {
        let news = seconds.step_by(10).flat_map(|time| told.look(matters(time).iter(), AFTER, 1_000 * time));
        news.map(|news| format!("{:?} {:?} {} [{}] over [{}]", news.event, news.tone, news.what, news.names, news.over))
            .collect()
    }

    #[test]
    fn whoever_joins_or_is_back_is_told_by_name_and_what_lasts_is_told_once() {
        let mut people = Told::default();
        let down = |time| match time {
            0..500 => vec![samplers(&["n1"], Tone::Warning)],
            500..900 => vec![samplers(&["n1", "n2", "n3"], Tone::Warning)],
            900..1_500 => vec![samplers(&["n1"], Tone::Warning)],
            _ => Vec::new(),
        };
        assert_eq!(
            told(&mut people, 10..3_000, down),
            [
                "Begins Warning 1 sampler is down [n1] over []",
                "Changes Warning 2 samplers are down, 3 in all [n[2-3]] over []",
                "Changes Warning 2 samplers are up again, 1 left [] over [n[2-3]]",
                "Ends Warning 1 sampler is up again [n1] over []",
            ]
        );
    }

    #[test]
    fn nothing_is_over_of_whoever_was_taken_out_of_service() {
        let mut people = Told::default();
        assert_eq!(told(&mut people, 10..200, |_| vec![samplers(&["n1", "n2"], Tone::Warning)]).len(), 1);
        people.forget(|name| **name != *"n1");
        let left = |time| if time < 900 { vec![samplers(&["n2"], Tone::Warning)] } else { Vec::new() };
        assert_eq!(told(&mut people, 200..2_000, left), ["Ends Warning 1 sampler is up again [n2] over []"]);
    }

    #[test]
    fn what_was_told_before_a_restart_is_not_told_again_and_what_has_begun_since_is() {
        let mut people = Told::default();
        let down = |names: &'static [&str]| move |_| vec![samplers(names, Tone::Warning)];
        assert_eq!(told(&mut people, 100..200, down(&["n1"])).len(), 1);
        let mut next: Told = serde_json::from_str(&serde_json::to_string(&people).unwrap()).unwrap();
        assert_eq!(next.matters, people.matters);
        let expected = ["Changes Warning 1 sampler is down, 2 in all [n2] over []"];
        assert_eq!(told(&mut next, 300..900, down(&["n1", "n2"])), expected);
        let mut first = Told::all([samplers(&["n1"], Tone::Warning)].iter(), 0);
        assert_eq!(told(&mut first, 10..900, down(&["n1"])), [""; 0], "no storm at the first start");
    }

    #[test]
    fn what_is_over_in_a_moment_is_not_told_and_what_gets_graver_is() {
        let mut people = Told::default();
        let blip = |time| if time < 30 { vec![matter("etcd", Tone::Warning)] } else { Vec::new() };
        assert_eq!(told(&mut people, 10..900, blip), [""; 0]);
        let graver = |time| vec![matter("etcd", if time < 2_000 { Tone::Warning } else { Tone::Alarm })];
        let expected = ["Begins Warning etcd is wrong [] over []", "Changes Alarm etcd is wrong [] over []"];
        assert_eq!(told(&mut people, 1_000..9_000, graver), expected);
    }

    #[test]
    fn what_comes_and_goes_is_told_less_and_less_often_and_hides_no_other() {
        let day_s = 86_400;
        for period_s in [80, 600, 3000] {
            let mut people = Told::default();
            let flapping = |time| {
                let mut down = if time % period_s < period_s / 2 { vec!["n1"] } else { Vec::new() };
                down.extend((time >= day_s).then_some("n2"));
                if down.is_empty() { Vec::new() } else { vec![samplers(&down, Tone::Warning)] }
            };
            let first = told(&mut people, 10..day_s, flapping);
            assert!((1..=16).contains(&first.len()), "{period_s}: {first:#?}");
            let next = told(&mut people, day_s..day_s + 600, flapping);
            assert!(next.iter().any(|call| call.contains("[n2]")), "{period_s}: {next:#?}");
        }
    }

    #[test]
    fn of_thousands_of_matters_few_are_told_at_once_and_an_alarm_never_waits() {
        let mut people = Told::default();
        let all = |_| (0..10_000).map(|n| matter(&format!("a{n}x"), Tone::Warning)).collect();
        assert_eq!(told(&mut people, 10..300, all).len(), 10);
        let with_alarm = |time| [vec![matter("b", Tone::Alarm)], all(time)].concat();
        assert_eq!(told(&mut people, 300..360, with_alarm), ["Begins Alarm b is wrong [] over []"]);
    }

    #[test]
    fn since_is_the_start_of_the_problem_in_each_of_its_notifications() {
        let down = |cases: &[(u64, &str)]| {
            let cases = cases.iter().map(|(since_s, name)| (since_s * 1_000, NameSet::from_iter([Name::from(*name)])));
            vec![Condition { cases: cases.collect(), ..samplers(&[], Tone::Warning) }]
        };
        let problems = |time_s| match time_s {
            60..500 => down(&[(60, "n1")]),
            500..900 => down(&[(60, "n1"), (500, "n2")]),
            900..1_500 => down(&[(500, "n2")]),
            3_600..4_000 => down(&[(3_600, "n1")]),
            _ => Vec::new(),
        };
        let mut state = Told::default();
        let mut notifications = Vec::new();
        for time_s in (10..5_000).step_by(10) {
            notifications.extend(state.look(problems(time_s).iter(), AFTER, 1_000 * time_s));
            // maestro may restart at any moment.
            state = serde_json::from_str(&serde_json::to_string(&state).unwrap()).unwrap();
        }
        let seen: Vec<_> = notifications.iter().map(|news| (news.event, news.since.as_deref())).collect();
        let (first, second) = (Some("1970-01-01T00:01:00Z"), Some("1970-01-01T01:00:00Z"));
        let expected = [
            (Turn::Begins, first),
            (Turn::Changes, first),
            (Turn::Changes, first),
            (Turn::Ends, first),
            (Turn::Begins, second),
            (Turn::Ends, second),
        ];
        assert_eq!(seen, expected);
    }

    #[test]
    fn a_problem_that_an_earlier_release_has_reported_ends_with_its_start() {
        let stored = r#"{"matters":{"samplers":{"tone":"warning","called_ms":90000,"phrase":null,"what":"down",
            "cases":[[{"since_ms":60000,"seen_ms":61000,"is_told":true,"over_ms":null,"ends":0},["n1"]]]}}}"#;
        let mut state: Told = serde_json::from_str(stored).unwrap();
        state.look([].into_iter(), AFTER, 200_000);
        let ended = state.look([].into_iter(), AFTER, 300_000);
        assert_eq!((ended[0].event, ended[0].since.as_deref()), (Turn::Ends, Some("1970-01-01T00:01:00Z")));
    }

    #[test]
    fn a_script_finds_what_it_needs() {
        let fact = Condition { doing: "Refused.".into(), ..samplers(&["node-1", "node-2"], Tone::Alarm) };
        let mut people = Told::default();
        people.look([&fact].into_iter(), AFTER, 10_000);
        let news = people.look([&fact].into_iter(), AFTER, 40_000);
        let expected = serde_json::json!([{
            "event": "begins", "tone": "alarm", "what": "2 samplers are down", "doing": "Refused.",
            "since": "1970-01-01T00:00:01Z", "names": "node-[1-2]", "count": 2, "over": "", "key": "samplers",
        }]);
        assert_eq!(serde_json::to_value(news).unwrap(), expected);
    }
}
