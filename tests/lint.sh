#!/usr/bin/env bash
# Runs all format and lint checks: rustfmt, Clippy, and a linter for every shell, Python and JavaScript file that is not
# listed in .lint-exempt. Also type-checks the Python and JavaScript files outside tests/. A tool is installed only
# when a file needs it.
#
# Usage: tests/lint.sh [DIRECTORY]    (default: the repository)
set -euo pipefail

repository=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
tools=$repository/target/lint
# shellcheck source=/dev/null
. "$repository/tests/prerequisites.sh"
cd "${1:-$repository}"

RUFF=(ruff==0.17.9)
MYPY=(mypy==2.5.0 ast_serialize==0.13.1 librt==0.17.0 mypy_extensions==1.2.0 pathspec==1.1.1 typing_extensions==4.16.0)
ESLINT=(eslint@10.17.0 @eslint/js@10.0.1 globals@17.16.0)
TYPESCRIPT=(typescript@7.1.2 @types/node@26.6.13)

# Sets `language` from the extension or the shebang of file $1, or to nothing.
detect_language() {
    local first_line="" shebang='^#![[:space:]]*/(.*[/[:space:]])?' end='([[:space:]]|$)'
    language=""
    case $1 in
        *.sh | *.bash | *.dash | *.ksh | *.bats) language=shell ;;
        *.py | *.pyi) language=python ;;
        *.js | *.mjs | *.cjs | *.jsx) language=javascript ;;
        *)
            IFS= read -r -n 200 first_line < "$1" || true
            if [[ $first_line =~ ${shebang}(ba|da|k)?sh$end ]]; then
                language=shell
            elif [[ $first_line =~ ${shebang}python[0-9.]*$end ]]; then
                language=python
            elif [[ $first_line =~ ${shebang}node(js)?$end ]]; then
                language=javascript
            fi
            ;;
    esac
}

# Installs packages with pip or npm ($1) into the directory of tool $2, unless it has these versions already.
install_tool() {
    local client=$1 directory=$tools/$2
    shift 2
    if [[ -f $directory/versions && $(< "$directory/versions") == "$*" ]]; then return; fi
    echo "lint.sh: installing $*"
    rm -rf "$directory"
    mkdir -p "$directory"
    if [[ $client == pip ]]; then
        need pip3 python3-pip
        pip3 install -qq --only-binary :all: --target "$directory" "$@"
    else
        want_node
        provide
        npm install --prefix "$directory" --loglevel error --no-audit --no-fund --ignore-scripts --save-exact "$@"
    fi
    echo "$*" > "$directory/versions"
}

# Runs a check named $1. All checks run even if one fails.
failed=()
check() {
    local name=$1
    shift
    echo "lint.sh: $name"
    "$@" || failed+=("$name")
}

# Copies the JavaScript files below the directory of tool $1, where the tool finds its packages, and sets `copies` to
# the paths of the remaining arguments there. Both tools ignore a file without a JavaScript extension.
copy_javascript() {
    local directory=$tools/$1/sources file copy
    shift
    rm -rf "$directory"
    copies=()
    # Other files are copied only because the checked ones may import them.
    for file in "${all_javascript[@]}"; do
        mkdir -p "$directory/$(dirname "$file")"
        { echo '// @ts-nocheck' && sed '1{/^#!/d}' "$file"; } > "$directory/$file"
    done
    for file in "$@"; do
        copy=$file
        [[ $file =~ \.([cm]?js|jsx)$ ]] || copy=$file.js
        cp "$file" "$directory/$copy"
        copies+=("$copy")
    done
}

run_mypy() {
    local file status=0
    # One run for each file, because scripts in different directories can have the same module name.
    for file in "$@"; do
        PYTHONPATH=$tools/mypy python3 -m mypy --strict --follow-imports=silent --cache-dir "$tools/mypy/cache" \
            "$file" || status=1
    done
    return "$status"
}

run_eslint() (
    cd "$tools/eslint/sources" || exit
    # The configuration is generated here, since a committed one would itself need eslint in every run.
    cat > ../eslint.config.mjs << 'END'
import js from "@eslint/js";
import globals from "globals";
export default [
  js.configs.recommended,
  { files: ["**/*.{js,mjs,cjs,jsx}"], languageOptions: { globals: { ...globals.browser, ...globals.node } } },
];
END
    ../node_modules/.bin/eslint --config ../eslint.config.mjs --max-warnings 0 "$@"
)

run_tsc() (
    cd "$tools/typescript/sources" || exit
    ../node_modules/.bin/tsc --allowJs --checkJs --strict --noEmit --skipLibCheck --types node --jsx preserve \
        --target esnext --module preserve --moduleDetection force "$@"
)

declare -A exempt=()
if [[ -f .lint-exempt ]]; then
    while IFS= read -r file; do exempt[./$file]=1; done < .lint-exempt
fi

shell=() python=() typed_python=() javascript=() typed_javascript=() all_javascript=() copies=()
while IFS= read -r -d '' file; do
    detect_language "$file"
    if [[ $language == javascript ]]; then all_javascript+=("$file"); fi
    if [[ ${exempt[$file]:-} ]]; then continue; fi
    case $language:$file in
        shell:*) shell+=("$file") ;;
        python:./tests/*) python+=("$file") ;;
        python:*) python+=("$file") typed_python+=("$file") ;;
        javascript:./tests/*) javascript+=("$file") ;;
        javascript:*) javascript+=("$file") typed_javascript+=("$file") ;;
    esac
done < <(find . \( -path ./.git -o -path ./target -o -path ./.fuzz/target \) -prune -o -type f -print0 | sort -z)

if [[ -f Cargo.toml ]]; then
    want_rust_linters
    want_build_tools
    provide
    check rustfmt cargo fmt --all --check
    check clippy cargo clippy --all-targets --locked -- -D warnings
    # --all-targets leaves out what plain `cargo test` does.
    check "clippy of the worlds" cargo clippy --test worlds --test real --locked -- -D warnings
fi
if ((${#shell[@]})); then
    need shellcheck shellcheck
    check shellcheck shellcheck --external-sources "${shell[@]}"
fi
if ((${#python[@]})); then
    install_tool pip ruff "${RUFF[@]}"
    check ruff "$tools/ruff/bin/ruff" check --no-cache "${python[@]}"
fi
if ((${#typed_python[@]})); then
    install_tool pip mypy "${MYPY[@]}"
    check mypy run_mypy "${typed_python[@]}"
fi
if ((${#javascript[@]})); then
    install_tool npm eslint "${ESLINT[@]}"
    copy_javascript eslint "${javascript[@]}"
    check eslint run_eslint "${copies[@]}"
fi
if ((${#typed_javascript[@]})); then
    install_tool npm typescript "${TYPESCRIPT[@]}"
    copy_javascript typescript "${typed_javascript[@]}"
    check tsc run_tsc "${copies[@]}"
fi

if ((${#failed[@]})); then
    echo "lint.sh: failed: ${failed[*]}" >&2
    exit 1
fi
