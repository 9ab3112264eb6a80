#!/usr/bin/env bash
# A repeated `init` or `join`, and `leave`, change no mount that programs use, and work once they have stopped.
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

say "the refusal comes before the node restarts for another setting"
node=$(<m1/n1/lock)
exec 5<m1/mnt/init
expect 1 "in use by" q init --dir m1 --http 127.0.0.1:7199 --mount-options nosuid 5<&-
exec 5<&-
expect 0 "^$node$" cat m1/n1/lock

say "a lazily unmounted filesystem keeps serving its open files"
exec 5>>m2/mnt/join
umount -l m2/mnt
expect 1 "lazily unmounted .* in use by .* \(pid $$\)" q join --dir m2 --mount-options nosuid 5>&-
expect 1 "lazily unmounted .* in use by .* \(pid $$\)" q join --dir m2 5>&-
echo later >&5
exec 5>&-
q join --dir m2 >/dev/null
expect 0 "^later$" cat m2/mnt/join

# contain PROPAGATION SCRIPT starts an idle service in a mount namespace that the script has prepared.
contain() {
    rm -f ready
    unshare --mount --propagation "$1" sh -ec "$2; touch $WORK/ready; exec sleep 600" &
    service=$!
    until_ok 30 test -e ready
}
end_service() { kill $service && { wait $service || true; }; }

say "an idle container that was given the mount, or a part of it, keeps it"
mkdir data root m2/mnt/part
echo written >m2/mnt/part/init
for script in "mount --bind m2/mnt data" "mount --bind m2/mnt/part data"; do
    contain private "$script"
    expect 1 "in use by the container of .* \(pid $service\)" q join --dir m2 --mount-options nosuid
    expect 0 "^written$" cat "/proc/$service/root$WORK/data/init"
    end_service
done

say "so does one that was given a directory above it"
unshare --mount --propagation private sh -ec "mount -t tmpfs none root; mkdir root/m2; mount --rbind m2 root/m2
    exec python3 -c 'import os, time; os.chroot(\"root\"); os.chdir(\"/\"); os.mkdir(\"ready\"); time.sleep(600)'" &
service=$!
until_ok 30 test -e /proc/$service/root/ready -a -e /proc/$service/root/m2
expect 1 "in use by the container of .* \(pid $service\)" q join --dir m2 --mount-options nosuid
end_service

say "a service that has merely inherited the mount does not prevent a change"
contain private true
q join --dir m2 --mount-options nosuid >/dev/null
end_service

say "a mapping without a descriptor counts, also in a container"
unshare --mount --propagation private python3 -c 'import mmap, os, time
with open("m2/mnt/join", "r+") as file: pages = mmap.mmap(file.fileno(), 0)
os.closerange(3, 100); os.mkdir("mapped"); time.sleep(600)' &
service=$!
until_ok 30 test -e mapped
expect 1 "in use by python3 \(pid $service\)" q join --dir m2 --mount-options noexec
end_service

say "leave needs --force under an open file"
exec 5>>m2/mnt/join
expect 1 "in use by .* \(pid $$\)" q leave --dir m2 5>&-
expect 1 "in use by" q leave --dir m2 --dry-run 5>&-
q leave --dir m2 --dry-run --force >/dev/null 5>&-
echo last >&5
expect 0 "left the cluster" q leave --dir m2 --force 5>&-
exec 5>&-
expect 0 "^last$" cat m1/mnt/join

say "leave keeps a further mount that is in use, and stores the changes of an idle one"
q join "$(q token create -C m1 --role read-write)" --dir m3 >/dev/null
mkdir further
q mount -o writeback "$WORK/m3:/part" further
exec 5>further/file
expect 1 "further is in use by .* \(pid $$\)" q leave --dir m3 5>&-
mountpoint -q m3/mnt
echo unsent >&5
exec 5>&-
expect 0 "unmounted $WORK/further" q leave --dir m3
expect 32 "not a mountpoint" mountpoint further
expect 0 "^unsent$" cat m1/mnt/part/file

say "a program in a container prevents --no-mount"
unshare --mount --propagation private sh -c 'cd m1/mnt && touch started && exec sleep 600' &
service=$!
until_ok 30 test -e m1/mnt/started
expect 1 "in use by .* \(pid $service\)" q init --dir m1 --no-mount
expect 0 "^written$" cat "/proc/$service/cwd/init"
end_service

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
