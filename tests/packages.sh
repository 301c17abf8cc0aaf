#!/usr/bin/env bash
# Builds the packages and tests each one in a minimal Debian container. Runs config/small.yaml under both units, and
# checks what the manual says about upgrades, stopping the services and removing the package.
#
#   LDMS=/opt/ovis [PREVIOUS=DIR] tests/packages.sh [deb|rpm]
#
# LDMS is the installation prefix of a real LDMS. With PREVIOUS, the upgrade starts from the packages of an earlier
# release in DIR. Requires root.
set -euo pipefail

units=(maestro maestro-local)
parser=/usr/libexec/maestro/ldmsd_yaml_parser

fail() {
    echo "packages.sh: $*" >&2
    exit 1
}

# Fails unless $1 has the value $3. $2 is the actual value.
expect() { [ "$2" = "$3" ] || fail "$1: expected '$3', found '$2'"; }

# Waits up to 60 s for a command to succeed.
eventually() {
    for _ in {1..60}; do
        if "$@"; then return; fi
        sleep 1
    done
    fail "timed out: $*"
}

main_pid() { systemctl show --property MainPID --value "$1"; }
# Prints the result of `systemctl $1` for both units on one line.
states() { systemctl "$1" "${units[@]}" | xargs || true; }
ldmsds() { pgrep --exact ldmsd | xargs || true; }
has_ldmsds() { [ "$(ldmsds | wc -w)" -eq "$1" ]; }
is_collecting() { systemctl status maestro | grep 'Status: "All 4 producers are collected"'; }

