//! Picks what an aggregator's subscriptions have received out of all its streams and message tags. No decision reads it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::view::DaemonView;
use crate::agent::query::message_counts::MessageCounts;
use crate::config::model::{MessagingService, Subscription};
use crate::ldmsd::Observation;
use crate::ldmsd::status::Received;
use crate::report::status::{Arrivals, Subscribed, SubscriptionKind};
use crate::util::excerpt;
use crate::util::regex::Pattern;

/// Publishers choose the tags, and an expression can match any number of them.
const MAX_TAGS_PER_SUBSCRIPTION: usize = 20;

/// Returns the services that a survey asks for their counters.
pub(crate) fn services_to_query(subscriptions: &[Subscription], observed: &Observation) -> Vec<MessagingService> {
    let is_used = |service: &MessagingService| subscriptions.iter().any(|subscription| service.carries(subscription));
    let is_safe =
        |service: &MessagingService| *service == MessagingService::Streams || observed.build.has_message_statistics();
    MessagingService::ALL.into_iter().filter(is_used).filter(is_safe).collect()
}

/// Returns the subscriptions for which a survey has counters.
pub(crate) fn surveyed(subscriptions: &[Subscription], received: &MessageCounts) -> Vec<Subscribed> {
    let count = |(kind, name): (SubscriptionKind, &str)| {
        let service =
            if kind == SubscriptionKind::Stream { MessagingService::Streams } else { MessagingService::Messages };
        let mut arrivals = arrivals_of(kind, name, received.get(&service)?);
        arrivals.sort_by_key(|each| Reverse(each.last_ms));
        let unlisted = arrivals.len().saturating_sub(MAX_TAGS_PER_SUBSCRIPTION);
        arrivals.truncate(MAX_TAGS_PER_SUBSCRIPTION);
        arrivals.sort_by(|one, other| one.name.cmp(&other.name));
        Some(Subscribed { kind, name: name.to_owned(), received: Some(arrivals), unlisted })
    };
    distinct(subscriptions).into_iter().filter_map(count).collect()
}

/// Returns all subscriptions of an aggregator for the status. `view` is `None` if it does not respond.
pub(crate) fn status(subscriptions: &[Subscription], view: Option<&DaemonView>) -> Vec<Subscribed> {
    let describe = |(kind, name): (SubscriptionKind, &str)| {
        let mut surveyed = view.into_iter().flat_map(|view| &view.subscriptions);
        let found = surveyed.find(|each| each.kind == kind && each.name == name).cloned();
        found.unwrap_or_else(|| Subscribed { kind, name: name.to_owned(), received: None, unlisted: 0 })
    };
    distinct(subscriptions).into_iter().map(describe).collect()
}

/// Subscriptions that differ only in their producers share the counters of ldmsd.
fn distinct(subscriptions: &[Subscription]) -> BTreeSet<(SubscriptionKind, &str)> {
    let kind = |each: &Subscription| {
        if each.stream.is_some() { SubscriptionKind::Stream } else { SubscriptionKind::MessageTag }
    };
    subscriptions.iter().filter_map(|each| Some((kind(each), each.sources().next()?))).collect()
}

fn arrivals_of(kind: SubscriptionKind, subscribed: &str, received: &BTreeMap<String, Received>) -> Vec<Arrivals> {
    let pattern = if kind == SubscriptionKind::MessageTag { Pattern::new(subscribed) } else { None };
    let is_match = |name: &str| name == subscribed || pattern.as_ref().is_some_and(|pattern| pattern.is_match(name));
    let arrivals = |(name, received): (&String, &Received)| {
        Some(Arrivals { name: excerpt(name), count: received.count, last_ms: received.last?.as_millis() })
    };
    received.iter().filter(|(name, _)| is_match(name)).filter_map(arrivals).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::Build;
    use crate::ldmsd::LdmsVersion;
    use crate::util::WallTime;

    fn stream(name: &str) -> Subscription {
        Subscription { stream: Some(name.to_owned()), ..Subscription::default() }
    }

    fn tag(expression: &str) -> Subscription {
        Subscription { message_tag: Some(expression.to_owned()), ..Subscription::default() }
    }

    /// Each name has as many messages as its position, counted from 1, and a later last message than the previous one.
    fn received(names: impl IntoIterator<Item = impl ToString>) -> BTreeMap<String, Received> {
        let counters = (1..).map(|count| Received { count, last: Some(WallTime::from_millis(count)) });
        names.into_iter().map(|name| name.to_string()).zip(counters).collect()
    }

    fn counts(subscribed: &Subscribed) -> Option<Vec<(&str, u64)>> {
        Some(subscribed.received.as_ref()?.iter().map(|each| (each.name.as_str(), each.count)).collect())
    }

    #[test]
    fn stream_is_matched_by_its_name_and_a_tag_by_its_expression() {
        let subscriptions = [stream("io"), stream("io"), stream("quiet"), tag("^io")];
        let names = ["io", "io2", "other"];
        let surveyed = surveyed(&subscriptions, &MessagingService::ALL.map(|each| (each, received(names))).into());
        assert_eq!(
            Vec::from_iter(surveyed.iter().map(counts)),
            [Some(vec![("io", 1)]), Some(vec![]), Some(vec![("io", 1), ("io2", 2)])]
        );
    }

    #[test]
    fn service_without_a_reply_is_unknown_and_leaves_the_other_one_known() {
        let subscriptions = [stream("io"), tag("io")];
        let received = [(MessagingService::Messages, received(["io"]))].into();
        let view = DaemonView { subscriptions: surveyed(&subscriptions, &received), ..DaemonView::default() };
        assert_eq!(
            Vec::from_iter(status(&subscriptions, Some(&view)).iter().map(counts)),
            [None, Some(vec![("io", 1)])]
        );
    }

    #[test]
    fn only_the_tags_with_the_newest_messages_are_listed() {
        let received = [(MessagingService::Messages, received((1..=500).map(|job| format!("job{job}"))))].into();
        let [subscribed] = &surveyed(&[tag("job")], &received)[..] else { panic!("one subscription") };
        assert_eq!(Vec::from_iter(counts(subscribed).unwrap().iter().map(|each| each.1)), Vec::from_iter(481..=500));
        assert_eq!(subscribed.unlisted, 480);
    }

    #[test]
    fn only_services_that_are_subscribed_to_and_survive_it_are_queried() {
        let queried = |subscriptions: &[Subscription], ldms, version: &str| {
            services_to_query(
                subscriptions,
                &Observation { build: Build::of(Some(ldms), version.into()), ..Observation::default() },
            )
        };
        assert_eq!(queried(&[], LdmsVersion::Main, "4.5.1.333-d983"), []);
        assert_eq!(queried(&[tag("io")], LdmsVersion::Main, "4.5.1.333-d983"), [MessagingService::Messages]);
        for (ldms, version) in [
            (LdmsVersion::V44, ""),
            (LdmsVersion::V45, "4.5.3"),
            (LdmsVersion::Main, "4.5.1.99-abcde"),
            (LdmsVersion::Main, "4.6.0"),
        ] {
            assert_eq!(queried(&[stream("io"), tag("io")], ldms, version), [MessagingService::Streams], "{version}");
        }
    }
}
