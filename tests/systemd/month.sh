# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# month.sh - three services of Debian's unchanged packages go through a month of routine work, as the guides describe it.
# It replaces all hosts.
#
# host1 has ifupdown, host2 networkd and host3 NetworkManager, and all get their addresses by DHCP. Clients outside the hosts
# write to each service. After each step, they must find all that was acknowledged, and health must have no complaint.
# Only Debian 12 can install the package of 0.14.0, and only Debian 13 has two versions of PostgreSQL.

CLIENT=$TOP/tests/systemd/service_client.py
declare -A address=([db]=10.78.0.50 [site]=10.78.0.51 [files]=10.78.0.52)
SERVICES=(db site files)

# ---- the hosts ----

# equip N creates a host whose servers have the configuration that all share.
equip() {
    local root=$WORK/host$1
    create "$1"
    mkdir -p "$root$WORK" "$root/srv/share" # guide.py keeps its directory in the first.
    rm "$root/etc/systemd/network/10-host0.network"
    systemctl --quiet --root "$root" disable systemd-networkd{,-wait-online} NetworkManager{,-wait-online} networking
    case $1 in
    1)
        printf 'auto host0\niface host0 inet dhcp\n' >"$root/etc/network/interfaces.d/host0"
        systemctl --quiet --root "$root" enable networking
        ;;
    3)
        printf '[connection]\nid=office\ntype=ethernet\ninterface-name=host0\n[ipv6]\nmethod=disabled\n' |
            install -m 600 /dev/stdin "$root/etc/NetworkManager/system-connections/office.nmconnection"
        systemctl --quiet --root "$root" enable NetworkManager
        ;;
    *)
        printf '[Match]\nName=host0\n[Network]\nDHCP=ipv4\nLinkLocalAddressing=no\n' >"$root/etc/systemd/network/10-host0.network"
        systemctl --quiet --root "$root" enable systemd-networkd
        ;;
    esac
    echo "host all postgres 10.78.0.100/32 trust" >>"$root/etc/postgresql/15/main/pg_hba.conf"
    printf '[share]\npath = /srv/share\nread only = no\n' >>"$root/etc/samba/smb.conf"
    cat >"$root/etc/nginx/sites-available/default" <<'END'
server {
    listen 80;
    root /var/www/html;
    index index.php;
    location ~ \.php$ { include snippets/fastcgi-php.conf; fastcgi_pass unix:/run/php/php-fpm.sock; }
}
END
}

# A request with ?add stores a row and a file. Any other one lists the rows that have their files.
give_data() {
    cat >"$WORK/host1/var/www/html/index.php" <<'END'
<?php
$db = new mysqli("localhost", "www-data", "", "shop");
if (!isset($_GET["add"])) {
    $files = array_flip(scandir("../uploads"));
    foreach ($db->query("select n from t") as $row) if (isset($files[$row["n"]])) echo $row["n"], "\n";
    exit;
}
$db->query("insert into t values ()");
$n = $db->insert_id;
$file = fopen("../uploads/$n", "w");
if (!$file || !fwrite($file, "$n\n") || !fsync($file)) throw new Exception("not stored");
echo $n, "|", $db->query("select @@hostname")->fetch_row()[0], "\n";
END
    on 1 "cd /; install -d -o www-data /var/www/uploads; useradd ann; chown ann /srv/share
        printf 'secret\nsecret\n' | smbpasswd -sa ann >/dev/null
        mariadb -e 'create database shop; create table shop.t (n serial);
            grant all on shop.* to \"www-data\"@localhost identified via unix_socket'
        runuser -u postgres -- psql -qc 'create table t (n int primary key, server text)'"
}

# guide PAGE HEADING... runs the commands of these sections, and compares their output. The site has the second address.
guide() {
    sed "s/php8\.2/$php/; $([ "$1" != web-site ] || echo 's/2\.50/2.51/')" "$TOP/docs/guides/$1.md" >"$WORK/guide.md"
    export -f on init_of
    export WORK
    GUIDE_NETWORK=10.78.0. python3 "$TOP/tests/real/lib/guide.py" "$WORK/guide.md" "${@:2}"
}

# ---- the clients ----

