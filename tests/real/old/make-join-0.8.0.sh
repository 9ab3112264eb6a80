#!/usr/bin/env bash
# Writes tests/fixtures/join-0.8.0.tar.xz: a first machine, and two whose `join` was killed, with their tokens.
# usage: QFS=PROGRAM_OF_0.8.0 WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-join-0.8.0.sh
# Each of the two is named after the stage that it has reached.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
use_fixture_sites
site home init
seq 20000 >home/mnt/file
listing home/mnt >./listing
for stage in member enrolled; do
    on home token create >$stage.token
    site_count=$((site_count + 1))
    # shellcheck disable=SC2016 # The inner shell expands them.
    unshare --uts sh -c 'hostname "$0" && exec "$@"' $stage \
        "$QFS" join "$(<$stage.token)" --dir "$SITES/$stage" --address "127.0.0.$site_count:7100" &
    until grep -qsx "stage $stage" $stage/machine; do kill -0 $! || die "join ended before the stage $stage"; done
    kill -9 $!
    exits_with 137 $!
    grep -qx "stage $stage" $stage/machine || die "join was killed too late; try again"
done
seats_are home "1:voter 2:learner"
date +%s >written
for name in enrolled member home; do on $name down; done
rm -r ./*/log
tar -cSJf "$TOP/tests/fixtures/join-0.8.0.tar.xz" home member enrolled ./*.token listing written
