//! Extends the generated shell completions with daemon names, which the shell queries from the running maestro.

use clap_complete::Shell;
use itertools::Itertools;

/// The program whose commands take names.
pub(super) const PROGRAM: &str = "maestro_ctrl";

const BASH: &str = r#"
_maestro_ctrl_names() {
    _maestro_ctrl "$@"
    local word="${COMP_WORDS[COMP_CWORD]}" before="${COMP_WORDS[COMP_CWORD - 1]}"
    # What follows these is no name.
    case "$before" in -o | --output | --for | --reason | --since | --until | --tolerate | --address | --cluster | --prefix) return ;; esac
    case " ${COMP_WORDS[*]:1:COMP_CWORD-1} " in
        *" status "* | *" nodes "* | *" plan "* | *" events "* | *" drain "* | *" undrain "* | *" pause "* | *" resume "*)
            [[ $word == -* ]] || _maestro_ctrl_add_names "$word" ;;
    esac
}

# Names come from the network. `compgen -W` would expand them, and bash inserts a completion without quoting it.
_maestro_ctrl_add_names() {
    local word=$1 names name quoted
    mapfile -t names <<< "$(maestro_ctrl names 2> /dev/null)"
    for name in "${names[@]}"; do
        [[ $name && $name != -* ]] || continue
        case $word in
            # After an opening quote, only names that need no escaping inside it are offered.
            \'*) [[ $name == "${word:1}"* && $name != *[\'[:cntrl:]]* ]] && COMPREPLY+=("$name") ;;
            \"*) [[ $name == "${word:1}"* && $name != *[\"\$\`\\!\'[:cntrl:]]* ]] && COMPREPLY+=("$name") ;;
            *)
                printf -v quoted %q "$name"
                [[ $name == "$word"* || $quoted == "$word"* ]] && COMPREPLY+=("$quoted") ;;
        esac
    done
    return 0
}
complete -F _maestro_ctrl_names -o nosort -o bashdefault -o default maestro_ctrl
"#;

const ZSH: &str = r#"
_maestro_ctrl_names() {
    local -a names=(${(f)"$(maestro_ctrl names 2> /dev/null)"})
    compadd -- "${(@)names:#-*}"
}
"#;

const FISH: &str = r#"
complete -c maestro_ctrl -n "__fish_seen_subcommand_from status nodes plan events drain undrain pause resume" -f -a "(maestro_ctrl names 2> /dev/null | string match -v -- '-*')"
"#;

/// Adds the completion of daemon names to a `script` that completes commands and options.
pub(super) fn with_names(shell: Shell, script: String) -> String {
    match shell {
        Shell::Bash => script + BASH,
        Shell::Zsh => {
            // The first line, `#compdef`, has to stay first.
            let (first, rest) = script.split_once('\n').unwrap_or((&script, ""));
            let named = |line: &str| {
                if line.contains("::names -- ") || line.contains("::daemons -- ") || line.contains(":daemons -- ") {
                    line.replace(":_default'", ":_maestro_ctrl_names'")
                } else {
                    line.to_owned()
                }
            };
            format!("{first}\n{ZSH}{}\n", rest.lines().map(named).join("\n"))
        }
        _ => script + FISH,
    }
}
