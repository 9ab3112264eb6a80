#!/usr/bin/env bash
# limit: 1500
# Installs a clone with meson, and separately its Debian package, and uses each without the sources. The system
# directories are overlays in a private mount namespace, so the machine is not changed.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
needs dpkg-buildpackage dh lintian systemd-analyze man git curl
if [ -e /var/lib/quorumfs ] || [ -e /etc/quorumfs ]; then skip "this machine has the data or settings of a real node"; fi
isolate --net
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
version=$(q --version)
quietly() { "$@" >"$WORK/output" 2>&1 || die "$*: $(tail -30 "$WORK/output")"; }

# has_files ROOT PREFIX
has_files() {
    local file
    for file in include/quorumfs/mr.h share/{pkgconfig/quorumfs.pc,bash-completion/completions/quorumfs,quorumfs/alerts.yml}; do
        [ -s "$1$2/$file" ] || die "$1$2/$file is missing"
    done
    for file in lib/{systemd/system-generators/quorumfs-generator,sysusers.d/quorumfs.conf} libexec/quorumfs/wait-for-mounts; do
        [ -s "$1$2/$file" ] || die "$1$2/$file is missing"
    done
    expect 0 "^ExecStart=$2/bin/quorumfs node --config" cat "$1$2/lib/systemd/system/quorumfs.service"
    has_linked_files "$1$2/share/doc/quorumfs"
    cmp "$TOP/packaging/node.conf" "$1/etc/quorumfs/node.conf"
    for file in quorumfs{,-kv,-mr{,-tables,-each},-node.conf} mount{,.fuse}.quorumfs; do expect 0 SYNOPSIS man -M "$1$2/share/man" "$file"; done
    for file in "$1$(realpath /sbin)"/mount{,.fuse}.quorumfs; do
        [ "$file" -ef "$1$2/bin/quorumfs" ] || die "$file does not lead to the program"
    done
}

