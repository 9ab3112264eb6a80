# shellcheck shell=bash
# remedy.sh - follows the remedies that `status` prints for the cluster $C. Source it after lib.sh.

remedies() { { q status -C "$C" || true; } | sed '1,/^what to do:$/d'; }
has_remedy() { remedy=$(remedies | grep -E "^  $1 \(.*$2"); }

# advises CODE PATTERN waits for a problem whose remedy matches, and leaves its line in $remedy.
advises() {
    local last=$((SECONDS + $(deadline 60)))
    until has_remedy "$@"; do
        ((SECONDS < last)) || die "no remedy for $1 matches '$2': $(q status -C "$C")"
        sleep 0.2
    done
}

# follow WORDS runs the command in $remedy that starts with "quorumfs WORDS", as a shell reads it.
follow() {
    local command
    command=$(grep -o "\`quorumfs $1[^\`]*" <<<"$remedy" | head -1)
    [ -n "$command" ] || die "the remedy lacks the command '$1': $remedy"
    eval "q ${command#* }"
}

# resolved CODE... waits until the cluster is ok and these problems or warnings have ended.
resolved() {
    local last=$((SECONDS + $(deadline 60))) IFS='|'
    until q status --check -C "$C" >/dev/null 2>&1 && ! has_remedy "($*)" ""; do
        ((SECONDS < last)) || die "the remedy has not helped: $(q status -C "$C")"
        sleep 0.2
    done
}
