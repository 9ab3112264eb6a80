#!/usr/bin/env bash
# limit: 600
# The guide to a web site works as written, with Debian's nginx, PHP-FPM and MariaDB and their units. A page and a row move
# together, and the scripts of MariaDB's package succeed on the machine that waits.
# shellcheck disable=SC2016,SC2218 # The scripts for `on` are expanded on the machines, and the guide gets another `on`.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
installed nginx php-fpm8.2 mariadbd curl
power_on_with_package
form_cluster >/dev/null 2>&1
C=/etc/quorumfs
install_units "$TOP/packaging"
cp /lib/systemd/system/{nginx,php8.2-fpm}.service units
# A user's manager would give a unit with these settings a user namespace.
grep -v '^Protect' /lib/systemd/system/mariadb.service >units/mariadb.service
rm -f /usr/sbin/policy-rc.d
export TMPDIR=/var/log/tmp # MariaDB cannot write to the directory of the case.
for n in 1 2; do
    on $n "for place in /var/log /var/www /var/cache/debconf; do mount -t tmpfs -o mode=755 tmpfs \$place; done
        rm -rf /var/lib/mysql/*; mkdir -m 1777 /var/log/tmp; mkdir /var/log/nginx /var/www/html /run/php; install -d -o mysql /run/mysqld
        echo page$n >/var/www/html/index.html; touch /var/lib/mysql/debian-10.11.flag
        printf '[mysqld]\ninnodb_log_file_size=4M\ninnodb_buffer_pool_size=8M\n' >/etc/mysql/conf.d/small.cnf"
    start_manager $n
done
on 1 "mariadb-install-db --user=mysql --skip-test-db >/dev/null"
within_machine 1 "systemctl start nginx php8.2-fpm mariadb; mariadb -e 'create database shop; create table shop.t as select 1 as n'"
expect 2 "keep data in /var/lib/mysql" within_machine 1 "quorumfs service add site mariadb"

on() { within_machine "$@"; }
export -f on within_machine deadline
python3 "$TOP/tests/real/lib/guide.py" "$TOP/docs/guides/web-site.md"
expect 0 '^page1$' on 1 "curl -fs http://10.77.0.50/"
expect 0 '^1$' on 2 "mariadb -Ne 'select n from shop.t'"

say "MariaDB's package is updated on the machine that waits"
on 1 'export DEBIAN_FRONTEND=noninteractive DPKG_MAINTSCRIPT_PACKAGE=mariadb-server
    for step in "preinst upgrade" "postinst configure"; do
        DPKG_MAINTSCRIPT_NAME=${step% *} /var/lib/dpkg/info/mariadb-server.$step 1:10.11.1
    done'
is_stopped 1 mariadb
on 1 "quorumfs service move site"
expect 0 '^1$' on 1 "mariadb -Ne 'select n from shop.t'"
