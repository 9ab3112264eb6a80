# shellcheck shell=bash
# Bash completion for quorumfs. The words come from --help, so they always match the installed program.

# Prints the subcommands in the help text on stdin. $1 is the command so far, such as "quorumfs mr".
_quorumfs_subcommands() {
    case $1 in
    quorumfs) sed -nE 's/^  ([a-z][a-z-]*) .*/\1/p' ;;
    "quorumfs kv") sed -nE 's/^  ([a-z]+) +\[?[-A-Z].*/\1/p' ;;
    *) sed -nE "s/^(usage:)? +$1 ([a-z][a-z-]*)( .*)?\$/\\2/p" ;;
    esac
}

_quorumfs_options() {
    grep -oE -- '(^|[[ (|])(--[a-z][a-z0-9-]*|-[A-Za-z0]\b)' | sed 's/^[^-]//'
    echo --help
}

_quorumfs() {
    local program=${1/#\~\//$HOME/} current=$2 previous=$3 path=(quorumfs) prefix='' help words word
    help=$("$program" --help 2>/dev/null)
    words=$(_quorumfs_subcommands quorumfs <<<"$help")
    for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        if [ -z "$words" ] || ! grep -qxF -- "$word" <<<"$words"; then continue; fi
        path+=("$word")
        word=$("$program" "${path[@]:1}" --help 2>/dev/null </dev/null) && help=$word
        words=$(_quorumfs_subcommands "${path[*]}" <<<"$help")
    done
    if [ "${path[*]} $previous" = "quorumfs mount -o" ]; then
        words=$(sed -nE '/^Mount options:/,$ s/^  ([a-z_]+=?).*/\1/p' <<<"$help")
        prefix=${current%"${current##*,}"} current=${current##*,}
        compopt -o nospace 2>/dev/null
    elif [[ $current == -* ]]; then
        words=$(_quorumfs_options <<<"$help")
    elif [[ $previous == -* && $help =~ "$previous"(,\ --[a-z]+)?\ [A-Z] ]]; then
        words=      # The option takes a value, so the shell completes file names.
    fi
    mapfile -t COMPREPLY < <(compgen -P "$prefix" -W "$words" -- "$current" | sort -u)
}

complete -o default -F _quorumfs quorumfs
