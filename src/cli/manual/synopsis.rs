//! Formats the arguments of a command for the manual.

use clap::{Arg, ArgAction, Command};

/// Returns the visible arguments of a command: options first, then positional arguments.
pub(super) fn arguments(command: &Command) -> Vec<&Arg> {
    let mut arguments: Vec<&Arg> = command.get_arguments().filter(|arg| !arg.is_hide_set()).collect();
    arguments.sort_by_key(|arg| arg.is_positional());
    arguments
}

/// Returns the placeholder for the value of an argument, such as `FILE` or `NAME...`, or `None` for a flag.
pub(super) fn value(arg: &Arg) -> Option<String> {
    let count = arg.get_num_args()?;
    if !count.takes_values() {
        return None;
    }
    let name = arg.get_value_names().and_then(<[_]>::first).map_or(arg.get_id().as_str(), |name| name.as_str());
    let repeats = count.max_values() > 1 || (arg.is_positional() && matches!(arg.get_action(), ArgAction::Append));
    Some(if repeats { format!("{name}...") } else { name.to_owned() })
}