# Installs the package in /trial/$1, even if that version is installed already.
install_package() {
    if [ "$kind" = deb ]; then
        apt install --reinstall --yes "/trial/$1"/*
    else
        # RPM does not know which packages Debian has installed.
        rpm --upgrade --replacepkgs --nodeps --verbose "/trial/$1"/*
    fi
}

check_upgrade() {
    echo "--- upgrade"
    eventually is_collecting
    eventually grep --quiet --no-messages '^[0-9]' /tmp/ldms/small/meminfo
    sleep 5
    local rows daemons maestro permissions
    permissions=$(stat --format '%a %U:%G' /etc/maestro/etcd.yaml)
    rows=$(wc -l </tmp/ldms/small/meminfo) daemons=$(ldmsds) maestro=$(main_pid maestro)
    install_package second
    sleep 15
    [ "$(main_pid maestro)" != "$maestro" ] || fail "the upgrade did not restart maestro"
    expect "ldmsds after the upgrade" "$(ldmsds)" "$daemons"
    expect "etcd.yaml after the upgrade" "$(stat --format '%a %U:%G' /etc/maestro/etcd.yaml)" "$permissions"
    expect "units after the upgrade" "$(states is-enabled)" "enabled enabled"
    # Each producer has one sample per second. The store's buffer can end in the middle of the last row.
    tail -n "+$rows" /tmp/ldms/small/meminfo | head -n -1 | awk -F, '
        $3 in last && $1 - last[$3] > 1.5 { print "lost: " $3 " from " last[$3] " to " $1; lost = 1 }
        { last[$3] = $1; samples++ }
        END { print samples " samples of " length(last) " producers"; exit lost || length(last) != 4 }'
    maestro_ctrl status
    systemctl --no-pager --lines 5 status "${units[@]}"
}

check_parser_link() {
    echo "--- ldmsd_yaml_parser"
    expect "target of $parser" "$(readlink --canonicalize $parser)" /usr/bin/maestro_ctrl
    $parser --ldms_config /etc/maestro/maestro.yaml --daemon_name node-1 | grep meminfo
    expect "files that would conflict with LDMS" "$(find /usr -xdev -name 'ldmsd_yaml_parser*')" $parser
}

check_licenses_and_manual() {
    echo "--- licenses and manual"
    for text in 'name: ring$' 'name: tokio$' 'Apache License'; do
        grep --quiet "$text" /usr/share/licenses/maestro/crates.yaml
    done
    test -e /usr/share/doc/maestro/html/src/guide/conditions.html
    expect "sources in the manual" "$(find /usr/share/doc/maestro -name '*.md' -o -name '*.rs' -o -name 'package*')" ""
}

check_killed_ldmsd() {
    echo "--- killed ldmsd"
    # A real out-of-memory kill needs the memory controller of cgroup v2, which a container often lacks.
    for unit in "${units[@]}"; do
        expect "OOMPolicy of $unit" "$(systemctl show --property OOMPolicy --value "$unit")" continue
    done
    local killed others
    read -r killed others <<<"$(ldmsds)"
    kill -KILL "$killed"
    eventually test ! -e "/proc/$killed"
    eventually has_ldmsds 7
    for pid in $others; do kill -0 "$pid"; done

    echo "--- killed maestro_ctrl"
    kill -KILL "$(main_pid maestro-local)"
    for pid in $others; do eventually test ! -e "/proc/$pid"; done
    eventually has_ldmsds 7
}

check_policy() {
    echo "--- policy-rc.d"
    printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
    chmod +x /usr/sbin/policy-rc.d
    local maestro
    maestro=$(main_pid maestro)
    install_package second
    apt remove --yes maestro
    install_package second
    expect "PID of maestro" "$(main_pid maestro)" "$maestro"
    expect "units that policy-rc.d protects" "$(states is-active)" "active active"
    rm /usr/sbin/policy-rc.d
}

check_reinstallation() {
    echo "--- removal and reinstallation"
    apt remove --yes maestro
    expect "processes after the removal" "$(pgrep --list-name 'maestro|ldmsd')" ""
    install_package second
    expect "units after the reinstallation" "$(states is-enabled)" "enabled enabled"
    expect "services after the reinstallation" "$(states is-active)" "inactive inactive"
    systemctl start "${units[@]}"
}

check_start_aggregators() {
    echo "--- --start-aggregators"
    systemctl stop maestro-local
    expect "ldmsds after maestro-local has stopped" "$(ldmsds)" ""
    sed -i 's/^MAESTRO_OPTIONS="/&--start-aggregators /' /etc/maestro/options
    systemctl restart maestro
    eventually has_ldmsds 3
    local daemons
    daemons=$(ldmsds)
    install_package second
    # Leave maestro time to adopt or replace the aggregators.
    sleep 5
    systemctl stop maestro
    expect "aggregators after an upgrade and a stop" "$(ldmsds)" "$daemons"
    systemctl kill maestro
    eventually has_ldmsds 0
    sed -i 's/--start-aggregators //' /etc/maestro/options
    systemctl start "${units[@]}"
}

check_removal() {
    echo "--- removal"
    expect "mode of the secrets" "$(stat --format %a /etc/maestro/secrets)" 600
    expect "etcd.yaml" "$(stat --format '%a %U:%G' /etc/maestro/etcd.yaml)" "640 root:maestro"
    expect "mode of chat.sh" "$(stat --format %a /usr/share/maestro/chat.sh)" 755
    expect "files that a group can write" "$(find /etc /usr -xdev -path '*maestro*' -type f -perm -g+w)" ""
    touch /usr/share/maestro/leftover
    mkdir /var/lib/maestro/csv
    touch /var/lib/maestro/csv/meminfo
    if [ "$kind" = deb ]; then apt purge --yes maestro; else rpm --erase maestro; fi 2>&1 | tee /trial/removal.log
    # RPM only warns about a failed scriptlet.
    if grep 'scriptlet failed' /trial/removal.log; then fail "a package script failed"; fi
    expect "processes after the removal" "$(pgrep --list-name 'maestro|ldmsd')" ""
    # These commands fail if the removal has deleted too much.
    rm /usr/share/maestro/leftover /etc/maestro/maestro.yaml /var/lib/maestro/csv/meminfo
    rmdir /usr/share/maestro /etc/maestro /var/lib/maestro/csv
    if [ "$kind" = rpm ]; then rm -r /var/lib/maestro /var/lib/maestro-local; else rmdir /var/lib/maestro; fi
    expect "files after the removal" "$(find /etc /usr /var/lib -xdev -name '*maestro*')" ""
}

# Runs in the container. $1 is deb or rpm, and $2 is the prefix of LDMS.
on_the_machine() {
    kind=$1
    cd /trial
    ln -s "$2"/sbin/* /usr/sbin/
    echo "$2/lib" >/etc/ld.so.conf.d/ldms.conf
    ldconfig

    install_package first
    cp /etc/maestro/small.yaml /etc/maestro/maestro.yaml
    maestro_ctrl check /etc/maestro/maestro.yaml
    systemctl enable --now "${units[@]}"
    for page in maestro maestro_ctrl maestro.yaml; do man "$page" | sed -n 1,4p; done

    check_upgrade
    check_parser_link
    check_licenses_and_manual
    check_killed_ldmsd
    if [ "$kind" = deb ]; then
        check_policy
        check_reinstallation
    fi
    check_start_aggregators
    check_removal
    touch /trial/passed
}

if [ "${1:-}" = --on-the-machine ]; then
    on_the_machine "$2" "$3"
    exit
fi

previous=${PREVIOUS:+$(realpath "$PREVIOUS")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."
: "${LDMS:?set it to the installation prefix of LDMS, such as /opt/ovis}"
. tests/prerequisites.sh
need debootstrap debootstrap
need systemd-nspawn systemd-container

plain=$PWD/target/plain
if [ ! -e "$plain/etc/debian_version" ]; then
    # LDMS needs the two libraries.
    debootstrap --variant=minbase --include=systemd-sysv,man-db,procps,rpm,libjansson4,libssl3 \
        bookworm "$plain" >/dev/null
fi
# systemd-nspawn checks that the host runs systemd, but works without it.
if [ ! -e /run/systemd/system ]; then
    mkdir -p /run/systemd/system
    trap 'rmdir /run/systemd/system' EXIT
fi

# Release 2 is the upgrade. It is built first, so that target/packages is left with release 1.
config/package.sh "${1:-all}" 2
rm -rf target/trial-upgrade
cp -r target/packages target/trial-upgrade
config/package.sh "${1:-all}"
(cd target/packages && sha256sum --check --strict SHA256SUMS)

for kind in ${1:-deb rpm}; do
    grep --quiet "  maestro.*\.$kind$" target/packages/SHA256SUMS || fail "SHA256SUMS does not list the $kind"
    trial=target/trial-$kind
    rm -rf "$trial"
    mkdir -p "$trial"/{first,second}
    cp "${previous:-target/packages}"/*."$kind" "$trial/first"
    cp target/trial-upgrade/*."$kind" "$trial/second"
    cp tests/packages.sh "$trial"
    cat >"$trial/trial.service" <<UNIT
[Unit]
SuccessAction=exit
FailureAction=exit

[Service]
Type=oneshot
TimeoutStartSec=15min
ExecStart=/bin/bash -e /trial/packages.sh --on-the-machine $kind $LDMS
StandardOutput=journal+console
StandardError=journal+console
UNIT
    # The overlay discards all changes to the container.
    systemd-nspawn --quiet --directory="$plain" --volatile=overlay --boot --register=no --keep-unit --private-network \
        --bind="$PWD/$trial:/trial" --bind-ro="$PWD/$trial/trial.service:/etc/systemd/system/trial.service" \
        --bind-ro="$LDMS" systemd.wants=trial.service systemd.mask=console-getty.service systemd.show_status=no \
        </dev/null
    [ -e "$trial/passed" ] || fail "the test of the $kind did not finish"
    echo "packages.sh: the $kind was installed, started, upgraded and removed"
done
