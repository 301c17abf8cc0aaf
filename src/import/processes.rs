//! Parses lists of running ldmsd processes. Each line is `HOST: ARGUMENTS`, as `pdsh` prints the output of `ps`.

use super::script::{Invocation, Script};

/// Returns the listed daemons as if a script had started them, or `None` if the text is not a process list.
pub(super) fn read(text: &str) -> Option<Script> {
    let mut list = Script::default();
    for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        let (hosts, words) = line.split_once(':').filter(|(hosts, _)| !hosts.contains(char::is_whitespace))?;
        // `pgrep -a` prints the process ID first.
        let words = words.trim_start().trim_start_matches(|c: char| c.is_ascii_digit());
        let mut words = words.split_whitespace().map(str::to_owned);
        if words.next().is_none_or(|program| program.rsplit('/').next() != Some("ldmsd")) {
            list.not_followed.push((index + 1, "this line is not an ldmsd command line".to_owned()));
            continue;
        }
        let started = Invocation { line: index + 1, arguments: words.collect(), ..Invocation::default() };
        list.start(started, Some(hosts));
    }
    text.contains("ldmsd").then_some(list)
}
