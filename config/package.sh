#!/usr/bin/env bash
# Builds the packages of maestro, and writes them and their SHA256SUMS file to target/packages:
#
#   config/package.sh [all|deb|rpm [RELEASE]]
#
# The default is `all`. RELEASE distinguishes packages of the same version (default: 1). The script installs any missing
# build tools. The maintainer of the deb is "$DEBFULLNAME <$DEBEMAIL>".
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

case "${1:-all}" in
    all) kinds=(deb rpm) ;;
    deb | rpm) kinds=("$1") ;;
    *) echo "usage: $0 [all|deb|rpm [RELEASE]]" >&2; exit 2 ;;
esac
release=${2:-1}

. tests/prerequisites.sh
need_all
PATH="$PATH:$PWD/target/tools/bin"
declare -A tools=([deb]=cargo-deb@3.8.0 [rpm]=cargo-generate-rpm@0.21.1 [licenses]=cargo-bundle-licenses@5.0.0)
for kind in "${kinds[@]}" licenses; do
    command -v "${tools[$kind]%@*}" >/dev/null || cargo install --locked --debug --root target/tools "${tools[$kind]}"
done

# Link against the glibc version of Red Hat 8, so that the packages run there and on all newer systems.
libc=2.28
target=$(uname -m)-unknown-linux-gnu
zig=$PWD/target/zig
need pip3 python3-pip
[ -d "$zig" ] || pip3 install -qq --only-binary :all: --target "$zig" cargo-zigbuild==0.25.1 ziglang==0.17.1
PYTHONPATH=$zig PATH=$zig/bin:$PATH cargo zigbuild --profile dist --locked --bins --target "$target.$libc"

# Stage the files in the layout in which they are installed.
root=target/package
rm -rf $root
put() { install -D --mode="$1" "$2" "$root/$3"; }
for program in maestro maestro_ctrl; do
    put 755 "target/$target/dist/$program" usr/bin/$program
    $root/usr/bin/$program --manual target/manual
    put 644 target/manual/$program.bash usr/share/bash-completion/completions/$program
    put 644 target/manual/$program.fish usr/share/fish/vendor_completions.d/$program.fish
done
for page in target/manual/*.[58]; do
    put 644 "$page" "usr/share/man/man${page##*.}/$(basename "$page")"
done
gzip --best --no-name --recursive $root/usr/share/man
put 644 config/maestro.service usr/lib/systemd/system/maestro.service
put 644 config/maestro-local.service usr/lib/systemd/system/maestro-local.service
put 644 config/sysusers.conf usr/lib/sysusers.d/maestro.conf
put 644 config/alerts.yaml usr/share/maestro/alerts.yaml
put 644 config/grafana.json usr/share/maestro/grafana.json
put 644 config/ldmsd.service usr/share/maestro/ldmsd.service
put 644 config/ldms-aggregator.conf usr/share/maestro/ldms-aggregator.conf
put 755 config/mail.sh usr/share/maestro/mail.sh
put 755 config/chat.sh usr/share/maestro/chat.sh
put 755 config/slurm-drains.sh usr/share/maestro/slurm-drains.sh
put 644 LICENSE usr/share/licenses/maestro/LICENSE
RUST_LOG=error cargo bundle-licenses --format yaml --output target/crates.yaml
put 644 target/crates.yaml usr/share/licenses/maestro/crates.yaml
config/book.sh $root/usr/share/doc/maestro/html
for file in options small.yaml orion.yaml advertise.yaml; do
    put 644 config/$file etc/maestro/$file
done
put 640 config/etcd.yaml etc/maestro/etcd.yaml
put 600 config/secrets etc/maestro/secrets

# Writes the changelog that Debian requires, for the maintainer $1. The date is that of the last commit.
write_debian_changelog() {
    local version date
    version=$(sed -n '0,/^version = "\(.*\)"/s//\1/p' Cargo.toml)
    date=$(git log -1 --format=%cD 2>/dev/null || date --rfc-email)
    printf 'maestro (%s) unstable; urgency=medium\n\n  * See html/src/guide/changelog.html.\n\n -- %s  %s\n' \
        "$version-$release" "$1" "$date" >target/debian-changelog
}

# The distributions differ in where zsh looks for completions.
put_zsh_completions() {
    rm -rf $root/usr/share/zsh
    for program in maestro maestro_ctrl; do put 644 target/manual/_$program "usr/share/zsh/$1/_$program"; done
}

mkdir -p target/packages
rm -f target/packages/SHA256SUMS
for kind in "${kinds[@]}"; do
    rm -f target/packages/*."$kind"
    case $kind in
        deb)
            put_zsh_completions vendor-completions
            maintainer="${DEBFULLNAME:-The developers of maestro}${DEBEMAIL:+ <$DEBEMAIL>}"
            [ -n "${DEBEMAIL:-}" ] || echo "package.sh: the deb has no contact address. Set DEBEMAIL to yours" >&2
            write_debian_changelog "$maintainer"
            cargo deb --no-build --maintainer "$maintainer" --deb-revision "$release" --output target/packages
            ;;
        rpm)
            put_zsh_completions site-functions
            cargo generate-rpm --payload-compress xz --set-metadata "release = \"$release\"" --output target/packages
            ;;
    esac
done
cd target/packages
sha256sum maestro* >SHA256SUMS
cat SHA256SUMS
