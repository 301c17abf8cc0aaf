//! Malformed hostlists, regular expressions and durations, and names that a cluster does not have.

use maestro::config::model::find_daemons;
use maestro::simulation::testbed::golden::compare;
use maestro::util::{Interval, ParseError, hostlist, regex};

use super::CLUSTER;

/// Each case is an input, the byte offset of its error, and the substring that the message must quote, if any.
#[track_caller]
fn assert_parse_errors(golden: &str, parse: fn(&str) -> Option<ParseError>, cases: &[(&str, usize, Option<&str>)]) {
    let mut wording = String::new();
    for &(text, offset, name) in cases {
        let error = parse(text).unwrap_or_else(|| panic!("`{text}` is accepted"));
        assert_eq!(error.offset, offset, "{text}: {error}");
        assert!(name.is_none_or(|name| error.message.contains(name)), "{text}: {error}");
        wording.push_str(&format!("`{text}`\n  {error}\n  help: {}\n", error.help));
    }
    compare(&format!("files/notation/{golden}.txt"), &wording);
}

#[test]
fn malformed_hostlists_are_rejected_at_the_error_position() {
    let cases = [
        ("", 0, None),
        ("a,,b", 2, None),
        ("a,", 2, None),
        ("node 1", 4, None),
        ("node-[1-8", 5, Some("`[`")),
        ("node-1-8]", 8, Some("`]`")),
        ("a[1-[2]]", 4, None),
        ("a[]", 2, None),
        ("a[1,,2]", 4, None),
        ("a[1-]", 4, None),
        ("a[1,x]", 4, Some("`x`")),
        ("a[1-2-3]", 4, Some("`2-3`")),
        ("ä[8-1]", 3, Some("8-1")),
    ];
    assert_parse_errors("hostlists", |text| hostlist::expand(text).err(), &cases);
    assert!(hostlist::expand("a[8-1]").unwrap_err().help.contains("`[1-8]`"));
}

#[test]
fn malformed_regular_expressions_are_rejected_at_the_error_position() {
    let cases = [
        ("*.rdma", 0, Some("`*`")),
        ("a|+", 2, Some("`+`")),
        ("(?:a)", 1, Some("`?`")),
        ("(?i)a", 1, Some("`?`")),
        ("a(?!b)", 2, Some("`?`")),
        ("^*a", 1, Some("`*`")),
        ("ä(b", 2, Some("`(`")),
        ("a(b(c)", 1, Some("`(`")),
        ("node-[1-4", 5, Some("`[`")),
        ("[]", 0, Some("`[`")),
        ("[[:alpha:]", 0, Some("`[`")),
        ("a\\", 1, None),
    ];
    assert_parse_errors("regexes", |text| regex::check(text).err(), &cases);
}

#[test]
fn malformed_durations_are_rejected() {
    let cases = [
        ("", 0, None),
        ("s", 0, Some("`s`")),
        ("-", 0, Some("`-`")),
        ("1.2.3s", 0, Some("`1.2.3s`")),
        (".", 0, Some("`.`")),
        ("soon", 0, Some("`soon`")),
        ("5 parsecs", 0, Some("`parsecs`")),
        ("1.5", 0, Some("`1.5`")),
        ("106751992d", 0, Some("`106751992d`")),
    ];
    assert_parse_errors("durations", |text| Interval::parse(text).err(), &cases);
}

#[test]
fn unknown_daemon_names_are_explained() {
    let cluster = crate::read("ldms.yaml", CLUSTER);
    let names = ["rack", "smapler-1", "rack-[1-2]", "rack-[1-3]", "n09-n12", "sampler-[7", "sampler-[0-999999]"];
    let errors = names.map(|name| format!("`{name}`\n  {}\n", find_daemons(&cluster, &[name]).unwrap_err()));
    compare("files/notation/daemon-names.txt", &errors.concat());
}