# The client's programs come from a host that never boots.
client() { timeout 60 chroot "$WORK/host5" "$@"; }
smb() { client smbclient -U ann%secret -t 10 "//${address[files]}/share" -c "$1"; }
write_files() {
    local n
    for ((n = 1; ; n++)); do
        if smb "put /etc/debian_version $n" >/dev/null 2>&1; then echo $n >>"$WORK/files.log"; fi
        sleep 3
    done
}
stored() {
    case $1 in
    db) client psql -XAt -h "${address[db]}" -U postgres -c "select n from t" ;;
    site) client curl -fsS "http://${address[site]}/" ;;
    files) smb ls | awk '$3 > 0 { print $1 }' ;;
    esac
}
# background COMMAND... ends with the month, or with this script.
background() {
    setpriv --pdeathsig KILL "$@" &
    helpers+=($!)
}
start_client() {
    case $1 in
    db) background "$CLIENT" write postgresql "${address[db]}" "$WORK/db.log" ;;
    site) background "$CLIENT" write site "${address[site]}" "$WORK/site.log" ;;
    files) background bash -c "$(declare -p WORK address; declare -f client smb write_files); write_files" ;;
    esac
}
has_rows() { [ "$(wc -l <"$WORK/$1.log")" -ge "$2" ]; }
answers() { eventually has_rows "$1" $(($(wc -l <"$WORK/$1.log") + 2)); }
has_all() {
    local lost
    answers "$1"
    cut -d'|' -f1 "$WORK/$1.log" | sort >"$WORK/expected"
    [ -z "$(uniq -d "$WORK/expected")" ] || die "$1 has acknowledged a number twice"
    stored "$1" | sort >"$WORK/stored"
    lost=$(comm -23 "$WORK/expected" "$WORK/stored" | wc -l)
    [ "$lost" = 0 ] || die "$1 has lost $lost acknowledged rows"
}
holder_of() { on "${hosts[1]}" "quorumfs service list" | sed -n "s/^$1 .* running on host//p"; }
runs_on() { [ "$(holder_of "$1")" = "$2" ]; }
has_left() { [[ $(holder_of "$1") == [^$2] ]]; }
is_calm() {
    on "${hosts[1]}" 'text=$(quorumfs status --timeout 30s); quorumfs status --timeout 30s --check; ! grep "^  service-" <<<"$text"' &&
        [ "$(on "${hosts[1]}" "quorumfs service list" | grep -cE '^  host.: (running|waiting|failed)')" = $((3 * ${#SERVICES[@]})) ]
}
verify() {
    local name
    eventually is_calm
    for name in "${SERVICES[@]}"; do has_all "$name"; done
    ! sed "1,${unadded_lines:-1}{/TWICE.*host4/d}" "$WORK/watch.log" | grep TWICE || die "two hosts have run a service, or had its address"
}
gather() { for name in "${SERVICES[@]}"; do on "$1" "quorumfs service move $name --to host$1 >/dev/null"; done; }
# This changes whenever a server starts.
servers_of() { on "$1" "systemctl show -P InvocationID 'postgresql@*' mariadb nginx smbd"; }

# ---- the steps ----

first_day() {
    local n package=$1
    say "three machines with Debian $debian form a cluster"
    hosts=(1 2 3) helpers=()
    ip address replace 10.78.0.100/24 dev br0
    create 5
    background chroot "$WORK/host5" dnsmasq --no-daemon --quiet-dhcp --port=0 --interface=br0 --dhcp-authoritative \
        --dhcp-range=10.78.0.0,static,2m --dhcp-option=option:router --dhcp-host=host1,10.78.0.1 \
        --dhcp-host=host2,10.78.0.2 --dhcp-host=host3,10.78.0.3 --dhcp-host=host4,10.78.0.4
    for n in 1 2 3; do equip $n; done
    boot 1 2 3
    for n in 1 2 3; do
        eventually on $n "ip address show host0 | grep 10.78.0.$n/"
        on $n "dpkg -i $package >/dev/null"
    done
    on 1 "quorumfs init >/dev/null"
    for n in 2 3; do on $n "quorumfs join $(on 1 "quorumfs token create") >/dev/null"; done
    give_data
    for name in "${SERVICES[@]}"; do : >"$WORK/$name.log"; done
}

add_database() {
    local n
    say "PostgreSQL becomes a service, with its timer for dumps"
    guide services "Prepare each machine"
    for n in 1 2 3; do on $n "systemctl enable --quiet --now pg_dump@15-main.timer"; done
    guide services "Add the service" "Check the result"
    start_client db
}

upgrade_from_0_14() {
    local n before
    say "PostgreSQL becomes a service of 0.14.0, and keeps running through the upgrade"
    guide services "Prepare each machine"
    for n in 1 2 3; do
        on $n "systemctl enable --quiet --now pg_dump@15-main.timer
            quorumfs service add db postgresql --mountpoint /var/lib/postgresql -o writeback --address ${address[db]}/24"
    done
    start_client db
    answers db
    before=$(servers_of 1)
    for n in 2 1 3; do
        [ $n != 3 ] || expect 1 "needs release 0.15.0" on 1 "quorumfs service drain host1"
        on $n "dpkg -i new.deb >/dev/null"
        eventually on $n 'for pid in $(pgrep -x quorumfs); do test /proc/$pid/exe -ef /usr/bin/quorumfs; done'
        healthy $n
        has_all db
    done
    eventually on 3 "quorumfs service list | grep -x '    part postgresql@15-main.service'"
    [ "$(servers_of 1)" = "$before" ] || die "the upgrade has restarted a server"
}

add_others() {
    local n
    say "the web site and Samba become services"
    guide web-site
    on 3 "quorumfs service add site --check 'curl -fs localhost' >/dev/null"
    on 1 "quorumfs service add files smbd nmbd --mountpoint /srv/share --mountpoint /var/lib/samba --address ${address[files]}/24"
    expect 1 "has user ann without an id" on 2 "quorumfs service add files"
    for n in 2 3; do on $n "useradd ann; quorumfs service add files >/dev/null"; done
    start_client site
    start_client files
    background "$CLIENT" watch "$WORK" "${address[db]}=system-postgresql.slice/*" "${address[site]}=nginx,mariadb,$php-fpm" \
        "${address[files]}=smbd" >"$WORK/watch.log"
}

# The timer runs only where the database does, and its job dumps the present rows.
dumps() {
    local n holder timer=pg_dump@$1-main
    holder=$(holder_of db)
    for n in "${hosts[@]}"; do [ "$n" = "$holder" ] || eventually on "$n" "! systemctl is-active $timer.timer"; done
    cut -d'|' -f1 "$WORK/db.log" | sort >"$WORK/expected"
    on "$holder" "systemctl is-active --quiet $timer.timer; systemctl start $timer.service
        pg_restore -af - \$(ls -d /var/backups/postgresql/$1-main/*.dump | tail -n 1)/postgres.dump" | cut -f1 | sort >"$WORK/stored"
    [ -z "$(comm -23 "$WORK/expected" "$WORK/stored")" ] || die "the dump lacks rows"
}

# Installing a package again runs the same scripts as an update.
update_packages() {
    local n
    say "packages are updated on each machine"
    gather 1
    for n in 2 1 3; do
        expect 0 "Setting up mariadb-server" on $n \
            "DEBIAN_FRONTEND=noninteractive dpkg -i \$(ls updates/*.deb | grep -v -- -17_)"
        verify
        for name in "${SERVICES[@]}"; do runs_on "$name" 1 || die "the update of host$n has moved $name"; done
    done
    dumps 15
}

restart_network() {
    local before command
    say "host$1 restarts its network, and gets a new lease"
    gather "$1"
    before=$(servers_of "$1")
    for command in "${@:2}"; do
        on "$1" "$command >/dev/null 2>&1"
        verify
        on "$1" "ip address show host0 | grep -q 10.78.0.$1/24; ip route | grep -q ^10.78.0.0/24"
    done
    [ "$(servers_of "$1")" = "$before" ] || echo "the network was away for so long that a service has moved"
}

# isolate HOST CUT MEND has the arguments for `ip link set`.
isolate() {
    local name hosts=("$1" $(($1 % 3 + 1)))
    gather "$1"
    # shellcheck disable=SC2086
    ip link set "vb-host$1" $2
    for name in "${SERVICES[@]}"; do
        eventually has_left "$name" "$1"
        has_all "$name"
    done
    # shellcheck disable=SC2086
    ip link set "vb-host$1" $3
    eventually on "$1" "! pgrep -x 'postgres|mariadbd|nginx|smbd'"
    on "$1" "timeout 20 systemctl daemon-reload"
    verify
}
pull_cable() { say "the cable of host$1 is pulled"; isolate "$1" down up; }
partition() { say "host$1 is cut off"; isolate "$1" nomaster "master br0"; }

hang_server() {
    local holder
    say "MariaDB hangs, and the check moves the site"
    holder=$(holder_of site)
    on "$holder" "sleep 12; systemctl kill --signal=STOP mariadb" # The check must have passed once.
    eventually has_left site "$holder"
    expect 0 "host$holder: .*its check has failed three times" on 2 "quorumfs service list"
    verify
}

drain() {
    say "host1 is drained, and reboots"
    gather 1
    guide service-maintenance "Reboot or repair a machine"
    on 1 "quorumfs service drain host1 >/dev/null"
    power_off 1
    boot 1
    eventually on 2 "test \$(quorumfs service list | grep -c 'host1: drained') = 3"
    expect 1 "host1 is drained" on 2 "quorumfs service move db --to host1"
    ! { on 1 journalctl; cat "$WORK/console1"; } | grep -ai 'ordering cycle' || die "the units form a cycle"
    on 1 "quorumfs service drain host1 --undo >/dev/null"
    verify
}

install_17() { expect 0 "Setting up postgresql-17" on "$1" "DEBIAN_FRONTEND=noninteractive dpkg -i updates/*-17_*.deb"; }

upgrade_postgresql() {
    local n
    say "PostgreSQL 15 becomes 17"
    on 1 "quorumfs service move db --to host1 >/dev/null"
    for n in 1 2 3; do install_17 $n; done
    verify
    guide service-maintenance "Upgrade PostgreSQL to a new major version" &
    eventually on 2 "quorumfs status | grep 'host2 lacks part postgresql@17-main'"
    wait $!
    for n in 1 2 3; do on $n "systemctl disable --quiet --now pg_dump@15-main.timer; systemctl enable --quiet --now pg_dump@17-main.timer"; done
    verify
    for n in 3 1; do
        on 1 "quorumfs service move db --to host$n >/dev/null"
        expect 0 "^17" client psql -XAt -h "${address[db]}" -U postgres -c "show server_version"
        verify
        dumps 17
    done
}

replace_machine() {
    say "host4 replaces host1, which runs the services"
    gather 1
    equip 4
    boot 4
    eventually on 4 "ip address show host0 | grep 10.78.0.4/"
    on 4 "dpkg -i $1 >/dev/null; useradd ann; quorumfs join $(on 2 "quorumfs token create") >/dev/null"
    if [ "$debian" = 13 ]; then
        expect 1 "lacks part .*17-main" on 4 "quorumfs service add db"
        install_17 4
    fi
    on 4 "systemctl stop postgresql; rm -r /etc/postgresql"
    on 2 "cd /; tar -c etc/postgresql etc/systemd/system/postgresql@*.wants" | on 4 "tar -xC /"
    on 4 "quorumfs service add db; quorumfs service add site --check 'curl -fs localhost'; quorumfs service add files" >/dev/null
    # Until now, host4 has run the servers that its packages start, on its own files.
    local unadded_lines
    unadded_lines=$(wc -l <"$WORK/watch.log")
    expect 1 "is in use by" on 1 "quorumfs leave"
    on 1 "quorumfs service drain host1; quorumfs leave"
    hosts=(4 2 3)
    verify
    ! on 2 "quorumfs service list" | grep host1 || die "host1 is still listed"
    power_off 1
    gather 4
    verify
}

# month 12|13
month() {
    local n name package=new.deb debian=$1 php=php8.2 ROOT=month-$1
    local -x SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 # as on Debian's own kernels
    [ "$debian" = 12 ] || package=bundled.deb php=php8.4
    if [ "$debian" = 12 ]; then
        first_day 0.14.0.deb
        upgrade_from_0_14
    else
        first_day $package
        add_database
    fi
    add_others
    verify
    update_packages
    restart_network 1 "systemctl restart networking" "dhclient -r host0; dhclient host0"
    pull_cable 1
    restart_network 2 "systemctl restart systemd-networkd" "networkctl reconfigure host0" "networkctl renew host0"
    pull_cable 2
    restart_network 3 "systemctl restart NetworkManager" "nmcli connection up office" "nmcli device reapply host0"
    pull_cable 3
    hang_server
    drain
    partition 2
    [ "$debian" = 12 ] || upgrade_postgresql
    replace_machine $package
    [ "$(grep -c ^seen "$WORK/watch.log")" = 12 ] || die "the watch has not seen each service on each host"
    "$CLIENT" check "$WORK/db.log"
    wc -l "$WORK"/{db,site,files}.log
    kill "${helpers[@]}"
    power_off "${hosts[@]}"
}
