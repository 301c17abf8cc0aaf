#!/bin/bash
# Keeps the samplers drained whose nodes Slurm has marked down or drained, and leaves all other drains alone. Run it
# from a timer. Its arguments go to maestro_ctrl. Requires jq.
set -euo pipefail

reason='down in Slurm'
marked=$(sinfo --noheader --all --Node --states down,drained --format %N)
nodes=$(maestro_ctrl "$@" nodes --json)

# Prints the samplers that have the drain $1 (none or ours), and for which "marked in Slurm" is $2.
select_nodes() {
    jq --raw-output --rawfile marked <(echo "$marked") --arg reason "$reason" --arg drain "$1" --argjson wanted "$2" '
        INDEX($marked | split("\n")[]; .) as $slurm
        | map(select(if $drain == "none" then .out_of_service == null else .out_of_service.reason == $reason end))
        | .[] | select((($slurm[.name] // $slurm[.host | split(".")[0]]) != null) == $wanted) | .name' <<<"$nodes"
}

# If the timer stops, these drains end after a week.
select_nodes none true | xargs --no-run-if-empty maestro_ctrl "$@" drain --reason "$reason" --for 7d --
select_nodes ours false | xargs --no-run-if-empty maestro_ctrl "$@" undrain --