# has_linked_files DIR checks the relative links of the manual.
has_linked_files() {
    local page link
    for page in "$1"/*.md "$1"/docs/*.md "$1"/docs/dev/*.md; do
        [ -s "$page" ] || die "$page is missing"
        while read -r link; do
            [ -s "${page%/*}/$link" ] || die "$page links to $link, which is not installed"
        done < <(grep -oP '\]\(\K[^):#]+(?=[)#])' "$page")
    done
}

# works PREFIX
works() {
    hash -r
    expect 0 "^$1/bin/quorumfs\$" command -v quorumfs
    expect 0 "^$version\$" quorumfs --version
    quorumfs up --dir "$D"
    mount -t quorumfs "$D" second
    echo "one two two" >"$M/text"
    quietly quorumfs mr run --app wc --input second/text --output second/counts
    [ "$(cat "$M"/counts/part-*)" = $'one\t1\ntwo\t2' ] || die "wrong word counts"
    # shellcheck disable=SC2046 # The flags are a list of words.
    printf '#include <mr.h>\nunsigned abi = MR_ABI;\n' | cc $(pkg-config --cflags quorumfs) -fsyntax-only -xc -
    umount second
    quorumfs down --dir "$D"
    rm -r "$D"
}

say "build a clone of the working tree"
mkdir second
git init -q --bare origin.git
snapshot() { git --git-dir="$WORK/origin.git" --work-tree="$TOP" -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false "$@"; }
snapshot add -A
snapshot commit -qm snapshot
git clone -q "file://$WORK/origin.git" clone
# Only the long tier compiles with Debian's flags. With those of scripts/test, the objects come from the compiler cache.
build_type=$(sized debugoptimized plain)
export MESON_OPTIONS=--buildtype=$build_type CCACHE_NOHASHDIR=1 CCACHE_SLOPPINESS=locale
[ "$TIER" = long ] || export DEB_BUILD_OPTIONS=noautodbgsym DEB_CFLAGS_SET=-g1 DEB_CPPFLAGS_SET=
clone/scripts/package
mv clone/dist/quorumfs_*.deb quorumfs.deb
(eval "$(dpkg-buildflags --export=sh)" && clone/scripts/build build -Dtests=false "--buildtype=$build_type")
expect 0 '^$' git -C clone status --porcelain
lintian --allow-root --fail-on error quorumfs.deb

say "meson install, staged and direct"
[ -L /sbin ] || skip "the installation can be isolated only on a system with a merged /usr"
shadow /usr /etc /var/lib /var/cache /var/log
DESTDIR="$WORK/staged root" quietly meson install -C clone/build
has_files "$WORK/staged root" /usr/local
expect 0 '^$' find /run/shadow/usr/upper -name '*quorumfs*'
quietly meson install -C clone/build
mv clone hidden
has_files "" /usr/local
works /usr/local
expect 0 '^quorumfs:' getent passwd quorumfs
expect 0 '^$' systemd-analyze verify --recursive-errors=no quorumfs.service quorumfs-mounts.service
expect 0 enabled systemctl is-enabled quorumfs-mounts.service
mv hidden clone
echo ID=7 >/etc/quorumfs/node.conf
quietly meson install -C clone/build
quietly systemctl disable quorumfs-mounts.service
quietly ninja -C clone/build uninstall
expect 0 '^ID=7$' cat /etc/quorumfs/node.conf
userdel --force quorumfs
rm -r /etc/quorumfs
rm -r clone /sbin/mount{,.fuse}.quorumfs

say "the package"
expect 0 'libarchive13.*libmicrohttpd12' dpkg-deb --field quorumfs.deb Depends # dpkg-shlibdeps does not see these.
quietly dpkg --no-triggers --path-include='*' -i quorumfs.deb
has_files "" /usr
works /usr
expect 0 '^$' systemd-analyze verify --recursive-errors=no quorumfs.service quorumfs-{cover@db,kv,mounts,provisioner,volume@db}.service quorumfs-volume-plugin.{service,socket}
expect 0 enabled systemctl is-enabled quorumfs-mounts.service
expect 1 disabled systemctl is-enabled quorumfs.service

say "the unit's command runs a node as its own user from node.conf"
setting() { sed -n "s/^$1=//p" /lib/systemd/system/quorumfs.service; }
read -ra service <<<"env -iC / setpriv --reuid $(setting User) --regid $(setting Group) --clear-groups $(setting ExecStart)"
conf=/etc/quorumfs/node.conf
expect 2 'ID is not set' "${service[@]}"
quietly quorumfs cert init --ca ca
quietly quorumfs cert issue --ca ca --name host1 --role node --out node.pem
quietly quorumfs cert issue --ca ca --name admin --role admin --out admin.pem
install -o quorumfs -m 600 node.pem /etc/quorumfs
printf '%s\n' ID=1 CLUSTER=1=127.0.0.1:7100 HTTP=127.0.0.1:7180 'OPTIONS="--new --election 1s"' IDENTTY=/etc/quorumfs/node.pem >>$conf
expect 2 'known name.*IDENTTY' "${service[@]}"
sed -i s/IDENTTY/IDENTITY/ $conf
export QUORUMFS_CLUSTER=127.0.0.1:7100 QUORUMFS_IDENTITY=$WORK/admin.pem
"${service[@]}" &
quorumfs kv put kept value
kill -HUP $!
expect 0 '^quorumfs$' stat -c %U /var/lib/quorumfs/lock
expect 0 '^ok$' curl -s --noproxy '*' http://127.0.0.1:7180/health
expect 0 'certificate_expiry_timestamp_seconds.node="1". [1-9]' curl -s --noproxy '*' http://127.0.0.1:7180/metrics
kill $!
wait $!

say "purging the package keeps the data and the identity"
cp $conf saved.conf
quietly dpkg --no-triggers --purge quorumfs
refute test -e /usr/bin/quorumfs
quietly dpkg --no-triggers -i quorumfs.deb
cp saved.conf $conf
"${service[@]}" &
expect 0 '^value$' quorumfs kv get kept
