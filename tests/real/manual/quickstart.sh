#!/usr/bin/env bash
# limit: 200
# tier: gate
# The quickstart works with and without FUSE, and a failed run leaves no process. The case `readme` tests its build.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
mkdir -p source/{scripts,build}
cp "$TOP"/scripts/{quickstart,can-mount} source/scripts
for script in setup build; do ln -s /bin/true source/scripts/$script; done
ln -s "$QFS" source/build/quorumfs
echo 'to be or not to be' >text
quickstart=(source/scripts/quickstart --dir "$D" --input text)
has_counts() { grep -P '^\w+\t\d+$' <<<"$said" | diff - <(printf '%s\t%d\n' be 2 to 2 not 1 or 1); }
has_stopped() { ! pgrep -f -- "$D/" && ! mountpoint -q "$M"; }
without_device() {
    unshare --mount sh -ec 'mount -t tmpfs none /dev; mknod /dev/null c 1 3; mknod /dev/urandom c 1 9; exec "$@"' sh "$@"
}
without_capability() { setpriv --bounding-set -sys_admin --inh-caps -sys_admin "$@"; }

say "without FUSE, it says so first, and shows keys and a local job"
expect 0 'the key holds: hello, world' without_device "${quickstart[@]}"
head -1 <<<"$said" | grep 'cannot mount: there is no /dev/fuse.*--device /dev/fuse'
killed=$(sed -n 's/^killed node //p' <<<"$said")
grep "^node [^${killed:?}] leads now" <<<"$said"
has_counts
advice=$(tail -1 <<<"$said")
use=${advice#*Use it:}
expect 0 '^hello, world$' eval "${use%Stop it:*}"
eval "${advice#*Stop it:}"
until_ok 10 has_stopped

say "a run that fails after the start stops its nodes"
expect 1 'failed while: copying' without_capability "${quickstart[@]}" --input missing
head -1 <<<"$said" | grep 'cannot mount: .*--cap-add SYS_ADMIN'
until_ok 10 has_stopped

say "with FUSE, a failed mount is an error"
mount --bind /dev/null /dev/fuse
expect 1 'failed while: starting the cluster' "${quickstart[@]}"
refute grep 'without a mount' <<<"$said"
until_ok 10 has_stopped
umount /dev/fuse

say "with FUSE, the job runs in the mount, also through a link to the script and with CDPATH"
ln -s source/scripts/quickstart link
expect 0 '^killed node' env CDPATH=. ./link --dir "${D#"$PWD/"}" --input text
has_counts
kv get quickstart/in/text | cmp - text

say "a failed run does not stop a cluster that it has not started, even without a majority, and keeps the earlier result"
kill -9 "$(cat "$D/n1/lock")" "$(cat "$D/n2/lock")"
has_no_majority() { ! pgrep -f -- "--data $D/n[12]"; }
until_ok 10 has_no_majority
expect 1 'failed while: copying' "${quickstart[@]}" --input missing
test -e "$M/quickstart/out/part-00000"
cmp "$M/quickstart/in/text" text

say "it does not delete its input"
expect 1 'Copy it elsewhere' "${quickstart[@]}" --input "$M/quickstart/in/text"
cmp "$M/quickstart/in/text" text

say "it does not delete files in the mount that it has not made"
rm -r "$M"/quickstart/{.quickstart,out}
echo mine >"$M/quickstart/in/mine"
expect 1 'Move it away' "${quickstart[@]}"
grep -x mine "$M/quickstart/in/mine"
down

say "it does not delete a local directory that it has not made"
odd="$D/my [1]"
mkdir -p "$odd/quickstart" 'my books'/{a,b}
cp text "$odd/quickstart"
echo 'to be or' >'my books/a/text'
echo 'not to be' >'my books/b/text'
quickstart=(without_capability source/scripts/quickstart --dir "$odd" --input 'my books/*/text')
teardown() { q down --dir "$odd" || true; }
expect 1 'Move it away' "${quickstart[@]}"
cmp "$odd/quickstart/text" text
mv "$odd/quickstart" saved

say "paths may have spaces and brackets, and inputs may have the same name"
expect 0 'Copied 2 text files' "${quickstart[@]}"
has_counts
q down --dir "$odd"
