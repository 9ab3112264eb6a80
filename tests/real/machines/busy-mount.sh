#!/usr/bin/env bash
# A repeated `init` or `join` changes no mount that programs use, and works once they have stopped.
# shellcheck source=tests/real/lib/addresses.sh
. "$TOP/tests/real/lib/addresses.sh"
q init --dir m1 --address 10.1.0.1 >/dev/null
q join "$(q token create -C m1 --role read-write)" --dir m2 >/dev/null
is_noexec() { findmnt -no OPTIONS "$1/mnt" | grep -q noexec; }

for run in "init m1" "join m2"; do
    read -r command dir <<<"$run"
    say "$command leaves an open file working"
    exec 5>"$dir/mnt/$command"
    expect 1 "in use by .* \(pid $$\).*stop the programs.*repeat the command" q "$command" --dir "$dir" --mount-options noexec 5>&-
    q "$command" --dir "$dir" >/dev/null 5>&-
    echo written >&5
    exec 5>&-
    refute is_noexec "$dir"
    q "$command" --dir "$dir" --mount-options noexec >/dev/null
    is_noexec "$dir"
    expect 0 "^written$" cat "$dir/mnt/$command"
done

say "a program in a container prevents --no-mount"
unshare --mount --propagation private sh -c 'cd m1/mnt && touch started && exec sleep 600' &
service=$!
until_ok 30 test -e m1/mnt/started
expect 1 "in use by .* \(pid $service\)" q init --dir m1 --no-mount
expect 0 "^written$" cat "/proc/$service/cwd/init"
kill $service
wait $service || true

say "so do a bind mount and a mount below it"
mkdir bound m1/mnt/below
mount --bind m1/mnt bound
expect 1 "has a bind mount.*umount $WORK/bound" q init --dir m1 --no-mount
expect 0 "^written$" cat bound/init
umount "$WORK/bound"
mount -t tmpfs tmpfs m1/mnt/below
expect 1 "cannot unmount .*mounts below it" q init --dir m1 --no-mount
umount m1/mnt/below
q init --dir m1 --no-mount >/dev/null
expect 32 "not a mountpoint" mountpoint m1/mnt

say "an ordinary user gets the same refusals"
mkdir dev home
cp "$QFS" home/quorumfs
chown 65534 home
cat >home/steps <<'END'
trap './quorumfs down --dir m' EXIT
./quorumfs init --dir m --address 10.1.0.3
exec 5>m/mnt/file
if ./quorumfs init --dir m --mount-options noexec 5>&- 2>refusal; then exit 1; fi
echo written >&5
exec 5>&-
./quorumfs init --dir m --mount-options noexec
findmnt -no OPTIONS m/mnt | grep noexec
grep written m/mnt/file
END
unshare --mount sh -euc 'mount -t tmpfs none dev; mknod -m 666 dev/fuse c 10 229; mount --bind dev/fuse /dev/fuse
    mount --bind home /mnt; cd /mnt
    exec setpriv --reuid 65534 --regid 65534 --clear-groups bash -e steps' >/dev/null
grep -q "is in use by bash" home/refusal
