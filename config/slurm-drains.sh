#!/bin/bash
# Keeps the samplers drained whose nodes Slurm has marked down or drained, and leaves all other drains alone. Run it
# from a timer. Its arguments go to maestro_ctrl. Requires jq.
set -euo pipefail

reason='down in Slurm'
marked=$(sinfo --noheader --all --Node --states down,drained --format %N)
nodes=$(maestro_ctrl "$@" nodes --json)

# Prints the samplers that have the drain $1, and for which "marked in Slurm" is $2. The drain is `ours`, or `due`: none,
# or ours with less than a day left.
select_nodes() {
    jq --raw-output --rawfile marked <(echo "$marked") --arg reason "$reason" --arg drain "$1" --argjson wanted "$2" '
        INDEX($marked | split("\n")[]; .) as $slurm
        | def is_ours: .out_of_service.reason == $reason;
          def ends_soon: (.out_of_service.until_ms // infinite) < (now + 86400) * 1000;
          map(select(if $drain == "due" then .out_of_service == null or (is_ours and ends_soon) else is_ours end))
        | .[] | select((($slurm[.name] // $slurm[.host | split(".")[0]]) != null) == $wanted) | .name' <<<"$nodes"
}

# If the timer stops, these drains end within a week.
select_nodes due true | xargs --no-run-if-empty maestro_ctrl "$@" drain --reason "$reason" --for 7d --
select_nodes ours false | xargs --no-run-if-empty maestro_ctrl "$@" undrain --
