//! Reads lists of running ldmsds: `HOST: ARGUMENTS` in each line, as `pdsh` prints what `ps` says on each host.

use super::script::{Script, Started};

/// The ldmsds of a list, as if a script started them; `None` if the text is no such list.
pub(super) fn read(text: &str) -> Option<Script> {
    let mut list = Script::default();
    for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        let (hosts, words) = line.split_once(':').filter(|(hosts, _)| !hosts.contains(char::is_whitespace))?;
        // `pgrep -a` puts the number of the process before it.
        let words = words.trim_start().trim_start_matches(|c: char| c.is_ascii_digit());
        let mut words = words.split_whitespace().map(str::to_owned);
        if words.next().is_none_or(|program| program.rsplit('/').next() != Some("ldmsd")) {
            list.not_followed.push((index + 1, "this line is not an ldmsd command line".to_owned()));
            continue;
        }
        let started = Started { line: index + 1, arguments: words.collect(), ..Started::default() };
        list.start(started, Some(hosts));
    }
    text.contains("ldmsd").then_some(list)
}
