#!/usr/bin/env bash
# limit: 120
# tier: gate
# Who is not root has a cluster of his own by `up`, and can use its mount.
. "$TOP/tests/real/lib/lib.sh"
for t in unshare setpriv fusermount3; do command -v $t > /dev/null || skip "there is no $t here"; done
chmod 755 "$WORK"; mkdir "$D"; chown 65534:65534 "$D"
cp "$QFS" "$WORK/quorumfs"
cat > "$WORK/day" <<'S2'
set -eu
QFS=/mnt/quorumfs D=/mnt/c
"$QFS" up --dir "$D"
cd "$D/mnt"
echo hello > f; mkdir d; mv f d/; [ "$(cat d/f)" = hello ]
[ "$(stat -c %u:%g . d/f | sort -u)" = 65534:65534 ]
"$QFS" kv put a/b key -C "$D"
echo more >> a/b; rm a/b; rmdir a
cd /
"$QFS" down --dir "$D"
"$QFS" up --dir "$D"
rm "$D/mnt/d/f"
"$QFS" down --dir "$D"
"$QFS" init --dir "$D/secured" --address '[::1]'
trap '"$QFS" down --dir "$D/secured"' EXIT
echo hello > "$D/secured/mnt/f"
[ "$("$QFS" kv -C "$D/secured" get f)" = hello ]
exec 3< "$D/secured/mnt/f"
"$QFS" mount --upgrade "$D/secured/mnt"
killed=$(cat "$D/secured/mnt.pid")
kill -9 "$killed"
while kill -0 "$killed" 2>/dev/null; do sleep 0.02; done
[ "$(cat <&3)" = hello ]
exec 3<&-
S2
# Only root may reach WORK, and on some machines /dev/fuse: in a mount namespace of this case everybody can.
export WORK
unshare -mn sh -euc 'ip link set lo up; mkdir "$WORK/dev"; mount -t tmpfs none "$WORK/dev"
    mknod -m 666 "$WORK/dev/fuse" c 10 229; mount --bind "$WORK/dev/fuse" /dev/fuse
    mount --bind "$WORK" /mnt; cd /
    exec setpriv --reuid 65534 --regid 65534 --clear-groups bash /mnt/day' || die "an ordinary user's day"
say "whoever else starts it would leave behind what its owner cannot stop"
c=0; q up --dir "$D" 2> "$WORK/err" || c=$?
[ $c = 1 ] && grep -q "belongs to user 65534" "$WORK/err" || die "up by root: exit $c, $(cat "$WORK/err")"
